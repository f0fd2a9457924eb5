# Settings of the chart, with their defaults. values.schema.json rejects unknown and invalid ones.

image:
  # Name of the image that you have built or copied to your registry.
  repository: pintle
  # Default: the version of the chart.
  tag: ""
  # sha256:... It decides which image runs, whatever the tag.
  digest: ""
  pullPolicy: IfNotPresent

# Kubernetes version of the new cluster, in quotes: "1.34". Default: 1.36, also after an upgrade of the chart. Change it by
# one minor version at a time (docs/install/kubernetes-versions.md).
kubernetesVersion: ""

# Secrets with the credentials of the registry: [{name: registry}].
imagePullSecrets: []

# Prefix of all names. Default: the name of the release, followed by -pintle unless it contains pintle.
fullnameOverride: ""

# Labels of all objects and pods. A change restarts the pods.
commonLabels: {}

# DNS domain of the cluster in which the chart is installed.
clusterDomain: cluster.local

# IP families of the Services, in the cluster in which the chart is installed. Set one of them if it uses IPv6.
# SingleStack, PreferDualStack or RequireDualStack.
ipFamilyPolicy: ""
# The primary family first: [IPv6] or [IPv4, IPv6].
ipFamilies: []

certificates:
  # cert-manager: the chart creates the CAs and certificates with cert-manager, which must be installed.
  # secrets: you create the Secrets before the installation.
  source: cert-manager
  # Names of the Secrets. Default: the prefix of all names, followed by the suffix in the comment.
  secrets:
    # -ca: CA that signs the certificates of clients. Key: ca.crt; for controllerManager.signCertificates also
    # tls.crt and tls.key.
    ca: ""
    # -apiserver: serving certificate of the API servers. Keys: tls.crt, tls.key.
    apiserver: ""
    # -service-account: private key that signs the tokens of service accounts. Key: tls.key.
    serviceAccount: ""
    # -kubelet-client: client certificate of the API servers for kubelets. Keys: tls.crt, tls.key.
    kubeletClient: ""
    # -front-proxy-client: client certificate of the API servers for extension API servers, such as metrics-server, with the
    # common name front-proxy-client and a CA of its own. Keys: tls.crt, tls.key, ca.crt.
    # The API servers also proxy requests to each other with it, during a change of the Kubernetes version.
    # With `source: secrets` it has no default name, and is used only if you set one.
    # If apiserver.extraArgs has requestheader-client-ca-file or proxy-client-cert-file, the chart sets no flag of the front proxy.
    frontProxyClient: ""
    # -storage: certificate of the storage members, for clients and for each other. Keys: tls.crt, tls.key, ca.crt.
    storage: ""
    # -events: the same for the members of the second storage cluster, from the same CA.
    events: ""
    # -storage-client: client certificate of the API servers for the storage. Keys: tls.crt, tls.key, ca.crt.
    storageClient: ""
    # -controller-manager: client certificate of the user system:kube-controller-manager. Keys: tls.crt, tls.key.
    controllerManager: ""
    # -scheduler: client certificate of the user system:kube-scheduler. Keys: tls.crt, tls.key.
    scheduler: ""
    # -monitoring: client certificate of Prometheus, in the group system:monitoring. Keys: tls.crt, tls.key, ca.crt.
    monitoring: ""

# Storage cluster.
storage:
  # false: the API servers use the etcd or storage cluster in apiserver.etcdServers.
  enabled: true
  # Number of members: 1, 3 or 5. Change it by one, after `pintle ctl member add --learner` or `pintle ctl member remove`
  # (docs/install/helm.md#change-the-members).
  replicas: 3
  # Image of the storage members, for upgrades of storage before the API servers. With one of these, image.digest is not used.
  imageTag: ""
  imageDigest: ""
  # Time until which members with empty volumes may found a new, empty cluster: 2026-12-28T03:00:00Z. Default: an hour after
  # `helm install`, and never with Argo CD or `helm template` (docs/install/helm.md#consent-to-a-new-cluster).
  newClusterUntil: ""
  # existing: they never found one. new: they may for an hour after each upgrade, or always with `helm template`.
  initialClusterState: ""
  # How far back undo reaches, such as 24h; 0s deletes the history. Deleted Secrets stay on the volumes for that long.
  # Default: 24h at the installation and with `helm template`. An upgrade keeps what the release has.
  historyRetention: ""
  volume:
    # Enough for 1.5 GiB of data and history on disk (docs/operations/storage.md#disk-space). An upgrade can't change it.
    size: 10Gi
    # Default: the default StorageClass. Use fast local disks or SSDs.
    storageClassName: ""
  # Whether members must run on different nodes: required, or preferred for test clusters with fewer nodes.
  antiAffinity: required
  # ConfigMap with revocation lists of the storage's CA under the key crl.pem, for clients and members.
  crlConfigMap: ""
  # Flags of `pintle storage`, without dashes. They replace those of the chart. A list repeats the flag.
  # Example: {quota-backend-bytes: 8589934592, auto-compaction-retention: 5m}
  extraArgs: {}
  # More variables, volumes and mounts, as in the spec of a pod.
  extraEnv: []
  extraVolumes: []
  extraVolumeMounts: []
  # Set limits.memory: the memory budget for requests follows it, and otherwise the memory of the node
  # (docs/operations/flow-control.md#memory).
  resources:
    requests:
      cpu: 250m
      memory: 512Mi
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
  podAnnotations: {}
  podLabels: {}

# Second storage cluster, for Events and Leases, which get most writes. To change `enabled` in a release that exists, follow
# docs/install/helm.md#second-storage-cluster. Any value of `storage` may be set here; the others are taken from there.
events:
  enabled: false
  replicas: 3
  # These two are never taken from `storage`. By default, the hour begins when Helm adds these members.
  newClusterUntil: ""
  initialClusterState: ""
  volume:
    size: 10Gi
    storageClassName: ""

# API servers.
apiserver:
  replicas: 2
  # A HorizontalPodAutoscaler, with `replicas` as its minimum. It needs metrics-server.
  autoscaling:
    enabled: false
    maxReplicas: 6
    # Mean CPU use of a server above which another one is added, in thousandths of a core. Request at least that much.
    targetMilliCPU: 1000
  # Whether loaded servers hand connections over to new ones (docs/operations/high-availability.md#balancing-connections).
  balanceConnections: true
  # Image of the API servers. With one of these, image.digest is not used.
  imageTag: ""
  imageDigest: ""
  # Client URLs of an etcd or storage cluster outside this chart: [https://10.0.0.1:2379]. Needs storage.enabled=false.
  etcdServers: []
  # Port of the API servers, of their Service, and of the endpoints of the Service `kubernetes`.
  port: 6443
  # IP address at which the nodes and pods of the new cluster reach the API servers: that of the load balancer.
  # Default: each server's own pod IP.
  advertiseAddress: ""
  # More host names and IP addresses for the serving certificate of cert-manager.
  certSANs: []
  # Range of the ClusterIPs in the new cluster. For dual stack two, the primary first: 10.96.0.0/12,fd00:10:96::/112
  serviceClusterIPRange: 10.96.0.0/12
  # Issuer of service account tokens. Usually the address of the API servers inside the new cluster.
  serviceAccountIssuer: https://kubernetes.default.svc.cluster.local
  service:
    # ClusterIP, NodePort or LoadBalancer. The load balancer must forward TCP connections unchanged.
    type: ClusterIP
    # Port on the nodes. Default: any free one. If advertiseAddress is that of a node, set apiserver.port to the same number.
    nodePort: 0
    # Local keeps the addresses of clients, for the audit log and for a NetworkPolicy. Default: Cluster.
    externalTrafficPolicy: ""
    annotations: {}
    loadBalancerClass: ""
    # Client addresses that may connect: [192.0.2.0/24]. Default: all.
    loadBalancerSourceRanges: []
  # Seconds in which a stopping server still accepts requests. The load balancer must notice an unready server earlier.
  shutdownDelaySeconds: 20
  # Seconds over which a stopping server spreads the end of its watches.
  shutdownWatchSeconds: 10
  # Timeout of requests other than watches and connections to pods.
  requestTimeoutSeconds: 60
  # ConfigMap that you have created, with revocation lists for client certificates under the key crl.pem
  # (docs/guides/revocation.md). The servers read it again when it changes.
  crlConfigMap: ""
  # Encryption at rest (docs/install/helm.md#encryption-at-rest). The keys are never values, because Helm stores and prints those.
  encryption:
    # Secret that you have created, with an EncryptionConfiguration. The servers read it again when it changes.
    secretName: ""
    # Key of the configuration in the Secret. Default: encryption.yaml.
    key: ""
    # A new release needs secretName, or true here: volumes, history and backups then keep Secrets in plain text.
    allowPlainSecrets: false
  # Files for flags, by name. They are mounted at /etc/pintle/config. Example for an audit log:
  #   configFiles:
  #     audit.yaml: |
  #       apiVersion: audit.k8s.io/v1
  #       kind: Policy
  #       rules: [{level: None, nonResourceURLs: ["/livez*", "/readyz*"]}, {level: Metadata}]
  #   extraArgs:
  #     audit-policy-file: /etc/pintle/config/audit.yaml
  #     audit-log-path: "-"
  configFiles: {}
  # Flags of `pintle apiserver`, without dashes. They replace those of the chart. A list repeats the flag.
  # In a cluster without kube-controller-manager: {controllers: true}
  extraArgs: {}
  # More variables, volumes and mounts, as in the spec of a pod.
  extraEnv: []
  extraVolumes: []
  extraVolumeMounts: []
  # More containers in each pod, such as a KMS plugin or a collector of the audit log.
  extraContainers: []
  # Whether API servers must run on different nodes: required or preferred.
  antiAffinity: preferred
  # Set limits.memory: the memory budget for requests follows it, and otherwise the memory of the node
  # (docs/operations/flow-control.md#memory).
  resources:
    requests:
      cpu: 250m
      memory: 512Mi
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
  podAnnotations: {}
  podLabels: {}

# The stock kube-controller-manager, for the new cluster.
controllerManager:
  enabled: false
  image:
    repository: registry.k8s.io/kube-controller-manager
    tag: v1.36.2
    digest: ""
  # One is the leader; the others wait.
  replicas: 2
  # Whether it gets the key of the CA, to sign the certificates of kubelets.
  signCertificates: true
  # Range of pod IPs, from which it gives each node a part: 10.244.0.0/16. For dual stack two. Default: it gives none.
  clusterCIDR: ""
  # The others as for the API servers.
  configFiles: {}
  extraArgs: {}
  extraEnv: []
  extraVolumes: []
  extraVolumeMounts: []
  antiAffinity: preferred
  resources:
    requests:
      cpu: 200m
      memory: 256Mi
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
  podAnnotations: {}
  podLabels: {}

# The stock kube-scheduler, for the new cluster.
scheduler:
  enabled: false
  image:
    repository: registry.k8s.io/kube-scheduler
    tag: v1.36.2
    digest: ""
  # One is the leader; the others wait.
  replicas: 2
  # The others as for the API servers.
  configFiles: {}
  extraArgs: {}
  extraEnv: []
  extraVolumes: []
  extraVolumeMounts: []
  antiAffinity: preferred
  resources:
    requests:
      cpu: 100m
      memory: 128Mi
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
  podAnnotations: {}
  podLabels: {}

# Scheduled backups of the storage, also of that in apiserver.etcdServers (docs/install/helm.md#backups). The pods have the image,
# nodeSelector, tolerations and priorityClassName of the storage members.
backup:
  enabled: false
  # PersistentVolumeClaim that you have created for the backups. It needs space for one more than `keep`.
  claimName: ""
  schedule: "0 */6 * * *"
  timeZone: Etc/UTC
  # Number of backups that are kept.
  keep: 28
  # Time limit of one backup.
  timeoutSeconds: 3600
  resources:
    requests:
      cpu: 100m
      memory: 128Mi
  podAnnotations: {}
  podLabels: {}
  restore:
    # Name of a backup in the claim. While it is set, the servers are stopped, and Jobs restore it.
    file: ""
    # Raise it by one for each restore, and never lower it: it selects the members' data directory.
    count: 0

# Continuous archive of the storage in S3 (docs/install/helm.md#continuous-archive). Its pods are placed like those of backups.
archive:
  enabled: false
  # s3://BUCKET/PREFIX
  url: ""
  # Secret that you have created, with the encryption key in archive.key.
  keySecretName: ""
  # Secret that you have created, with the variables AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_REGION.
  credentialsSecretName: ""
  # ConfigMap with the CA of a private S3 server under the key ca.crt, for the archivers and the API servers.
  caConfigMap: ""
  # ServiceAccount that you have created for the archivers, if your cloud gives credentials to its Pods.
  serviceAccountName: ""
  # Whether the API servers read the archive, for `pintle history` and `pintle undelete`.
  history: true
  # Their credentials, which only list and get. With credentialsSecretName alone, they don't read the archive.
  historyCredentialsSecretName: ""
  # One writes, and the other takes over.
  replicas: 2
  # How far back a restore can go.
  retention: 168h
  resources:
    requests:
      cpu: 100m
      memory: 256Mi
  podAnnotations: {}
  podLabels: {}

# NetworkPolicies for incoming connections. Only pods of this release may then connect to the storage.
# The lists have peers as in a NetworkPolicy: [{ipBlock: {cidr: 192.0.2.0/24}}].
networkPolicy:
  enabled: false
  # Who may connect to the API servers, besides each other, the controller manager and the scheduler. Include the nodes
  # of the new cluster and Prometheus. Default: everybody.
  apiserverFrom: []
  # Who may read the metrics of the other pods. Default: all pods. Empty: nobody.
  metricsFrom:
    - namespaceSelector: {}

# Objects for the Prometheus operator and Grafana. ServiceMonitors and rules need the operator's CRDs.
# The ServiceMonitors don't cover the controller manager and the scheduler.
monitoring:
  serviceMonitor:
    enabled: false
    interval: 30s
    # Labels by which your Prometheus selects ServiceMonitors.
    labels: {}
  rules:
    enabled: false
    # Labels by which your Prometheus selects PrometheusRules.
    labels: {}
    # URL at which you serve the directory `docs`. The `runbook_url` of each alert begins with it.
    docsURL: docs
  # Label `job` of the metrics. Default: the names of the Services. The rules and dashboards of kube-prometheus and etcd expect
  # `apiserver` and `etcd`, but then can't tell these servers from those of the surrounding cluster.
  jobs:
    apiserver: ""
    storage: ""
  dashboard:
    enabled: false
    # Labels by which the sidecar of Grafana finds dashboards.
    labels:
      grafana_dashboard: "1"
