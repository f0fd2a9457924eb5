#!/usr/bin/env bash
# Creates the certificates of a cluster with openssl. Files have the names that kubeadm gives them.
#
#     certificates.sh DIRECTORY HOST...
#     certificates.sh --front-proxy DIRECTORY
#
# HOST is an IP address or DNS name of a storage member, an API server or their load balancer. DIRECTORY gets
# `pki/`, and `admin.conf`: the kubeconfig of an administrator, who connects to the first HOST. Existing
# certificates are kept. To renew one, delete its file and repeat the command.
#
# The first address of --service-cluster-ip-range is 10.96.0.1. Set SERVICE_ADDRESS if yours differs.
#
# --front-proxy creates only the CA and the client certificate for extension API servers, for a cluster whose
# other certificates come from elsewhere.
set -euo pipefail

usage() {
    sed -n '2,/^set/{/^set/d;s/^# \{0,1\}//;p;}' "$0" >&2
    exit 2
}

only_front_proxy=false
if [ "${1-}" = --front-proxy ]; then
    only_front_proxy=true
    shift
    [ $# -eq 1 ] || usage
else
    [ $# -ge 2 ] || usage
fi
for argument in "$@"; do
    [[ $argument == [!-]* ]] || usage
done

directory=$1
shift
pki=$directory/pki
umask 077
mkdir -p "$pki"
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT

names() {
    local host
    for host in "$@"; do
        if [[ $host == *:* || $host =~ ^[0-9.]+$ ]]; then
            printf ',IP:%s' "$host"
        else
            printf ',DNS:%s' "$host"
        fi
    done
}

cat >"$scratch/openssl.cnf" <<END
[req]
distinguished_name = subject
[subject]
[authority]
basicConstraints = critical,CA:TRUE
keyUsage = critical,digitalSignature,keyCertSign
subjectKeyIdentifier = hash
[client]
keyUsage = critical,digitalSignature
extendedKeyUsage = clientAuth
[apiserver]
keyUsage = critical,digitalSignature
extendedKeyUsage = serverAuth
subjectAltName = DNS:localhost,DNS:kubernetes,DNS:kubernetes.default,DNS:kubernetes.default.svc,DNS:kubernetes.default.svc.cluster.local,IP:127.0.0.1,IP:${SERVICE_ADDRESS:-10.96.0.1}$(names "$@")
[member]
keyUsage = critical,digitalSignature
extendedKeyUsage = serverAuth,clientAuth
subjectAltName = DNS:localhost,IP:127.0.0.1,IP:::1$(names "$@")
END

# Prints the messages of openssl only if it fails.
quietly() {
    local messages
    messages=$("$@" 2>&1) || {
        echo "$messages" >&2
        exit 1
    }
}

key() {
    quietly openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out "$1"
}

# authority FILE COMMON_NAME
authority() {
    [ -e "$pki/$1.crt" ] && return
    key "$pki/$1.key"
    quietly openssl req -x509 -config "$scratch/openssl.cnf" -extensions authority -days 3650 -key "$pki/$1.key" \
        -subj "/CN=$2" -out "$pki/$1.crt"
}

# certificate AUTHORITY FILE EXTENSIONS SUBJECT
certificate() {
    [ -e "$pki/$2.crt" ] && return
    key "$pki/$2.key"
    quietly openssl req -new -config "$scratch/openssl.cnf" -key "$pki/$2.key" -subj "$4" -out "$scratch/request"
    quietly openssl x509 -req -in "$scratch/request" -CA "$pki/$1.crt" -CAkey "$pki/$1.key" -days 365 \
        -set_serial "0x$(openssl rand -hex 16)" -extfile "$scratch/openssl.cnf" -extensions "$3" -out "$pki/$2.crt"
}

# The front proxy has its own CA: anyone with one of its certificates can act as any user.
authority front-proxy-ca front-proxy-ca
certificate front-proxy-ca front-proxy-client client /CN=front-proxy-client
if $only_front_proxy; then
    exit
fi

# Storage has its own CA: anyone with one of its certificates can read and change all data.
mkdir -p "$pki/etcd"
authority etcd/ca etcd-ca
certificate etcd/ca etcd/server member /CN=etcd-server
certificate etcd/ca etcd/peer member /CN=etcd-peer
certificate etcd/ca etcd/healthcheck-client client /CN=kube-etcd-healthcheck-client
certificate etcd/ca apiserver-etcd-client client /CN=kube-apiserver-etcd-client

authority ca kubernetes
certificate ca apiserver apiserver /CN=kube-apiserver
certificate ca apiserver-kubelet-client client /O=system:masters/CN=kube-apiserver-kubelet-client
certificate ca admin client /O=system:masters/CN=kubernetes-admin

# The servers don't need these, so a directory without the key of this CA can still renew the certificates of other CAs.
if [ -e "$pki/ca.key" ]; then
    certificate ca controller-manager client /CN=system:kube-controller-manager
    certificate ca scheduler client /CN=system:kube-scheduler
    certificate ca monitoring client /O=system:monitoring/CN=prometheus
else
    echo "$pki/ca.key is missing: no certificates for the controller manager, the scheduler and Prometheus were created" >&2
fi

# Signs the tokens of service accounts.
if [ ! -e "$pki/sa.key" ]; then
    key "$pki/sa.key"
fi
quietly openssl pkey -in "$pki/sa.key" -pubout -out "$pki/sa.pub"

case $1 in
    *:*) server="[$1]" ;;
    *) server=$1 ;;
esac
cat >"$directory/admin.conf" <<END
apiVersion: v1
kind: Config
clusters:
- name: pintle
  cluster:
    server: https://$server:6443
    certificate-authority-data: $(openssl base64 -A -in "$pki/ca.crt")
users:
- name: admin
  user:
    client-certificate-data: $(openssl base64 -A -in "$pki/admin.crt")
    client-key-data: $(openssl base64 -A -in "$pki/admin.key")
contexts:
- name: pintle
  context:
    cluster: pintle
    user: admin
current-context: pintle
END
