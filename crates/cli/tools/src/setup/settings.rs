//! The settings of a machine. They are those of the package, with the values of the cluster.

use super::cluster::{Backups, Cluster, Installation, Membership};
use super::flags::Flags;
use super::host::{CLIENT_PORT, Host, PEER_PORT};
use super::layout::{AUDIT_POLICY, ENCRYPTION, Pair, REVOCATIONS};
use std::net::{IpAddr, Ipv4Addr};

/// The text of a file in `deploy/systemd`.
macro_rules! packaged {
    ($name:literal) => {
        include_str!(concat!(env!("CARGO_MANIFEST_DIR"), "/../../../deploy/systemd/", $name))
    };
}
pub(super) use packaged;

pub(super) const PACKAGED_STORAGE: &str = packaged!("storage.env");
pub(super) const PACKAGED_APISERVER: &str = packaged!("apiserver.env");
pub(super) const PACKAGED_ARCHIVE: &str = packaged!("archive.env");

/// An archive on the disk of a member must not fill it.
const LOCAL_ARCHIVE_BYTES_MAX: u64 = 8 << 30;

const LOOPBACK: Host = Host::Address(IpAddr::V4(Ipv4Addr::LOCALHOST));
const ALL_ADDRESSES: Host = Host::Address(IpAddr::V4(Ipv4Addr::UNSPECIFIED));

/// What a new cluster or machine says of `ETCD_HISTORY_RETENTION`.
pub(super) fn history_notice(installation: &Installation) -> String {
    let place = match installation {
        Installation::Systemd => "/etc/pintle/storage.env",
        Installation::Kubeadm { .. } => "a patch of your own for etcd",
    };
    format!(
        "History is on, so that you can undo mistakes: deleted Secrets stay on the disks of the members for a day.\n\
         ETCD_HISTORY_RETENTION=0 in {place} turns it off."
    )
}

pub(super) fn storage(cluster: &Cluster, host: &Host) -> String {
    // The address of a name may change.
    let listener = if host.address().is_some() { host } else { &ALL_ADDRESSES };
    let mut client_urls = vec![listener.url(CLIENT_PORT)];
    if ![LOOPBACK, ALL_ADDRESSES].contains(listener) {
        client_urls.push(LOOPBACK.url(CLIENT_PORT));
    }

    let members =
        cluster.machines.iter().map(|member| format!("{}={}", member.label(), member.url(PEER_PORT)));

    let mut text = with_own_heading(PACKAGED_STORAGE);
    set(&mut text, "\nETCD_NAME=", &host.label());
    set(&mut text, "\nETCD_INITIAL_CLUSTER=", &Vec::from_iter(members).join(","));
    set_membership(&mut text, cluster.membership);
    set(&mut text, "\nETCD_INITIAL_ADVERTISE_PEER_URLS=", &host.url(PEER_PORT));
    set(&mut text, "\nETCD_LISTEN_PEER_URLS=", &listener.url(PEER_PORT));
    set(&mut text, "\nETCD_ADVERTISE_CLIENT_URLS=", &host.url(CLIENT_PORT));
    set(&mut text, "\nETCD_LISTEN_CLIENT_URLS=", &client_urls.join(","));
    text
}

/// Changes the text of `storage.env`.
pub(super) fn set_membership(text: &mut String, membership: Membership) {
    if membership == Membership::Existing {
        *text = text.replace("ETCD_INITIAL_CLUSTER_STATE=new", "ETCD_INITIAL_CLUSTER_STATE=existing");
    }
}

/// `chosen` are the operator's flags.
pub(super) fn apiserver(cluster: &Cluster, host: &Host, chosen: &Flags) -> String {
    let mut own = vec![
        format!("--etcd-servers={}", cluster.client_urls().join(",")),
        format!("--service-cluster-ip-range={}", cluster.service_range),
    ];
    match cluster.installation {
        Installation::Systemd => own.extend([
            format!("--emulated-version={}", cluster.kubernetes_version),
            format!("--controllers={}", cluster.has_controllers),
            "--root-ca-file=/etc/pintle/pki/ca.crt".to_owned(),
        ]),
        // The unit has these itself, and the tag of the image selects the version.
        Installation::Kubeadm { .. } => own.extend([
            "--shutdown-delay-duration=20s".to_owned(),
            "--shutdown-watch-termination-grace-period=10s".to_owned(),
        ]),
    }
    own.extend([
        format!("--client-crl-file=/etc/pintle/{REVOCATIONS}"),
        format!("--encryption-provider-config=/etc/pintle/{ENCRYPTION}"),
        "--encryption-provider-config-automatic-reload=true".to_owned(),
        format!("--audit-policy-file=/etc/pintle/{AUDIT_POLICY}"),
        "--audit-log-path=/var/log/pintle/audit.log".to_owned(),
        "--audit-log-maxsize=100".to_owned(),
        "--audit-log-maxbackup=9".to_owned(),
    ]);
    if host.address().is_some() && !host.is_loopback() {
        own.push(format!("--advertise-address={host}"));
    }

    let mut flags = Flags::of_environment_file(PACKAGED_APISERVER);
    flags.replace_with(&Flags(own));
    flags.replace_with(chosen);
    let text = flags.in_environment_file(&with_own_heading(PACKAGED_APISERVER));
    match cluster.installation {
        Installation::Systemd => text,
        Installation::Kubeadm { .. } => text.replace("/etc/pintle/pki/", "/etc/kubernetes/pki/"),
    }
}

pub(super) fn archive(cluster: &Cluster) -> String {
    let mut text = with_own_heading(PACKAGED_ARCHIVE);
    set(&mut text, "\nETCDCTL_ENDPOINTS=", &cluster.client_urls().join(","));
    match &cluster.backups {
        Backups::Bucket(url) => set(&mut text, "\nPINTLE_ARCHIVE=", url),
        _ => text = text.replace("ARGS=\"", &format!("ARGS=\"--max-bytes={LOCAL_ARCHIVE_BYTES_MAX} ")),
    }
    text
}

/// Variables for `pintle ctl`. They find the certificates beside the file, also after its directory has moved.
pub(super) fn ctl(cluster: &Cluster, client: Pair) -> String {
    format!(
        r#"# After `source` of this file in bash or zsh, `pintle ctl` and etcdctl reach the members.
pintle_directory=$(dirname "$(realpath "${{BASH_SOURCE[0]:-$0}}")")
export ETCDCTL_ENDPOINTS='{}'
export ETCDCTL_CACERT="$pintle_directory/{}"
export ETCDCTL_CERT="$pintle_directory/{}"
export ETCDCTL_KEY="$pintle_directory/{}"
"#,
        cluster.client_urls().join(","),
        client.issuer().certificate(),
        client.certificate(),
        client.key()
    )
}

/// Keeps the first paragraph of the heading. The others are about a setup by hand.
fn with_own_heading(packaged: &str) -> String {
    let (purpose, _) = packaged.split_once("#\n").expect("the heading has several paragraphs");
    let (_, settings) = packaged.split_once("\n\n").expect("an empty line ends the heading");
    format!(
        "{purpose}#\n# `pintle install` wrote this file. It keeps the lines that you change or add.\n\n{settings}"
    )
}

/// Replaces the word after `prefix`.
fn set(text: &mut String, prefix: &str, value: &str) {
    let start = text.find(prefix).expect("the packaged file has this setting") + prefix.len();
    let length = text[start..].find(char::is_whitespace).expect("the file ends with a line break");
    text.replace_range(start..start + length, value);
}
