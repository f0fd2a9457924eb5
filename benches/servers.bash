# shellcheck shell=bash
# What archive.sh and history.sh share: a temporary directory, and an API server.

PATH=$(realpath "${1:?usage: $0 DIRECTORY_WITH_PINTLE_AND_PINTLE_LOAD}"):$PATH
directory=$(mktemp -d)
cd "$directory" || exit
trap 'kill $(jobs -p) 2>/dev/null || true; wait; rm -rf "$directory"' EXIT
trap 'tail -n 5 ./*.log >&2' ERR
ip link set lo up 2>/dev/null || true
ulimit -n "$(ulimit -Hn)"

export KUBECONFIG=kubeconfig ETCDCTL_ENDPOINTS=http://127.0.0.1:23790

ticks() { awk '{ print $14 + $15 }' "/proc/$1/stat"; }

retry() {
    for _ in {1..300}; do "$@" &>retry.log && return; sleep 0.2; done
    return 1
}

openssl genrsa -out accounts.key 2048 2>/dev/null
token=$(openssl rand -hex 16)
echo "$token,admin,1,system:masters" >tokens.csv
cat >kubeconfig <<END
current-context: a
contexts: [{name: a, context: {cluster: a, user: a}}]
clusters: [{name: a, cluster: {server: 'https://127.0.0.1:16443', insecure-skip-tls-verify: true}}]
users: [{name: a, user: {token: '$token'}}]
END

# Takes further flags, and returns when the server is ready.
start_apiserver() {
    pintle apiserver --etcd-servers $ETCDCTL_ENDPOINTS "$@" \
        --bind-address 127.0.0.1 --advertise-address 127.0.0.1 --secure-port 16443 --endpoint-reconciler-type none \
        --cert-dir certificates --token-auth-file tokens.csv --authorization-mode Node,RBAC \
        --service-account-issuer https://kubernetes.default.svc --service-account-key-file accounts.key \
        --service-account-signing-key-file accounts.key &>apiserver.log &
    retry curl -skf -H "Authorization: Bearer $token" https://127.0.0.1:16443/readyz
}
