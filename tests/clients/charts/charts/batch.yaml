apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: backups
  namespace: RELEASE
  labels: {app: backups, helm.sh/chart: batch-VERSION}
spec:
  accessModes: [ReadWriteMany]
  storageClassName: slow
  volumeMode: Filesystem
  resources: {requests: {storage: 100Gi}}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: backups
  namespace: RELEASE
  labels: {app: backups, helm.sh/chart: batch-VERSION}
spec:
  schedule: "*/15 3 * * 1-5"
  timeZone: Europe/Berlin
  concurrencyPolicy: Forbid
  startingDeadlineSeconds: 600
  jobTemplate:
    metadata:
      labels: {app: backups}
    spec:
      backoffLimit: 2
      ttlSecondsAfterFinished: 86400
      template:
        metadata:
          labels: {app: backups}
        spec:
          restartPolicy: OnFailure
          containers:
          - name: backup
            image: registry.example/backup:VERSION
            args: [--to=/backups]
            envFrom:
            - {secretRef: {name: database}}
            - {prefix: CFG_, configMapRef: {name: database, optional: true}}
            volumeMounts: [{name: backups, mountPath: /backups}]
          volumes:
          - {name: backups, persistentVolumeClaim: {claimName: backups}}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: import
  namespace: RELEASE
  labels: {app: import, helm.sh/chart: batch-VERSION}
spec:
  parallelism: 2
  completions: 4
  completionMode: Indexed
  suspend: true
  template:
    metadata:
      labels: {app: import}
    spec:
      restartPolicy: Never
      containers:
      - name: import
        image: registry.example/import:3.1
        command: [/bin/import]
---
apiVersion: v1
kind: Pod
metadata:
  name: toolbox
  namespace: RELEASE
  labels: {app: toolbox, helm.sh/chart: batch-VERSION}
spec:
  restartPolicy: Always
  hostAliases:
  - {ip: 10.0.0.9, hostnames: [files, files.internal]}
  dnsConfig: {options: [{name: ndots, value: "2"}]}
  containers:
  - name: toolbox
    image: registry.example/toolbox:VERSION
    stdin: true
    tty: true
    resources: {requests: {cpu: 0.5, memory: 1e8}}
  ephemeralContainers: []
---
apiVersion: v1
kind: ReplicationController
metadata:
  name: legacy
  namespace: RELEASE
  labels: {app: legacy, helm.sh/chart: batch-VERSION}
spec:
  replicas: 1
  selector: {app: legacy}
  template:
    metadata:
      labels: {app: legacy}
    spec:
      containers:
      - {name: legacy, image: "registry.example/legacy:1"}
---
apiVersion: v1
kind: PodTemplate
metadata:
  name: runner
  namespace: RELEASE
  labels: {app: runner, helm.sh/chart: batch-VERSION}
template:
  metadata:
    labels: {app: runner}
  spec:
    containers:
    - {name: runner, image: "registry.example/runner:VERSION"}
