#!/usr/bin/env bash
# Unpacks the root file system of the hosts into DIRECTORY/root, from this machine's Debian release. It installs
# nothing, and leaves the machine's package lists alone.
#
#     download-debian.sh DIRECTORY
set -euo pipefail
umask 022

packages=(
    # Without it, apt would add Perl to merge /usr.
    usr-is-merged
    # Nodes.
    containerd runc containernetworking-plugins conntrack iproute2 iptables nftables mount systemd util-linux
    # Scripts.
    bash coreutils curl dash diffutils findutils grep libc-bin mawk openssl procps sed tar
    # Images, and the load balancer.
    busybox-static catatonit etcd-client etcd-server haproxy
)

script=$(realpath "$0")
mkdir -p "$1"
cd "$1"
if cmp --silent "$script" completed-by; then
    exit
fi

rm -rf completed-by apt root
mkdir -p apt/{lists,archives}/partial
# With an empty list of installed packages, apt downloads all dependencies.
touch apt/status
cat >apt/config <<END
Dir::State "$PWD/apt";
Dir::State::status "$PWD/apt/status";
Dir::Cache "$PWD/apt";
APT::Sandbox::User "root";
Acquire::Retries "5";
#clear APT::Update;
END
apt-get --config-file apt/config -qq update
apt-get --config-file apt/config -qq install --download-only --no-install-recommends "${packages[@]}"

for directory in bin sbin lib lib64; do
    mkdir -p "root/usr/$directory"
    ln -s "usr/$directory" "root/$directory"
done
for package in apt/archives/*.deb; do
    dpkg-deb --fsys-tarfile "$package" |
        tar --extract --directory root --keep-directory-symlink --no-same-permissions \
            --exclude=./usr/share/{doc,info,locale,man}
done

# The links that the installation scripts of the packages would create.
ln -s mawk root/usr/bin/awk
for program in ip{,6}tables{,-save,-restore}; do
    ln -s xtables-nft-multi "root/usr/sbin/$program"
done

rm -r apt
cp "$script" completed-by
