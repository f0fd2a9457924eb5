# Web servers on all nodes. They serve the keys of a ConfigMap.
apiVersion: v1
kind: ConfigMap
metadata:
  name: web
data:
  message: hello
---
apiVersion: v1
kind: Service
metadata:
  name: web
spec:
  selector: {app: web}
  ports: [{port: 80}]
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
spec:
  replicas: 3
  selector:
    matchLabels: {app: web}
  template:
    metadata:
      labels: {app: web}
    spec:
      terminationGracePeriodSeconds: 1
      topologySpreadConstraints:
      - topologyKey: kubernetes.io/hostname
        maxSkew: 1
        whenUnsatisfiable: DoNotSchedule
        labelSelector:
          matchLabels: {app: web}
      containers:
      - name: web
        image: stand-in.test/busybox:1
        command: [sh, -c, 'echo "$HOSTNAME has started"; exec httpd -f -h /pages']
        startupProbe:
          httpGet: {path: /message, port: 80}
          periodSeconds: 1
          failureThreshold: 300
        resources:
          requests: {cpu: 100m}
        volumeMounts:
        - {name: pages, mountPath: /pages}
        - {name: tokens, mountPath: /tokens}
      volumes:
      - name: pages
        configMap: {name: web}
      - name: tokens
        projected:
          sources:
          - serviceAccountToken: {path: vault, audience: vault}
