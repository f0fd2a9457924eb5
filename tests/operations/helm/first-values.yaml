image:
  repository: pintle
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []
fullnameOverride: ""
clusterDomain: cluster.local
certificates:
  source: cert-manager
  secrets:
    ca: ""
    apiserver: ""
    serviceAccount: ""
    kubeletClient: ""
    storage: ""
    storageClient: ""
    monitoring: ""
storage:
  enabled: true
  replicas: 3
  imageTag: ""
  initialClusterState: ""
  volume:
    size: 10Gi
    storageClassName: ""
  antiAffinity: required
  extraArgs: {}
  resources:
    requests:
      cpu: 250m
      memory: 512Mi
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
  podAnnotations: {}
  podLabels: {}
apiserver:
  replicas: 2
  imageTag: ""
  etcdServers: []
  port: 6443
  advertiseAddress: ""
  certSANs: []
  serviceClusterIPRange: 10.96.0.0/12
  serviceAccountIssuer: https://kubernetes.default.svc.cluster.local
  service:
    type: ClusterIP
    annotations: {}
    loadBalancerClass: ""
    loadBalancerSourceRanges: []
  shutdownDelaySeconds: 20
  shutdownWatchSeconds: 10
  requestTimeoutSeconds: 60
  configFiles: {}
  extraArgs: {}
  antiAffinity: preferred
  resources:
    requests:
      cpu: 250m
      memory: 512Mi
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
  podAnnotations: {}
  podLabels: {}
monitoring:
  serviceMonitor:
    enabled: false
    interval: 30s
    labels: {}
  rules:
    enabled: false
    labels: {}
  jobs:
    apiserver: ""
    storage: ""
  dashboard:
    enabled: false
    labels:
      grafana_dashboard: "1"
