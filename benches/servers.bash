# shellcheck shell=bash
# What the scripts of this directory share: a temporary directory, storage members and API servers.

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

storage_program=(pintle storage)
apiserver_program=(pintle apiserver)

# Starts the member 0, 1 or 2 of a cluster of three.
#
#     start_member NUMBER [FLAG...]
start_member() {
    local client=http://127.0.0.1:2379$1 peer=http://127.0.0.1:2380$1
    "${storage_program[@]}" --name "m$1" --data-dir "m$1" "${@:2}" \
        --listen-client-urls "$client" --advertise-client-urls "$client" \
        --listen-peer-urls "$peer" --initial-advertise-peer-urls "$peer" \
        --initial-cluster m0=http://127.0.0.1:23800,m1=http://127.0.0.1:23801,m2=http://127.0.0.1:23802 &>>"m$1.log" &
}

# Returns when the server is ready. The kubeconfig names the port 16443.
#
#     start_apiserver PORT [FLAG...]
start_apiserver() {
    "${apiserver_program[@]}" --etcd-servers "$ETCDCTL_ENDPOINTS" "${@:2}" \
        --bind-address 127.0.0.1 --advertise-address 127.0.0.1 --secure-port "$1" --endpoint-reconciler-type none \
        --cert-dir certificates --token-auth-file tokens.csv --authorization-mode Node,RBAC \
        --service-account-issuer https://kubernetes.default.svc --service-account-key-file accounts.key \
        --service-account-signing-key-file accounts.key &>"apiserver-$1.log" &
    retry curl -skf -H "Authorization: Bearer $token" "https://127.0.0.1:$1/readyz"
}
