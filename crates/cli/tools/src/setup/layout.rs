//! Names of the files, relative to the directory of `pintle init` and to /etc/pintle. Certificates have kubeadm's names.

pub(super) const STORAGE_ENV: &str = "storage.env";
pub(super) const APISERVER_ENV: &str = "apiserver.env";
pub(super) const CTL_ENV: &str = "ctl.env";
pub(super) const AUDIT_POLICY: &str = "audit-policy.yaml";
pub(super) const SETTINGS: [&str; 4] = [STORAGE_ENV, APISERVER_ENV, CTL_ENV, AUDIT_POLICY];

pub(super) const ENCRYPTION: &str = "encryption.yaml";
pub(super) const TOKEN_KEY: &str = "pki/sa.key";
pub(super) const TOKEN_PUBLIC_KEY: &str = "pki/sa.pub";

/// What all machines share, and what is never replaced.
pub(super) const PERMANENT: [&str; 6] =
    ["pki/ca.crt", "pki/etcd/ca.crt", "pki/front-proxy-ca.crt", ENCRYPTION, TOKEN_KEY, TOKEN_PUBLIC_KEY];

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
