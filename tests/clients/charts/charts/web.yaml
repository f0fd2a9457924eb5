apiVersion: v1
kind: ServiceAccount
metadata:
  name: web
  namespace: RELEASE
  labels:
    app.kubernetes.io/name: web
    app.kubernetes.io/instance: RELEASE
    app.kubernetes.io/managed-by: kubectl
    helm.sh/chart: web-VERSION
automountServiceAccountToken: false
imagePullSecrets:
- name: registry
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: web
  namespace: RELEASE
  labels:
    app.kubernetes.io/name: web
    app.kubernetes.io/instance: RELEASE
    helm.sh/chart: web-VERSION
data:
  nginx.conf: |
    worker_processes auto;
    events { worker_connections 1024; }
    http {
      server {
        listen 8080;
        location /healthz { return 200 "ok\n"; }
      }
    }
  LOG_LEVEL: info
  FEATURES: "search,checkout=true,flags: [a, b]"
---
apiVersion: v1
kind: Secret
metadata:
  name: web
  namespace: RELEASE
  labels:
    app.kubernetes.io/name: web
    helm.sh/chart: web-VERSION
type: Opaque
data:
  session-key: c2Vzc2lvbi1rZXktb2YtbWFueS1ieXRlcw==
  database-url: cG9zdGdyZXM6Ly93ZWI6d2ViQGRhdGFiYXNlOjU0MzIvd2Vi
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  namespace: RELEASE
  labels:
    app.kubernetes.io/name: web
    app.kubernetes.io/instance: RELEASE
    helm.sh/chart: web-VERSION
  annotations:
    example.com/owner: team-web
    example.com/only-in-1.0.0: "yes" # REMOVED
spec:
  revisionHistoryLimit: 5
  minReadySeconds: 10
  strategy:
    type: RollingUpdate
    rollingUpdate: {maxSurge: 25%, maxUnavailable: 0}
  selector:
    matchLabels:
      app.kubernetes.io/name: web
      app.kubernetes.io/instance: RELEASE
  template:
    metadata:
      labels:
        app.kubernetes.io/name: web
        app.kubernetes.io/instance: RELEASE
      annotations:
        checksum/config: "d41d8cd98f00b204e9800998ecf8427e"
    spec:
      serviceAccountName: web
      securityContext: {runAsNonRoot: true, runAsUser: 101, fsGroup: 101, seccompProfile: {type: RuntimeDefault}}
      topologySpreadConstraints:
      - maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
        labelSelector: {matchLabels: {app.kubernetes.io/name: web}}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - weight: 100
            podAffinityTerm:
              topologyKey: kubernetes.io/hostname
              labelSelector: {matchLabels: {app.kubernetes.io/name: web}}
      initContainers:
      - name: migrate
        image: registry.example/web-migrate:VERSION
        command: ["/bin/migrate", "--up"]
        envFrom:
        - secretRef: {name: web}
      containers:
      - name: web
        image: registry.example/web:VERSION
        imagePullPolicy: IfNotPresent
        args: ["--listen=:8080"]
        ports:
        - {name: http, containerPort: 8080}
        - {name: dns, containerPort: 5353, protocol: UDP}
        - {name: dns-tcp, containerPort: 5353, protocol: TCP}
        env:
        - name: POD_NAME
          valueFrom: {fieldRef: {fieldPath: metadata.name}}
        - name: LOG_LEVEL
          valueFrom: {configMapKeyRef: {name: web, key: LOG_LEVEL}}
        - {name: ONLY_IN_1_0_0, value: "1"} # REMOVED
        - {name: GOMAXPROCS, value: "2"}
        resources:
          requests: {cpu: 100m, memory: 128Mi}
          limits: {memory: 256Mi}
        livenessProbe: {httpGet: {path: /healthz, port: http}, initialDelaySeconds: 5}
        readinessProbe: {httpGet: {path: /healthz, port: http}, periodSeconds: 5}
        startupProbe: {tcpSocket: {port: 8080}, failureThreshold: 30}
        lifecycle: {preStop: {exec: {command: ["/bin/sleep", "5"]}}}
        securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
        volumeMounts:
        - {name: config, mountPath: /etc/nginx, readOnly: true}
        - {name: tmp, mountPath: /tmp}
      - name: metrics
        image: registry.example/exporter:2.3
        ports: [{name: metrics, containerPort: 9113}]
      volumes:
      - name: config
        configMap: {name: web, items: [{key: nginx.conf, path: nginx.conf}]}
      - name: tmp
        emptyDir: {sizeLimit: 64Mi}
      - name: token
        projected:
          sources:
          - serviceAccountToken: {path: token, expirationSeconds: 3600, audience: web}
          - configMap: {name: web}
---
apiVersion: v1
kind: Service
metadata:
  name: web
  namespace: RELEASE
  labels:
    app.kubernetes.io/name: web
    helm.sh/chart: web-VERSION
spec:
  selector:
    app.kubernetes.io/name: web
    app.kubernetes.io/instance: RELEASE
  ports:
  - {name: http, port: 80, targetPort: http}
  - {name: dns, port: 53, targetPort: dns, protocol: UDP}
  - {name: dns-tcp, port: 53, targetPort: dns-tcp}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: web
  namespace: RELEASE
  labels:
    app.kubernetes.io/name: web
    helm.sh/chart: web-VERSION
  annotations:
    nginx.ingress.kubernetes.io/proxy-body-size: 8m
spec:
  ingressClassName: public
  tls:
  - hosts: [RELEASE.example.com]
    secretName: web-tls
  rules:
  - host: RELEASE.example.com
    http:
      paths:
      - path: /
        pathType: Prefix
        backend: {service: {name: web, port: {name: http}}}
      - path: /api
        pathType: Exact
        backend: {service: {name: web, port: {number: 80}}}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: web
  namespace: RELEASE
  labels:
    app.kubernetes.io/name: web
    helm.sh/chart: web-VERSION
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}
  minReplicas: 2
  maxReplicas: 10
  metrics:
  - type: Resource
    resource: {name: cpu, target: {type: Utilization, averageUtilization: 70}}
  behavior:
    scaleDown:
      stabilizationWindowSeconds: 300
      policies: [{type: Percent, value: 50, periodSeconds: 60}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: web
  namespace: RELEASE
  labels:
    app.kubernetes.io/name: web
    helm.sh/chart: web-VERSION
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: web
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: web
  namespace: RELEASE
  labels:
    app.kubernetes.io/name: web
    helm.sh/chart: web-VERSION
spec:
  podSelector: {matchLabels: {app.kubernetes.io/name: web}}
  policyTypes: [Ingress, Egress]
  ingress:
  - from:
    - namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: ingress}}
    ports: [{port: http}, {port: 9113, protocol: TCP}]
  egress:
  - to:
    - ipBlock: {cidr: 10.0.0.0/8, except: [10.9.0.0/16]}
    ports: [{port: 5432}]
