apiVersion: v1
kind: Namespace
metadata:
  name: RELEASE
  labels:
    helm.sh/chart: tenancy-VERSION
    pod-security.kubernetes.io/enforce: privileged
  annotations:
    example.com/cost-centre: "4711"
    example.com/only-in-1.0.0: "yes" # REMOVED
---
apiVersion: v1
kind: ResourceQuota
metadata:
  name: tenant
  namespace: RELEASE
  labels: {helm.sh/chart: tenancy-VERSION}
spec:
  hard:
    requests.cpu: "20"
    requests.memory: 64Gi
    limits.memory: 96Gi
    pods: "200"
  scopeSelector:
    matchExpressions:
    - {scopeName: PriorityClass, operator: NotIn, values: [system-node-critical]}
---
apiVersion: v1
kind: LimitRange
metadata:
  name: tenant
  namespace: RELEASE
  labels: {helm.sh/chart: tenancy-VERSION}
spec:
  limits:
  - type: Container
    default: {cpu: 500m, memory: 512Mi}
    defaultRequest: {cpu: 100m, memory: 128Mi}
    max: {memory: 8Gi}
  - type: PersistentVolumeClaim
    min: {storage: 1Gi}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: nothing-by-default
  namespace: RELEASE
  labels: {helm.sh/chart: tenancy-VERSION}
spec:
  podSelector: {}
  policyTypes: [Ingress]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: developers
  namespace: RELEASE
  labels: {helm.sh/chart: tenancy-VERSION}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: edit}
subjects:
- {kind: Group, name: "RELEASE:developers", apiGroup: rbac.authorization.k8s.io}
- {kind: User, name: jane@example.com, apiGroup: rbac.authorization.k8s.io}
