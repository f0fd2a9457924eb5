apiVersion: v1
kind: ServiceAccount
metadata:
  name: database
  namespace: RELEASE
  labels: {app: database, helm.sh/chart: database-VERSION}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: database
  namespace: RELEASE
  labels: {app: database, helm.sh/chart: database-VERSION}
rules:
- apiGroups: [""]
  resources: [endpoints, pods]
  verbs: [get, list, watch, patch]
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  resourceNames: [database-leader]
  verbs: ["*"]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: database
  namespace: RELEASE
  labels: {app: database, helm.sh/chart: database-VERSION}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: database}
subjects:
- {kind: ServiceAccount, name: database, namespace: RELEASE}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: database
  namespace: RELEASE
  labels: {app: database, helm.sh/chart: database-VERSION}
data:
  postgresql.conf: |
    max_connections = 200
    shared_buffers = '512MB'
    # a comment, "quotes" and 'others'
  only-in-1.0.0: "removed later" # REMOVED
binaryData:
  banner.bin: AAECAwQF
---
apiVersion: v1
kind: Secret
metadata:
  name: database
  namespace: RELEASE
  labels: {app: database, helm.sh/chart: database-VERSION}
type: kubernetes.io/basic-auth
data:
  username: cG9zdGdyZXM=
  password: Y29ycmVjdCBob3JzZQ==
---
apiVersion: v1
kind: Service
metadata:
  name: database-headless
  namespace: RELEASE
  labels: {app: database, helm.sh/chart: database-VERSION}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: database}
  ports:
  - {name: postgres, port: 5432}
---
apiVersion: v1
kind: Service
metadata:
  name: database
  namespace: RELEASE
  labels: {app: database, helm.sh/chart: database-VERSION}
spec:
  type: ClusterIP
  sessionAffinity: ClientIP
  selector: {app: database, role: primary}
  ports:
  - {name: postgres, port: 5432, targetPort: postgres}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: database
  namespace: RELEASE
  labels: {app: database, helm.sh/chart: database-VERSION}
spec:
  serviceName: database-headless
  replicas: 3
  podManagementPolicy: Parallel
  updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 1}}
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Delete}
  selector: {matchLabels: {app: database}}
  template:
    metadata:
      labels: {app: database}
    spec:
      serviceAccountName: database
      terminationGracePeriodSeconds: 120
      tolerations:
      - {key: dedicated, operator: Equal, value: database, effect: NoSchedule}
      containers:
      - name: postgres
        image: registry.example/postgres:VERSION
        ports: [{name: postgres, containerPort: 5432}]
        env:
        - name: POSTGRES_PASSWORD
          valueFrom: {secretKeyRef: {name: database, key: password}}
        - {name: PGDATA, value: /var/lib/postgresql/data}
        resources:
          requests: {cpu: "1", memory: 1Gi}
          limits: {cpu: 2000m, memory: 1024Mi}
        readinessProbe: {exec: {command: [pg_isready, -U, postgres]}, timeoutSeconds: 5}
        volumeMounts:
        - {name: data, mountPath: /var/lib/postgresql}
        - {name: config, mountPath: /etc/postgresql}
      volumes:
      - {name: config, configMap: {name: database, defaultMode: 0444}}
  volumeClaimTemplates:
  - metadata:
      name: data
      labels: {app: database}
    spec:
      accessModes: [ReadWriteOnce]
      storageClassName: fast
      resources: {requests: {storage: 20Gi}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: database
  namespace: RELEASE
  labels: {app: database, helm.sh/chart: database-VERSION}
spec:
  minAvailable: 50%
  selector: {matchLabels: {app: database}}
  unhealthyPodEvictionPolicy: AlwaysAllow
---
apiVersion: coordination.k8s.io/v1
kind: Lease
metadata:
  name: database-leader
  namespace: RELEASE
  labels: {app: database, helm.sh/chart: database-VERSION}
spec:
  holderIdentity: database-0
  leaseDurationSeconds: 15
