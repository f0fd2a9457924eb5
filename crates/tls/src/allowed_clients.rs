//! Restricts verified client certificates by name, like etcd's `--peer-cert-allowed-cn` and
//! `--*-cert-allowed-hostname`.

use crate::certificate::Certificate;
use crate::names;

/// Client certificates to accept, of those that the CA bundle verifies.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum AllowedClients {
    /// All certificates.
    #[default]
    Any,
    /// Certificates with one of these common names.
    CommonNames(Vec<String>),
    /// Certificates that are valid for one of these host names or IP addresses.
    Hosts(Vec<String>),
}

impl AllowedClients {
    pub(crate) fn allows(&self, certificate: &Certificate) -> bool {
        match self {
            AllowedClients::Any => true,
            AllowedClients::CommonNames(names) => names.contains(&certificate.subject().common_name),
            AllowedClients::Hosts(hosts) => {
                let names = certificate.parsed.extensions.names.as_ref();
                hosts.iter().any(|host| names::verify_hostname(names, "", host).is_ok())
            }
        }
    }
}
