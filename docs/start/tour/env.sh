# Points kubectl, `pintle trace` and `pintle ctl` at the cluster of the tour. Run it with `source`.
# shellcheck shell=sh
export KUBECONFIG="$PWD/.pintle/kubeconfig"

# `pintle dev` has printed the addresses of the storage members.
ETCDCTL_ENDPOINTS="$(sed -n 's/.*--endpoints=\([^ ]*\).*/\1/p' dev.log)"
export ETCDCTL_ENDPOINTS
export ETCDCTL_CACERT="$PWD/.pintle/pki/storage/ca.crt"
export ETCDCTL_CERT="$PWD/.pintle/pki/storage/client.crt"
export ETCDCTL_KEY="$PWD/.pintle/pki/storage/client.key"
