# What the chart needs from the surrounding cluster.
apiVersion: v1
kind: Namespace
metadata:
  name: pintle
  labels:
    pod-security.kubernetes.io/enforce: restricted
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: local
  annotations:
    storageclass.kubernetes.io/is-default-class: "true"
provisioner: kubernetes.io/no-provisioner
volumeBindingMode: WaitForFirstConsumer
---
apiVersion: v1
kind: PersistentVolume
metadata:
  name: backups
spec:
  storageClassName: shared
  accessModes: [ReadWriteMany]
  capacity: {storage: 1Gi}
  hostPath: {path: /shared/backups}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: backups
  namespace: pintle
spec:
  storageClassName: shared
  accessModes: [ReadWriteMany]
  resources:
    requests: {storage: 1Gi}
