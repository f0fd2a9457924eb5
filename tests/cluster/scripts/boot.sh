#!/usr/bin/env bash
# First process of a host, started by host.sh. It builds a root directory in memory, where no slow disk can cause an
# election. Afterwards the host sees only these directories of the machine, and can write to the last two:
#
#     DEBIAN       /
#     KUBERNETES   /opt/kubernetes   the programs from conda-forge
#     PINTLE       /opt/pintle       the program under test, and its image
#     REPOSITORY   /root, /opt       deploy/ and helm/, as in a release archive; the manifests of the tests
#     LOGS         /var/log
#     SHARED       /shared           the same on all hosts
set -euo pipefail

if [ $$ != 1 ]; then
    echo "error: outside of the namespaces of host.sh, this script would change the machine" >&2
    exit 2
fi

directory=$1
name=$(basename "$directory")

# mount_at TARGET ARGUMENT...
mount_at() {
    mkdir -p "$1"
    mount "${@:2}" "$1"
}

mount_files() {
    mount_at opt/kubernetes --bind --read-only "$KUBERNETES"
    mount_at opt/pintle --bind --read-only "$PINTLE"
    mount_at opt/manifests --bind --read-only "$REPOSITORY/tests/cluster/manifests"
    mount_at root/helm --bind --read-only "$REPOSITORY/helm"
    mkdir -p "$SHARED"
    mount_at shared --bind "$SHARED"

    mount_at run --types tmpfs tmpfs
    mount_at tmp --types tmpfs tmpfs
    # The overlays of containers can't be stored in another overlay.
    mount_at var --types tmpfs tmpfs
    mount_at var/log --bind "$LOGS"
    ln -s /run var/run
}

mount_devices() {
    mount_at dev --types tmpfs tmpfs
    mount_at dev/pts --types devpts --options newinstance,ptmxmode=666 devpts
    mount_at dev/shm --types tmpfs tmpfs
    mount_at dev/mqueue --types mqueue mqueue

    cp --archive /dev/{null,zero,full,random,urandom,tty,fd,stdin,stdout,stderr} dev
    ln -s pts/ptmx dev/ptmx
    # The kubelet does not start without it.
    ln -s null dev/kmsg
}

mount_sys() {
    local controllers
    mount_at sys --types sysfs --read-only sysfs
    mount_at sys/fs/cgroup --types tmpfs tmpfs

    while IFS=: read -r _ controllers _; do
        [ -n "$controllers" ] || continue
        mount_at "sys/fs/cgroup/${controllers#name=}" --types cgroup --options "${controllers/name=/none,name=}" cgroup
    done </proc/self/cgroup
}

# Only the sysctls of the network belong to the host. All others are the machine's.
mount_proc() {
    local group
    mount_at proc --types proc proc
    for group in proc/sys/*; do
        if [ "$group" != proc/sys/net ]; then
            mount --bind --read-only "$group" "$group"
        fi
    done

    # The kubelet insists on these values.
    mask_sysctl vm/overcommit_memory 1
    mask_sysctl vm/panic_on_oom 0
    mask_sysctl kernel/panic 10
    mask_sysctl kernel/panic_on_oops 1
    mask_sysctl kernel/keys/root_maxkeys 1000000
    mask_sysctl kernel/keys/root_maxbytes 25000000
}

# mask_sysctl NAME VALUE: covers a sysctl with a plain file.
mask_sysctl() {
    local file=run/sysctl-${1##*/}
    echo "$2" >"$file"
    mount --bind "$file" "proc/sys/$1"
}

write_files() {
    cp --recursive "$REPOSITORY/tests/cluster/rootfs/." .
    # A copy, because the manual has its reader edit the patches.
    cp --recursive "$REPOSITORY/deploy" root
    mkdir -p etc/kubernetes/{manifests,patches} usr/lib/modules var/{lib,tmp}

    echo 'root:x:0:0::/root:/bin/bash' >etc/passwd
    echo 'root:x:0:' >etc/group
    echo 'PRETTY_NAME="Debian"' >etc/os-release
    echo '127.0.0.1 localhost' >etc/hosts
    # The gateway has no DNS server, so queries for outside names fail. Those of Pods time out.
    echo 'nameserver 10.0.0.254' >etc/resolv.conf
    tr -d - </proc/sys/kernel/random/uuid >etc/machine-id
}

# /proc is still the machine's, and has the ID by which the machine knows this process.
read -r pid _ </proc/self/stat
exec 3>"$directory/pid"
hostname "$name"

mount_at "$directory/layers" --types tmpfs tmpfs
cd "$directory/layers"
mount_at lower --bind --read-only "$DEBIAN"
mkdir upper work
mount_at root --types overlay --options lowerdir=lower,upperdir=upper,workdir=work overlay
cd root

mount_files
mount_devices
mount_sys
mount_proc
write_files

mkdir machine
PATH=/usr/sbin:/usr/bin
pivot_root . machine
cd /
umount --lazy /machine
# The kubelet's mounts must reach containers.
mount --make-rshared /
ip link set lo up

# Only now may enter.sh find the host. Earlier, its command would run on the files of the machine.
echo "$pid" >&3
exec 3>&-

echo "$pid"
exec env --ignore-environment catatonit -P
