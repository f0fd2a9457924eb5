# Volume of a storage member. NODE stands for the name of its node.
apiVersion: v1
kind: PersistentVolume
metadata:
  name: NODE
spec:
  storageClassName: local
  accessModes: [ReadWriteOnce]
  capacity: {storage: 10Gi}
  local: {path: /var/volume}
  nodeAffinity:
    required:
      nodeSelectorTerms:
      - matchExpressions:
        - {key: kubernetes.io/hostname, operator: In, values: [NODE]}
