#!/usr/bin/env bash
# Runs one step of the move of a kubeadm cluster to Pintle, or of the way back, on this control plane node.
# docs/kubeadm-migration.md has their order. A step that failed or was interrupted can be repeated.
#
#     migrate.sh apiserver pintle|stock            replace the API server, and wait until it is ready
#     migrate.sh stop-apiserver                    stop the API server
#     migrate.sh save DIRECTORY                    save a snapshot and the list of members in a new directory
#     migrate.sh stop-storage DIRECTORY            stop the member, if the snapshot has all writes of this node
#     migrate.sh restore pintle|stock DIRECTORY    replace the member and its data
#     migrate.sh start-storage                     start the member
#     migrate.sh start-apiserver                   start the API server, and wait until it is ready
#
# It needs pintle, kubectl and crictl; `restore stock` also needs etcdutl, or the program in ETCDUTL.
# KUBERNETES_DIR replaces /etc/kubernetes. WAIT_SECONDS (300) limits each wait.
set -euo pipefail
umask 077

kubernetes=${KUBERNETES_DIR:-/etc/kubernetes}
manifests=$kubernetes/manifests
patches=$(dirname "$0")/patches
# Manifests of stopped components, the stock images, and the revision at which the API server has stopped.
state=$kubernetes/pintle-migration
etcdutl=${ETCDUTL:-etcdutl}

usage() {
    sed -n '2,/^set/{/^set/d;s/^# \{0,1\}//;p;}' "$0" >&2
    exit 2
}

fail() {
    printf 'error: %s\nhelp: %s\n' "$1" "$2" >&2
    exit 1
}

# wait_until WHAT COMMAND...
wait_until() {
    local what=$1 deadline=$((SECONDS + ${WAIT_SECONDS:-300})) output
    shift
    echo "Waiting until $what"
    until output=$("$@" 2>&1); do
        if ((SECONDS >= deadline)); then
            fail "timed out waiting until $what: $output" \
                "read the container's log with crictl, and repeat this step"
        fi
        sleep 1
    done
}

# Manifests. A component is kube-apiserver or etcd.

manifest() {
    if [ -e "$manifests/$1.yaml" ]; then
        echo "$manifests/$1.yaml"
    elif [ -e "$state/$1.yaml" ]; then
        echo "$state/$1.yaml"
    else
        fail "$manifests/$1.yaml is missing" \
            "run this on a control plane node; for an external etcd, see docs/etcd-migration.md"
    fi
}

# value COMPONENT PATTERN: the rest of the last line in the manifest that begins with the pattern.
value() {
    local file
    file=$(manifest "$1") || exit
    sed -n "s|^[ -]*$2||p" "$file" | tail -n 1 | tr -d "\"'"
}

etcd_flag() {
    value etcd "--$1="
}

implementation() {
    local image
    image=$(value "$1" 'image: ') || exit
    if [[ $image == *pintle* ]]; then echo pintle; else echo stock; fi
}

# Changes the manifest of a stopped component. Its flags and volumes stay as they are.
switch_to() {
    local component=$1 target=$2
    local name=${component}0+strategic.yaml file=$state/$component.yaml image
    local patch=(kubectl patch --local --type=strategic --output=yaml --filename="$file")

    if [ "$target" = pintle ]; then
        value "$component" 'image: ' > "$state/$component.image"
        "${patch[@]}" --patch-file="$patches/$name" > "$file.new"
        # For `kubeadm upgrade --patches`.
        install -D --mode=0644 "$patches/$name" "$kubernetes/patches/$name"
    else
        image=$(cat "$state/$component.image")
        "${patch[@]}" --patch="spec: {containers: [{name: $component, image: '$image'}]}" > "$file.new"
        rm -f "$kubernetes/patches/$name"
    fi
    mv "$file.new" "$file"
}

# Fails if `switch_to` would, so that nothing is stopped or replaced in vain.
require_switch() {
    local component=$1 target=$2
    local name=${component}0+strategic.yaml

    if [ "$target" = stock ]; then
        [ -s "$state/$component.image" ] ||
            fail "the stock image of $component is not known" "write its name to $state/$component.image"
    elif ! grep -qs '^ *image: .*pintle' "$patches/$name"; then
        fail "$patches/$name is missing, or names no image of Pintle" \
            "copy all of deploy/kubeadm, and keep the tag of the image"
    elif [ -e "$kubernetes/patches/$name" ] && ! cmp -s "$patches/$name" "$kubernetes/patches/$name"; then
        fail "$kubernetes/patches/$name is another patch" \
            "give it another suffix, such as ${component}1+strategic.yaml"
    fi
}

# Containers. The kubelet runs those whose manifests are in its directory.

containers() {
    crictl ps --quiet --label io.kubernetes.pod.namespace=kube-system --name "^$1\$"
}

has_ended() {
    local running
    running=$(containers "$1") && [ -z "$running" ]
}

stop() {
    local file
    file=$(manifest "$1")
    containers "$1" > /dev/null

    mkdir -p "$state"
    [ "$file" = "$state/$1.yaml" ] || mv "$file" "$state/$1.yaml"
    wait_until "$1 has stopped" has_ended "$1"
}

start() {
    local file
    file=$(manifest "$1")
    [ "$file" = "$manifests/$1.yaml" ] || mv "$file" "$manifests/$1.yaml"
}

require_stopped() {
    if [ -e "$manifests/$1.yaml" ] || ! has_ended "$1"; then
        fail "$1 still runs on this node" "run \`$0 $2\` on every node first"
    fi
}

start_apiserver() {
    local endpoint
    endpoint=$(value kube-apiserver 'kubeadm.kubernetes.io/kube-apiserver.advertise-address.endpoint: ')

    start kube-apiserver
    wait_until "the API server at $endpoint is ready" kubectl --kubeconfig="$kubernetes/admin.conf" \
        --server="https://$endpoint" --request-timeout=10s get --raw=/readyz
}

# Storage.

# Runs `pintle ctl` on the member of this node.
ctl() {
    local urls ca
    urls=$(etcd_flag advertise-client-urls) || exit
    ca=$(etcd_flag trusted-ca-file) || exit
    pintle ctl --endpoints="$urls" --cacert="$ca" \
        --cert="${ca%/*}/healthcheck-client.crt" --key="${ca%/*}/healthcheck-client.key" "$@"
}

revision_of_output() {
    sed -n 's/^"Revision" : //p'
}

# An older snapshot would lose writes that the API server of this node has acknowledged.
require_complete_snapshot() {
    local directory=$1 saved stopped
    require_stopped kube-apiserver stop-apiserver
    [ -s "$state/revision" ] ||
        fail "stop-apiserver has not finished on this node" "repeat \`$0 stop-apiserver\`"
    [ -s "$directory/members" ] ||
        fail "$directory/members is missing" "copy the whole directory that \`save\` has written"

    saved=$(pintle ctl snapshot status "$directory/snapshot.db" --write-out=fields | revision_of_output)
    stopped=$(cat "$state/revision")
    if ((saved < stopped)); then
        fail "the snapshot ends at revision $saved, but the API server of this node ran until revision $stopped" \
            "stop the API servers of all nodes, then save a new snapshot; run start-storage where the member is stopped"
    fi
}

# Writes the data of this member to a new directory.
restore_into() {
    local target=$1 directory=$2 new=$3 token member
    # The manifest names the token and this member, but not always the other members.
    token=$(etcd_flag initial-cluster-token)
    member=(
        --data-dir="$new"
        --name="$(etcd_flag name)"
        --initial-advertise-peer-urls="$(etcd_flag initial-advertise-peer-urls)"
        --initial-cluster="$(cat "$directory/members")"
        --initial-cluster-token="${token:-etcd-cluster}"
    )

    if [ "$target" = pintle ]; then
        pintle ctl snapshot restore "$directory/snapshot.db" "${member[@]}" --write-out=json > /dev/null
        # etcd needs a directory of this name. If it is ever started here, it fails instead of serving no objects.
        echo "This directory has the data of Pintle. This file keeps etcd from starting on it." > "$new/member"
    else
        rm -f "$directory/etcd.db"
        pintle ctl snapshot export "$directory/snapshot.db" "$directory/etcd.db" > /dev/null
        "$etcdutl" snapshot restore "$directory/etcd.db" "${member[@]}"
        rm "$directory/etcd.db"
    fi
}

# Steps.

step_apiserver() {
    local target=$1 current
    [ ! -e "$state/revision" ] ||
        fail "the API server is stopped for the move of the storage" "finish that first"

    current=$(implementation kube-apiserver)
    if [ "$current" != "$target" ]; then
        require_switch kube-apiserver "$target"
        stop kube-apiserver
        switch_to kube-apiserver "$target"
    fi
    start_apiserver
}

step_stop_apiserver() {
    local revision
    if [ -s "$state/revision" ] && [ ! -e "$manifests/kube-apiserver.yaml" ]; then
        return
    fi
    ctl endpoint health

    stop kube-apiserver
    revision=$(ctl get health --write-out=fields | revision_of_output)
    echo "$revision" > "$state/revision"
}

step_save() {
    local directory=$1 members
    require_stopped kube-apiserver stop-apiserver
    [ ! -s "$directory/members" ] || fail "$directory has a snapshot already" "choose a new directory"

    members=$(ctl member list)
    if grep -q ', unstarted,\|, true$' <<< "$members"; then
        fail "a member has not started, or is a learner: $members" "finish its join, or remove it"
    fi

    mkdir -p "$directory"
    ctl snapshot save "$directory/snapshot.db"
    awk -F ', ' '{ count = split($4, urls, ","); for (i = 1; i <= count; i++) print $3 "=" urls[i] }' <<< "$members" |
        paste -s -d , > "$directory/members"
}

step_stop_storage() {
    require_complete_snapshot "$1"
    stop etcd
}

# Also if the member stays what it is: after a move that only some nodes have made, all need the same new data.
step_restore() {
    local target=$1 directory=$2 current data old entry
    current=$(implementation etcd)
    require_stopped etcd "stop-storage $directory"
    require_complete_snapshot "$directory"
    [ "$current" = "$target" ] || require_switch etcd "$target"
    data=$(etcd_flag data-dir)
    [ -d "$data" ] ||
        fail "--data-dir=$data of etcd is no directory" "use the same path in the container and on the node"

    # The data directory may be a mount point, so its content is replaced.
    rm -rf "$data/restoring"
    restore_into "$target" "$directory" "$data/restoring"
    touch "$state/restoring"
    old=$(mktemp -d "$data/replaced-$(date -u +%Y%m%dT%H%M%SZ)-XXX")
    for entry in "$data"/*; do
        case ${entry##*/} in
            restoring | replaced-* | lost+found) ;;
            *) mv "$entry" "$old" ;;
        esac
    done
    mv "$data"/restoring/* "$data"
    rmdir "$data/restoring"
    sync --file-system "$data"

    [ "$current" = "$target" ] || switch_to etcd "$target"
    rm "$state/restoring"
    echo "Restored $data. The previous data is in $old"
}

step_start_storage() {
    [ ! -e "$state/restoring" ] || fail "the restore on this node was interrupted" "repeat \`$0 restore\`"
    # No wait: the member is not healthy before most others have started.
    start etcd
}

step_start_apiserver() {
    wait_until "the member of this node is healthy" ctl endpoint health
    rm -f "$state/revision"
    start_apiserver

    # Last, so that one lost node does not keep the API down.
    wait_until "all members are healthy" ctl endpoint health --cluster
}

case "$#:${1:-}:${2:-}" in
    2:apiserver:pintle | 2:apiserver:stock) step_apiserver "$2" ;;
    1:stop-apiserver:) step_stop_apiserver ;;
    2:save:?*) step_save "$2" ;;
    2:stop-storage:?*) step_stop_storage "$2" ;;
    3:restore:pintle | 3:restore:stock) step_restore "$2" "$3" ;;
    1:start-storage:) step_start_storage ;;
    1:start-apiserver:) step_start_apiserver ;;
    *) usage ;;
esac
echo "Done: $*"
