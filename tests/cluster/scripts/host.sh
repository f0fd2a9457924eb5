#!/usr/bin/env bash
# Runs a host in namespaces and cgroups of its own, until the standard input ends. So the host is also removed if the
# caller is killed. Prints the ID of the host's first process when it is ready.
#
#     host.sh DIRECTORY
#
# The last part of DIRECTORY is the name of the host. boot.sh lists the variables that it needs.
set -euo pipefail
umask 022

directory=$1

# Prints the host's cgroup in each hierarchy. They are below the caller's, whose limits still hold.
cgroup_paths() {
    local controllers path
    while IFS=: read -r _ controllers path; do
        if [ -n "$controllers" ]; then
            echo "/sys/fs/cgroup/${controllers#name=}${path%/}/pintle-cluster-$$"
        fi
    done </proc/self/cgroup
}

create_cgroup() {
    mkdir "$1"
    # A new cpuset has no CPUs, and accepts no process.
    if [ -e "$1/cpuset.cpus" ]; then
        cat "$1/../cpuset.cpus" >"$1/cpuset.cpus"
        cat "$1/../cpuset.mems" >"$1/cpuset.mems"
    fi
}

# Fails while they have processes.
remove_cgroups() {
    local cgroup status=0
    while read -r cgroup; do
        [ -d "$cgroup" ] || continue
        # A container that runc has just frozen would never end.
        find "$cgroup" -name freezer.state -exec sh -c 'echo THAWED >"$1"' sh {} \;
        find "$cgroup" -depth -type d -delete || status=1
    done <"$directory/cgroups"
    return "$status"
}

remove_host() {
    local deadline=$((SECONDS + 120)) job errors
    # The kernel then ends all processes of the host, and with them its mounts and network devices.
    for job in $(jobs -pr); do
        kill -KILL "$job"
    done

    until errors=$(remove_cgroups 2>&1); do
        if ((SECONDS > deadline)); then
            echo "$errors" >&2
            exit 1
        fi
        sleep 0.2
    done
    rm -rf --one-file-system "$directory"
}

# An earlier run of this script was killed.
if [ -e "$directory/cgroups" ]; then
    remove_host
fi

mkdir -p "$directory"
cgroup_paths >"$directory/cgroups"
trap remove_host EXIT

mapfile -t cgroups <"$directory/cgroups"
for cgroup in "${cgroups[@]}"; do
    create_cgroup "$cgroup"
    create_cgroup "$cgroup/system"
done

(
    # The current cgroups become the roots of the new cgroup namespace.
    for cgroup in "${cgroups[@]}"; do
        echo "$BASHPID" >"$cgroup/cgroup.procs"
    done
    exec setpriv --pdeathsig KILL unshare --mount --uts --ipc --net --pid --cgroup --kill-child \
        "$(dirname "$0")/boot.sh" "$directory"
) &

# If the boot fails, the caller must see the end of the output.
exec >/dev/null
read -r _ || true
