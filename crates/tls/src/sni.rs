//! Certificates for single names of a server, chosen by the name that a client asks for (SNI).

use crate::TlsError;
use crate::certificate::Certificate;
use crate::names::verify_hostname;
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use std::collections::HashMap;
use std::net::IpAddr;
use std::path::PathBuf;
use std::sync::Arc;

/// Certificate that a server presents for some of its names.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NamedCertificate {
    /// Certificate chain.
    pub certificate: PathBuf,
    /// Private key of the certificate.
    pub key: PathBuf,
    /// DNS names, which may begin with `*.`, and IP addresses of the server. If empty, the DNS names of the certificate.
    pub names: Vec<String>,
}

/// Certificates of a server, by name.
#[derive(Clone, Debug)]
pub(crate) struct Certificates {
    /// Presented if no other one is for the requested name.
    default: Arc<CertifiedKey>,
    /// In the order of their precedence, the default one first.
    all: Vec<(Certificate, Arc<CertifiedKey>)>,
    by_name: HashMap<String, Arc<CertifiedKey>>,
}

impl Certificates {
    /// Indexes the certificates in `named`, of which earlier ones have precedence.
    ///
    /// Upstream: dynamiccertificates.DynamicServingCertificateController.BuildNamedCertificates
    ///
    /// # Errors
    /// [`TlsError`] for a certificate that can't be parsed.
    pub(crate) fn new(
        default: &Arc<CertifiedKey>,
        named: &[(&[String], Arc<CertifiedKey>)],
    ) -> Result<Certificates, TlsError> {
        let mut explicit = HashMap::new();
        let mut implicit = HashMap::new();
        let mut all = vec![(leaf(default)?, Arc::clone(default))];

        for (names, pair) in named {
            let leaf = leaf(pair)?;
            let (map, names) = if names.is_empty() {
                (&mut implicit, get_certificate_names(&leaf))
            } else {
                (&mut explicit, names.to_vec())
            };
            for name in names {
                map.entry(name.to_ascii_lowercase()).or_insert_with(|| Arc::clone(pair));
            }
            all.push((leaf, Arc::clone(pair)));
        }

        // A name that the operator has given wins over one that a certificate has.
        implicit.extend(explicit);
        Ok(Certificates { default: Arc::clone(default), all, by_name: implicit })
    }

    /// Certificates that were named by IP address, for clients that connect to it without a name.
    ///
    /// Upstream: dynamiccertificates.DynamicServingCertificateController.GetConfigForClient
    pub(crate) fn by_address(&self) -> impl Iterator<Item = (IpAddr, Certificates)> + '_ {
        self.by_name.iter().filter_map(|(name, pair)| {
            Some((name.parse().ok()?, Certificates { default: Arc::clone(pair), ..self.clone() }))
        })
    }

    /// Certificate for the name that the client asks for.
    ///
    /// Upstream: tls.Config.getCertificate
    fn choose(&self, name: Option<&str>) -> &Arc<CertifiedKey> {
        let Some(name) = name.map(str::to_ascii_lowercase) else { return &self.default };
        let wildcard = name.split_once('.').map(|(_, parent)| format!("*.{parent}"));
        if let Some(pair) = self.by_name.get(&name).or_else(|| self.by_name.get(&wildcard?)) {
            return pair;
        }

        let is_valid = |leaf: &Certificate| {
            verify_hostname(leaf.parsed.extensions.names.as_ref(), &leaf.subject().common_name, &name).is_ok()
        };
        self.all.iter().find(|(leaf, _)| is_valid(leaf)).map_or(&self.default, |(_, pair)| pair)
    }
}

impl ResolvesServerCert for Certificates {
    fn resolve(&self, client: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        Some(Arc::clone(self.choose(client.server_name())))
    }
}

fn leaf(pair: &CertifiedKey) -> Result<Certificate, TlsError> {
    let der = pair.cert.first().ok_or_else(|| TlsError::Config("no certificate".to_owned()))?;
    let parsed = pintle_x509::Certificate::parse_tolerantly(der);
    parsed.map(Certificate::new).map_err(|error| TlsError::Config(error.to_string()))
}

/// DNS names of a certificate, and its common name if that is one.
///
/// Upstream: dynamiccertificates.getCertificateNames
fn get_certificate_names(leaf: &Certificate) -> Vec<String> {
    let common_name = &leaf.subject().common_name;
    let is_name = common_name == "*" || is_domain(common_name.strip_prefix("*.").unwrap_or(common_name));

    let mut names = Vec::new();
    if is_name && common_name.parse::<IpAddr>().is_err() {
        names.push(common_name.clone());
    }
    if let Some(alt_names) = &leaf.parsed.extensions.names {
        names.extend_from_slice(&alt_names.dns);
    }
    names
}

/// Whether the text is a DNS subdomain (RFC 1123) in lower case.
fn is_domain(text: &str) -> bool {
    let is_label = |label: &str| {
        let allowed = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
        !label.is_empty() && !label.starts_with('-') && !label.ends_with('-') && label.bytes().all(allowed)
    };
    text.len() <= 253 && text.split('.').all(is_label)
}
