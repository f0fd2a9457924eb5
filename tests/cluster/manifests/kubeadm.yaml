# The fields of deploy/kubeadm/config.yaml are added to the documents of the same kind.
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
controlPlaneEndpoint: 10.0.0.254:6443
networking:
  podSubnet: 10.244.0.0/16
# By default, these two exit after 10 seconds without an API server. Here they must continue after every outage.
controllerManager:
  extraArgs:
  - {name: leader-elect-lease-duration, value: 20m}
  - {name: leader-elect-renew-deadline, value: 15m}
scheduler:
  extraArgs:
  - {name: leader-elect-lease-duration, value: 20m}
  - {name: leader-elect-renew-deadline, value: 15m}
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
---
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
# Fail instead of changing the machine's sysctls.
protectKernelDefaults: true
cgroupDriver: cgroupfs
failCgroupV1: false
failSwapOn: false
# The defaults need CAP_SYS_RESOURCE.
oomScoreAdj: 0
maxOpenFiles: 20000
# No registry could replace a deleted image.
imageGCHighThresholdPercent: 100
evictionHard: {nodefs.available: 0%, imagefs.available: 0%}
# How soon a changed ConfigMap reaches a volume.
syncFrequency: 5s
---
apiVersion: kubeproxy.config.k8s.io/v1alpha1
kind: KubeProxyConfiguration
mode: nftables
oomScoreAdj: 0
# Its privileged Pod has a writable /proc and /sys. With other values, it would resize the machine's table.
conntrack: {maxPerCore: 0, min: 0, tcpEstablishedTimeout: 0s, tcpCloseWaitTimeout: 0s}
