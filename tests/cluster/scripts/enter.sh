#!/usr/bin/env bash
# Runs a command in the namespaces and cgroups of a host of host.sh.
#
#     enter.sh DIRECTORY COMMAND...
set -euo pipefail
umask 022

directory=$1
shift

# After a crash, the ID may belong to another process.
if ! pid=$(cat "$directory/pid" 2>/dev/null) || ! grep -qs /pintle-cluster- "/proc/$pid/cgroup"; then
    echo "error: no host $(basename "$directory") is running" >&2
    echo "help: start \`cargo cluster up\` in another terminal; it prints the names of the hosts" >&2
    exit 2
fi

# nsenter does not change cgroups.
while read -r cgroup; do
    echo $$ >"$cgroup/system/cgroup.procs"
done <"$directory/cgroups"

exec nsenter --target "$pid" --mount --uts --ipc --net --pid --cgroup \
    /usr/bin/env --ignore-environment --chdir /root HOME=/root TERM="${TERM:-dumb}" \
    PATH=/usr/local/bin:/opt/pintle:/opt/kubernetes:/usr/sbin:/usr/bin "$@"
