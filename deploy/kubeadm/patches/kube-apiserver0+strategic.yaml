# Patch for `kubeadm --patches`: runs Pintle in place of kube-apiserver. manifests/kube-apiserver.yaml has the reasons.
spec:
  containers:
  - name: kube-apiserver
    # The tag selects the Kubernetes version, and kubeadm reads the version of the cluster from it.
    image: pintle:v1.36.2_pintle.0.6.0
    livenessProbe:
      httpGet:
        path: /livez?exclude=etcd
    securityContext:
      runAsUser: 0
    startupProbe:
      httpGet:
        path: /livez?exclude=etcd
  terminationGracePeriodSeconds: 95
