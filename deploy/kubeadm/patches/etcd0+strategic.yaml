# Patch for `kubeadm --patches`: runs Pintle in place of etcd. manifests/etcd.yaml has the reasons.
spec:
  containers:
  - name: etcd
    env:
    - {name: ETCD_HISTORY_RETENTION, value: 24h}
    # kubeadm reads the version of etcd from the tag.
    image: pintle:3.6.5-0_pintle.0.6.0
    securityContext:
      runAsUser: 0
    startupProbe:
      httpGet:
        path: /livez
  terminationGracePeriodSeconds: 95
