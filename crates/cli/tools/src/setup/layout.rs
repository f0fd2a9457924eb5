//! Names of the files, relative to the directory of `pintle init` and to /etc/pintle. Certificates have kubeadm's names.

/// `pintle init` generates these, and a machine keeps its edits of them.
pub(super) const STORAGE_ENV: &str = "storage.env";
pub(super) const APISERVER_ENV: &str = "apiserver.env";
pub(super) const ARCHIVE_ENV: &str = "archive.env";
pub(super) const CTL_ENV: &str = "ctl.env";

/// The operator edits these, and `pintle init` reads them.
pub(super) const APISERVER_FLAGS: &str = "apiserver.flags";
pub(super) const KUBEADM_CONFIG: &str = "kubeadm.yaml";

pub(super) const ADMIN_KUBECONFIG: &str = "admin.conf";
/// Has a directory for the administrator and each user of `pintle kubeconfig`, with all their certificates.
pub(super) const USERS: &str = "users";

pub(super) const KUBEADM_INIT: &str = "kubeadm-init.yaml";
pub(super) const KUBEADM_JOIN: &str = "kubeadm-join.yaml";
pub(super) const JOIN_KUBECONFIG: &str = "join.conf";
pub(super) const PATCHES: &str = "/etc/kubernetes/patches";

pub(super) const AUDIT_POLICY: &str = "audit-policy.yaml";
pub(super) const ENCRYPTION: &str = "encryption.yaml";
pub(super) const REVOCATIONS: &str = "pki/crl.pem";
pub(super) const ARCHIVE_KEY: &str = "pki/archive.key";
pub(super) const ARCHIVE_CREDENTIALS: &str = "archive-credentials.env";
/// The directory of the operator's further files.
pub(super) const FILES: &str = "files";
pub(super) const TOKEN_KEY: &str = "pki/sa.key";
pub(super) const TOKEN_PUBLIC_KEY: &str = "pki/sa.pub";

/// Where an API server sees the files of a bundle. The second directory is that of kubeadm's certificates.
pub(super) const SERVER_DIRECTORIES: [&str; 2] = ["/etc/pintle/", "/etc/kubernetes/"];

/// Whether all machines have this file as the directory of `pintle init` has it.
pub(super) fn is_shared(name: &str) -> bool {
    [AUDIT_POLICY, ENCRYPTION, REVOCATIONS, ARCHIVE_KEY, ARCHIVE_CREDENTIALS, TOKEN_PUBLIC_KEY]
        .contains(&name)
        || AUTHORITIES.iter().any(|pair| pair.certificate() == name)
        || is_own_file(name)
}

/// Whether the file is in [`FILES`].
pub(super) fn is_own_file(name: &str) -> bool {
    name.split_once('/').is_some_and(|(directory, _)| directory == FILES)
}

/// Whether the text can name a file, but no other directory.
pub(super) fn is_plain_name(name: &str) -> bool {
    let is_allowed = |letter: char| letter.is_ascii_alphanumeric() || "-._".contains(letter);
    !name.is_empty() && !name.starts_with('.') && name.chars().all(is_allowed)
}

/// The files that each bundle has.
pub(super) fn required() -> impl Iterator<Item = String> {
    let named = [STORAGE_ENV, APISERVER_ENV, CTL_ENV, AUDIT_POLICY, ENCRYPTION, TOKEN_KEY, TOKEN_PUBLIC_KEY];
    let certificates = OF_MACHINE.into_iter().flat_map(Pair::files).chain(AUTHORITIES.map(Pair::certificate));
    named.into_iter().map(String::from).chain(certificates)
}

/// A certificate and its key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Pair {
    name: &'static str,
    signed_by: &'static str,
}

pub(super) const CA: Pair = Pair::authority("ca");
/// Anyone with one of its certificates can read and change all data.
pub(super) const STORAGE_CA: Pair = Pair::authority("etcd/ca");
/// Anyone with one of its certificates can act as any user.
pub(super) const PROXY_CA: Pair = Pair::authority("front-proxy-ca");
pub(super) const AUTHORITIES: [Pair; 3] = [CA, STORAGE_CA, PROXY_CA];

pub(super) const APISERVER: Pair = CA.signs("apiserver");
pub(super) const KUBELET_CLIENT: Pair = CA.signs("apiserver-kubelet-client");
pub(super) const STORAGE_CLIENT: Pair = STORAGE_CA.signs("apiserver-etcd-client");
pub(super) const MEMBER: Pair = STORAGE_CA.signs("etcd/server");
pub(super) const PEER: Pair = STORAGE_CA.signs("etcd/peer");
pub(super) const PROXY_CLIENT: Pair = PROXY_CA.signs("front-proxy-client");
/// Each machine has its own.
pub(super) const OF_MACHINE: [Pair; 6] =
    [APISERVER, KUBELET_CLIENT, STORAGE_CLIENT, MEMBER, PEER, PROXY_CLIENT];

pub(super) const ADMIN: Pair = CA.signs("admin");
pub(super) const CONTROLLER_MANAGER: Pair = CA.signs("controller-manager");
pub(super) const SCHEDULER: Pair = CA.signs("scheduler");
pub(super) const MONITORING: Pair = CA.signs("monitoring");
pub(super) const STORAGE_ADMIN: Pair = STORAGE_CA.signs("etcd/healthcheck-client");

impl Pair {
    const fn authority(name: &'static str) -> Pair {
        Pair { name, signed_by: name }
    }

    const fn signs(self, name: &'static str) -> Pair {
        Pair { name, signed_by: self.name }
    }

    pub(super) fn issuer(self) -> Pair {
        Pair::authority(self.signed_by)
    }

    pub(super) fn certificate(self) -> String {
        format!("pki/{}.crt", self.name)
    }

    pub(super) fn key(self) -> String {
        format!("pki/{}.key", self.name)
    }

    pub(super) fn files(self) -> [String; 2] {
        [self.key(), self.certificate()]
    }
}
