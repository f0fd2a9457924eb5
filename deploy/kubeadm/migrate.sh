#!/usr/bin/env bash
# Runs one step of the move of a kubeadm cluster to Pintle, or of the way back, on this control plane node.
# docs/install/kubeadm.md has their order. A step that failed or was interrupted can be repeated.
#
#     migrate.sh apiserver pintle|stock            replace the API server, and wait until it is ready
#     migrate.sh storage pintle [--dry-run]        replace etcd; run it on all nodes at the same time
#
# The way back to etcd has single steps, which also work in the other direction:
#
#     migrate.sh stop-apiserver                    stop the API server
#     migrate.sh save DIRECTORY                    save a snapshot and the list of members in a new directory
#     migrate.sh stop-storage DIRECTORY            stop the member, if the snapshot has all writes of this node
#     migrate.sh restore pintle|stock DIRECTORY    replace the member and its data
#     migrate.sh start-storage                     start the member
#     migrate.sh start-apiserver                   start the API server, and wait until it is ready
#
# It needs pintle, kubectl and crictl; `restore stock` also needs etcdutl, or the program in ETCDUTL.
# KUBERNETES_DIR replaces /etc/kubernetes. WAIT_SECONDS (300) limits each wait. KUBERNETES_VERSION, such as 1.36, is
# the version of an image of the API server whose tag has none.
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
        sleep 0.2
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
            "run this on a control plane node; for an external etcd, see docs/operations/etcd-migration.md"
    fi
}

# field COMPONENT JSONPATH: a field of the Pod.
field() {
    local file
    file=$(manifest "$1") || exit
    kubectl patch --local --type=merge --patch='{}' --filename="$file" --output="jsonpath={$2}"
}

# container_field COMPONENT JSONPATH: a field of the component's container. The Pod may have others.
container_field() {
    field "$1" ".spec.containers[?(@.name=='$1')]$2"
}

# Each step that needs `etcd_flag` begins with this.
read_etcd_command() {
    etcd_command=$(container_field etcd "['command','args'][*]")
}

etcd_flag() {
    tr ' ' '\n' <<< "$etcd_command" | sed -n "s/^--$1=//p" | tail -n 1
}

# Directory of the node that etcd sees as its --data-dir. The two often differ after the restore of a backup.
data_directory() {
    local path mount volume source
    path=$(etcd_flag data-dir)

    mount=${path%/}
    while [[ $mount == /* ]]; do
        volume=$(container_field etcd ".volumeMounts[?(@.mountPath=='$mount')].name") || exit
        if [ -n "$volume" ]; then
            source=$(field etcd ".spec.volumes[?(@.name=='$volume')].hostPath.path") || exit
            [ -d "$source" ] || break
            echo "$source${path#"$mount"}"
            return
        fi
        mount=${mount%/*}
    done
    fail "--data-dir=$path of etcd is in no hostPath volume" "move this member as in docs/operations/etcd-migration.md"
}

implementation() {
    local image
    image=$(container_field "$1" .image) || exit
    # Without the registry and the project, which may also have the stock images.
    if [[ ${image##*/} == *pintle* ]]; then echo pintle; else echo stock; fi
}

# Changes the manifest of a stopped component. Its flags and volumes stay as they are.
switch_to() {
    local component=$1 target=$2
    local name=${component}0+strategic.yaml file=$state/$component.yaml image
    local patch=(kubectl patch --local --type=strategic --output=yaml --filename="$file")

    if [ "$target" = pintle ]; then
        container_field "$component" .image > "$state/$component.image"
        "${patch[@]}" --patch-file="$patches/$name" > "$file.new"
        # For `kubeadm upgrade --patches`.
        install -D --mode=0644 "$patches/$name" "$kubernetes/patches/$name"
    else
        image=$(cat "$state/$component.image")
        "${patch[@]}" --patch="spec: {containers: [{name: $component, image: '$image'}]}" > "$file.new"
        rm -f "$kubernetes/patches/$name"
    fi
    # This is the only copy of the manifest.
    sync "$file.new" "$state/$component.image"
    mv "$file.new" "$file"
}

# minor_version IMAGE: 1.36 for the tags v1.36.2 and v1.36.2_pintle.0.6.0.
minor_version() {
    local name=${1%@*}
    if [[ ${name##*/} =~ :v?(1\.[0-9]+)(\.|$) ]]; then
        echo "${BASH_REMATCH[1]}"
    elif [[ ${KUBERNETES_VERSION:-} =~ ^v?(1\.[0-9]+)(\.|$) ]]; then
        echo "${BASH_REMATCH[1]}"
    else
        fail "the Kubernetes version of the image $1 is not known" \
            "use a tag with the version, or set KUBERNETES_VERSION"
    fi
}

# require_same_version IMAGE FILE: the API server must keep its Kubernetes version. FILE has named the new image.
require_same_version() {
    local running old new
    running=$(container_field kube-apiserver .image)
    old=$(minor_version "$running")
    new=$(minor_version "$1")
    [ "$old" = "$new" ] || fail "the API server is Kubernetes $old, but $1 is $new" "put a tag of $old into $2"
}

# Fails if `switch_to` or the kubelet would, so that nothing is stopped or replaced in vain.
require_switch() {
    local component=$1 target=$2
    local name=${component}0+strategic.yaml image
    local source=$patches/$name

    if [ "$target" = stock ]; then
        source=$state/$component.image
        [ -s "$state/$component.image" ] ||
            fail "the stock image of $component is not known" "write its name to $state/$component.image"
        image=$(cat "$state/$component.image")
    elif ! image=$(grep -s '^ *image: .*pintle[^/]*$' "$patches/$name" | sed 's/^ *image: //' | tr -d "\"'"); then
        fail "$patches/$name is missing, or names no image of Pintle" \
            "copy all of deploy/kubeadm, and keep the tag of the image"
    elif [ -e "$kubernetes/patches/$name" ] && ! cmp -s "$patches/$name" "$kubernetes/patches/$name"; then
        fail "$kubernetes/patches/$name is another patch" \
            "give it another suffix, such as ${component}1+strategic.yaml"
    fi

    if [ "$component" = kube-apiserver ]; then
        # Without such a tag, Pintle has its default version, whatever KUBERNETES_VERSION says.
        [[ $target = stock || $image == *:v1.*_pintle.* ]] ||
            fail "the tag of $image selects no Kubernetes version" "put such a tag into $source"
        require_same_version "$image" "$source"
    fi

    # The kubelet may have deleted the stock image since the move.
    crictl inspecti "$image" > /dev/null 2>&1 || crictl pull "$image" ||
        fail "the image $image is not on this node" "import or pull it, and repeat this step"
}

# Containers. The kubelet runs those whose manifests are in its directory.

containers() {
    crictl ps --quiet --label io.kubernetes.pod.namespace=kube-system --name "^$1\$"
}

has_ended() {
    local running
    running=$(containers "$1") && [ -z "$running" ]
}

is_running() {
    local running
    running=$(containers "$1") && [ -n "$running" ]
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

apiserver_endpoint() {
    field kube-apiserver '.metadata.annotations.kubeadm\.kubernetes\.io/kube-apiserver\.advertise-address\.endpoint'
}

# is_ready ENDPOINT
is_ready() {
    kubectl --kubeconfig="$kubernetes/admin.conf" --server="https://$1" --request-timeout=10s get --raw=/readyz
}

# Another runtime lists no container. The old API server would seem to have stopped, and then pass for the new one.
require_visible_apiserver() {
    local endpoint
    endpoint=$(apiserver_endpoint)
    if has_ended kube-apiserver && is_ready "$endpoint" > /dev/null 2>&1; then
        fail "crictl lists no container of kube-apiserver, although it responds" \
            "set the kubelet's runtime in /etc/crictl.yaml or CONTAINER_RUNTIME_ENDPOINT"
    fi
}

start_apiserver() {
    local endpoint
    endpoint=$(apiserver_endpoint)

    start kube-apiserver
    wait_until "the API server at $endpoint is ready" is_ready "$endpoint"
}

# Storage.

# Runs `pintle ctl` on the member of this node. The variable `limit` replaces the timeout.
ctl() {
    local urls ca
    urls=$(etcd_flag advertise-client-urls)
    ca=$(etcd_flag trusted-ca-file)
    pintle ctl --endpoints="$urls" --dial-timeout="${limit:-30s}" --command-timeout="${limit:-30s}" --cacert="$ca" \
        --cert="${ca%/*}/healthcheck-client.crt" --key="${ca%/*}/healthcheck-client.key" "$@"
}

# An empty revision would count as 0, which every snapshot has reached.
revision_of_output() {
    sed -n 's/^"Revision" : //p' | grep -Ex '[0-9]+' ||
        fail "pintle ctl has printed no revision" "fix its error, and repeat this step"
}

current_revision() {
    ctl get health --write-out=fields | revision_of_output
}

snapshot_revision() {
    pintle ctl snapshot status "$1/snapshot.db" --write-out=fields | revision_of_output
}

# An older snapshot would lose writes that the API server of this node has acknowledged.
require_complete_snapshot() {
    local directory=$1 saved stopped
    require_stopped kube-apiserver stop-apiserver
    [ -s "$state/revision" ] ||
        fail "stop-apiserver has not finished on this node" "repeat \`$0 stop-apiserver\`"
    [ -s "$directory/members" ] ||
        fail "$directory/members is missing" "copy the whole directory that \`save\` has written"

    saved=$(snapshot_revision "$directory")
    stopped=$(cat "$state/revision")
    if ((saved < stopped)); then
        fail "the snapshot ends at revision $saved, but the API server of this node ran until revision $stopped" \
            "run start-storage where the member is stopped, stop the API servers of all nodes, and save a new snapshot"
    fi
}

# restore_into TARGET DIRECTORY SNAPSHOT NEW: writes the data of this member to a new directory.
restore_into() {
    local target=$1 directory=$2 snapshot=$2/$3 new=$4 token member
    # The manifest names this member, but not always the others.
    member=(
        --data-dir="$new"
        --name="$(etcd_flag name)"
        --initial-advertise-peer-urls="$(etcd_flag initial-advertise-peer-urls)"
        --initial-cluster="$(cat "$directory/members")"
    )

    if [ "$target" = pintle ]; then
        token=$(etcd_flag initial-cluster-token)
        pintle ctl snapshot restore "$snapshot" "${member[@]}" \
            --initial-cluster-token="${token:-etcd-cluster}" --write-out=json > /dev/null
    else
        # As in Pintle, members of different snapshots must reject each other. etcd only derives IDs from the token.
        token=restored-$(snapshot_revision "$directory")
        rm -f "$directory/etcd.db"
        pintle ctl snapshot export "$snapshot" "$directory/etcd.db" > /dev/null
        "$etcdutl" snapshot restore "$directory/etcd.db" "${member[@]}" --initial-cluster-token="$token"
        rm "$directory/etcd.db"
    fi
}

# Writes the members in the form of --initial-cluster.
save_members() {
    local members
    members=$(ctl member list)
    if grep -q ', unstarted,\|, true$' <<< "$members"; then
        fail "a member has not started, or is a learner: $members" "finish its join, or remove it"
    fi
    awk -F ', ' '{ count = split($4, urls, ","); for (i = 1; i <= count; i++) print $3 "=" urls[i] }' <<< "$members" |
        paste -s -d , > "$1"
}

# Moves the data of the stopped member aside, and that in `restoring` into its place. The data directory may be a mount
# point, so its content is replaced.
swap_data() {
    local data=$1 old entry
    touch "$state/restoring"
    sync "$state"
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
    echo "Restored $data. The previous data is in $old"
}

# The move in one step. The nodes meet at these keys, and then the alarm CORRUPT stops all members of etcd at one
# revision. So each node gets the same data from its own member.

ready_keys=/pintle-migration/
moving=$state/moving

is_frozen() {
    local status
    status=$(limit=2s ctl endpoint status) && [[ $status == *CORRUPT* ]]
}

# Succeeds when all nodes have come this far. The first one that sees it freezes etcd, after which no key can be read.
are_all_ready() {
    local ready wanted
    if is_frozen; then
        return
    fi
    ready=$(limit=2s ctl get "$ready_keys" --prefix --keys-only | sed -n "s#^$ready_keys##p" | sort) || return
    wanted=$(tr , '\n' < "$moving/members" | cut -d = -f 1 | sort -u)
    if [ "$ready" != "$wanted" ]; then
        echo "missing: $(comm -13 <(echo "$ready") <(echo "$wanted") | paste -s -d ' ')"
        return 1
    fi
    limit=2s ctl alarm freeze
}

# Does all that the move does with the data, while etcd serves.
rehearse() {
    local data=$1
    ctl endpoint health --cluster
    save_members "$moving/members"
    ctl snapshot save "$moving/rehearsal.db" > /dev/null
    rm -rf "$data/restoring"
    restore_into pintle "$moving" rehearsal.db "$data/restoring"
    rm -r "$data/restoring" "$moving/rehearsal.db"
    echo "The rehearsal of the restore has succeeded"
}

freeze_with_the_others() {
    local key
    key=$ready_keys$(etcd_flag name)
    # The others must not go on without this node.
    # shellcheck disable=SC2064 # The key is known now.
    trap "limit=2s ctl del '$key' &> /dev/null || true" EXIT
    ctl put "$key" ready > /dev/null
    wait_until "this command has got so far on all nodes" are_all_ready
    trap - EXIT
}

kill_containers() {
    local id
    for id in $(containers "$1"); do
        # The container may have ended by itself.
        crictl stop --timeout 0 "$id" &> /dev/null || true
    done
}

# Like `stop`, but at once. etcd would wait half a minute for its watches, although it is frozen.
kill_component() {
    [ ! -e "$manifests/$1.yaml" ] || mv "$manifests/$1.yaml" "$state/$1.yaml"
    kill_containers "$1"
    wait_until "$1 has stopped" has_ended "$1"
}

# Their informers would back off for over a minute, in which the controller manager takes all nodes for dead.
restart_controllers() {
    kill_containers kube-controller-manager
    kill_containers kube-scheduler
}

# Steps.

step_storage() {
    local is_dry_run=$1 current data endpoint
    read_etcd_command
    current=$(implementation etcd)
    data=$(data_directory)
    endpoint=$(apiserver_endpoint)
    [ ! -e "$state/revision" ] || fail "a move in single steps has begun" "finish that first"

    if [ "$current" = stock ] && [ ! -e "$moving/snapshot.db" ]; then
        require_switch etcd pintle
        is_running etcd || fail "crictl lists no container of etcd" \
            "start it, or set the kubelet's runtime in /etc/crictl.yaml or CONTAINER_RUNTIME_ENDPOINT"
        mkdir -p "$moving"
        # Only a run that was interrupted after its rehearsal may find etcd frozen.
        if [ ! -s "$moving/members" ] || ! is_frozen; then
            rehearse "$data"
        fi
        if $is_dry_run; then
            rm "$moving/members"
            return
        fi
        freeze_with_the_others
        # Without the warning that no member serves a read.
        limit=2s ctl snapshot save "$moving/snapshot.db" &> "$moving/log" ||
            fail "etcd is frozen, and its snapshot has failed: $(cat "$moving/log")" "repeat this step"
    fi
    ! $is_dry_run || return 0

    if [ "$current" = stock ]; then
        # Before the kubelet starts the new member, it calls the API server. That would make it wait for storage.
        kill_component kube-apiserver
        kill_component etcd
        rm -rf "$data/restoring"
        restore_into pintle "$moving" snapshot.db "$data/restoring"
        swap_data "$data"
        switch_to etcd pintle
        # If the kubelet gets a Pod before it has cleaned up the former one of that name, it puts it off for 10 to 15 seconds.
        sleep 2
    fi
    [ ! -e "$moving" ] || rm -f "$state/restoring"
    step_start_storage

    wait_until "the member of this node runs" is_running etcd
    start kube-apiserver
    wait_until "the API server at $endpoint is ready" is_ready "$endpoint"
    [ ! -e "$moving" ] || restart_controllers

    wait_until "the member of this node is healthy" ctl endpoint health
    ctl del "$ready_keys" --prefix > /dev/null
    rm -rf "$moving"
    announce_history
}

step_apiserver() {
    local target=$1 current
    [ ! -e "$state/revision" ] ||
        fail "the API server is stopped for the move of the storage" "finish that first"

    current=$(implementation kube-apiserver)
    if [ "$current" != "$target" ]; then
        require_switch kube-apiserver "$target"
        require_visible_apiserver
        stop kube-apiserver
        switch_to kube-apiserver "$target"
    fi
    start_apiserver
}

step_stop_apiserver() {
    local running revision
    read_etcd_command
    if [ -s "$state/revision" ] && [ ! -e "$manifests/kube-apiserver.yaml" ]; then
        return
    fi
    rm -f "$state/revision"

    # What later steps need, while the API is still up.
    data_directory > /dev/null
    current_revision > /dev/null
    running=$(containers etcd)
    [ -n "$running" ] || fail "crictl lists no container of etcd, although the member responds" \
        "set the kubelet's runtime in /etc/crictl.yaml or CONTAINER_RUNTIME_ENDPOINT"

    stop kube-apiserver
    revision=$(current_revision)
    echo "$revision" > "$state/revision"
}

step_save() {
    local directory=$1
    read_etcd_command
    require_stopped kube-apiserver stop-apiserver
    [ ! -s "$directory/members" ] || fail "$directory has a snapshot already" "choose a new directory"

    mkdir -p "$directory"
    save_members "$directory/members.new"
    ctl snapshot save "$directory/snapshot.db"
    mv "$directory/members.new" "$directory/members"
}

step_stop_storage() {
    require_complete_snapshot "$1"
    stop etcd
}

# Also if the member stays what it is: after a move that only some nodes have made, all need the same new data.
step_restore() {
    local target=$1 directory=$2 current data
    read_etcd_command
    current=$(implementation etcd)
    require_stopped etcd "stop-storage $directory"
    require_complete_snapshot "$directory"
    [ "$current" = "$target" ] || require_switch etcd "$target"
    data=$(data_directory)

    rm -rf "$data/restoring"
    restore_into "$target" "$directory" snapshot.db "$data/restoring"
    swap_data "$data"
    [ "$current" = "$target" ] || switch_to etcd "$target"
    rm "$state/restoring"
    [ "$target" = stock ] || announce_history
}

# etcd has kept no history, and the patch turns it on.
announce_history() {
    local retention
    retention=$(container_field etcd ".env[?(@.name=='ETCD_HISTORY_RETENTION')].value")
    if [[ $retention == *[1-9]* ]]; then
        echo "History is on, so that you can undo mistakes: deleted Secrets stay in $(data_directory)/history for $retention."
        echo "To turn it off, set ETCD_HISTORY_RETENTION to \"0\" in $(manifest etcd) and in $kubernetes/patches now."
    fi
}

step_start_storage() {
    [ ! -e "$state/restoring" ] || fail "the restore on this node was interrupted" "repeat \`$0 restore\`"
    # No wait: the member is not healthy before most others have started.
    start etcd
}

step_start_apiserver() {
    read_etcd_command
    wait_until "the member of this node is healthy" ctl endpoint health
    rm -f "$state/revision"
    start_apiserver

    # Last, so that one lost node does not keep the API down.
    wait_until "all members are healthy" ctl endpoint health --cluster
}

case "$#:${1:-}:${2:-}" in
    2:apiserver:pintle | 2:apiserver:stock) step_apiserver "$2" ;;
    2:storage:pintle) step_storage false ;;
    3:storage:pintle) if [ "$3" = --dry-run ]; then step_storage true; else usage; fi ;;
    1:stop-apiserver:) step_stop_apiserver ;;
    2:save:?*) step_save "$2" ;;
    2:stop-storage:?*) step_stop_storage "$2" ;;
    3:restore:pintle | 3:restore:stock) step_restore "$2" "$3" ;;
    1:start-storage:) step_start_storage ;;
    1:start-apiserver:) step_start_apiserver ;;
    *) usage ;;
esac
echo "Done: $*"
