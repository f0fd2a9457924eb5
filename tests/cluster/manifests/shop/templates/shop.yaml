apiVersion: example.com/v1
kind: Order
metadata:
  name: first
spec:
  item: "{{ .Values.item }}"
---
apiVersion: v1
kind: Secret
metadata:
  name: pages
stringData:
  password: kept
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
  selector:
    matchLabels: {app: web}
  template:
    metadata:
      labels: {app: web}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
      - name: web
        image: stand-in.test/busybox:1
        command: [httpd, -f, -h, /pages]
        env: [{name: ITEM, value: "{{ .Values.item }}"}]
        volumeMounts: [{name: pages, mountPath: /pages}]
      volumes:
      - name: pages
        secret: {secretName: pages}
