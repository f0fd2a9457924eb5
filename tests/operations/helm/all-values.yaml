image:
  digest: sha256:1111111111111111111111111111111111111111111111111111111111111111
commonLabels:
  team: platform
  cost-center: "0123"
storage:
  extraEnv: [{name: TZ, value: UTC}]
  extraVolumes: [{name: scratch, emptyDir: {}}]
  extraVolumeMounts: [{name: scratch, mountPath: /scratch}]
events:
  enabled: true
  extraArgs: {quota-backend-bytes: 8589934592}
apiserver:
  imageTag: 0.0.9
  autoscaling: {enabled: true}
  serviceClusterIPRange: 10.96.0.0/12,fd00:10:96::/112
  service: {type: NodePort, externalTrafficPolicy: Local}
  extraEnv: [{name: NO_PROXY, value: 10.0.0.0/8}]
  extraVolumes: [{name: audit, emptyDir: {}}]
  extraVolumeMounts: [{name: audit, mountPath: /var/log/audit}]
  extraContainers: [{name: collector, image: "collector:1", volumeMounts: [{name: audit, mountPath: /audit}]}]
controllerManager:
  enabled: true
  clusterCIDR: 10.244.0.0/16,fd00:10:244::/56
scheduler:
  enabled: true
backup:
  enabled: true
  claimName: backups
networkPolicy:
  enabled: true
  apiserverFrom: [{ipBlock: {cidr: 192.0.2.0/24}}]
monitoring:
  dashboard: {enabled: true}
