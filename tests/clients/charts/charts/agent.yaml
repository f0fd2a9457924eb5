apiVersion: v1
kind: ServiceAccount
metadata:
  name: agent
  namespace: RELEASE
  labels: {k8s-app: agent, helm.sh/chart: agent-VERSION}
secrets:
- {name: agent-token}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: RELEASE-agent
  labels: {k8s-app: agent, helm.sh/chart: agent-VERSION}
rules:
- apiGroups: ["", metrics.k8s.io]
  resources: [nodes, nodes/metrics, pods]
  verbs: [get, list, watch]
- nonResourceURLs: [/metrics, /healthz]
  verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: RELEASE-agent-view
  labels:
    k8s-app: agent
    helm.sh/chart: agent-VERSION
    rbac.example.com/aggregate-to-view: "true"
aggregationRule:
  clusterRoleSelectors:
  - matchLabels: {rbac.example.com/aggregate-to-RELEASE: "true"}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: RELEASE-agent
  labels: {k8s-app: agent, helm.sh/chart: agent-VERSION}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: RELEASE-agent}
subjects:
- {kind: ServiceAccount, name: agent, namespace: RELEASE}
- {kind: Group, name: observers, apiGroup: rbac.authorization.k8s.io}
---
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata:
  name: RELEASE-agent
  labels: {k8s-app: agent, helm.sh/chart: agent-VERSION}
value: 100000
globalDefault: false
description: Agents go before what they look at.
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: agent
  namespace: RELEASE
  labels: {k8s-app: agent, helm.sh/chart: agent-VERSION}
data:
  agent.yaml: |
    receivers:
      prometheus: {interval: 15s}
    exporters:
      - otlp
    only_in_1_0_0: true # REMOVED
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: agent
  namespace: RELEASE
  labels: {k8s-app: agent, helm.sh/chart: agent-VERSION}
spec:
  updateStrategy: {type: RollingUpdate, rollingUpdate: {maxUnavailable: 10%}}
  selector: {matchLabels: {k8s-app: agent}}
  template:
    metadata:
      labels: {k8s-app: agent}
    spec:
      hostNetwork: true
      hostPID: true
      dnsPolicy: ClusterFirstWithHostNet
      priorityClassName: RELEASE-agent
      serviceAccountName: agent
      tolerations:
      - {operator: Exists, effect: NoSchedule}
      - {operator: Exists, effect: NoExecute, tolerationSeconds: 300}
      containers:
      - name: agent
        image: registry.example/agent:VERSION
        ports:
        - {name: metrics, containerPort: 9100, hostPort: 9100}
        env:
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: CPU_LIMIT, valueFrom: {resourceFieldRef: {resource: limits.cpu, divisor: 1m}}}
        securityContext: {privileged: true}
        resources: {limits: {cpu: 200m, memory: 200Mi}}
        volumeMounts:
        - {name: proc, mountPath: /host/proc, readOnly: true, mountPropagation: HostToContainer}
      volumes:
      - name: proc
        hostPath: {path: /proc, type: Directory}
---
apiVersion: v1
kind: Service
metadata:
  name: agent
  namespace: RELEASE
  labels: {k8s-app: agent, helm.sh/chart: agent-VERSION}
  annotations: {prometheus.io/scrape: "true"}
spec:
  type: NodePort
  externalTrafficPolicy: Local
  selector: {k8s-app: agent}
  ports:
  - {name: metrics, port: 9100, targetPort: metrics}
