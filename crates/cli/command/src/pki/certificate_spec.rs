//! Subjects of the certificates that are issued.

use rcgen::{
    CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, KeyUsagePurpose, SanType,
};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// Subject and usage of a certificate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CertificateSpec {
    /// Common name (CN): the user name.
    pub common_name: String,
    /// Organization (O): the group.
    pub organization: Option<String>,
    /// DNS names of a server; empty for a client.
    pub names: Vec<String>,
    /// IP addresses of a server; empty for a client.
    pub addresses: Vec<IpAddr>,
    /// Whether a server also uses the certificate as a client of its peers.
    pub peer: bool,
}

/// DNS names of the `kubernetes` Service, and localhost.
const SERVER_NAMES: [&str; 5] = [
    "localhost",
    "kubernetes",
    "kubernetes.default",
    "kubernetes.default.svc",
    "kubernetes.default.svc.cluster.local",
];

impl CertificateSpec {
    /// Serving certificate of an API server at these addresses.
    pub fn server(addresses: Vec<IpAddr>) -> CertificateSpec {
        let mut unique: Vec<IpAddr> = Vec::new();
        for address in addresses {
            if !address.is_unspecified() && !unique.contains(&address) {
                unique.push(address);
            }
        }

        CertificateSpec {
            common_name: "kube-apiserver".to_owned(),
            organization: None,
            names: SERVER_NAMES.map(String::from).into(),
            addresses: unique,
            peer: false,
        }
    }

    /// Certificate of a storage member on this machine, for its client and peer URLs.
    pub fn member() -> CertificateSpec {
        CertificateSpec {
            common_name: "pintle-storage".to_owned(),
            organization: None,
            names: vec!["localhost".to_owned()],
            addresses: vec![Ipv4Addr::LOCALHOST.into(), Ipv6Addr::LOCALHOST.into()],
            peer: true,
        }
    }

    /// Client certificate of a user, who may be in a group.
    pub fn client<'a>(common_name: &str, organization: impl Into<Option<&'a str>>) -> CertificateSpec {
        CertificateSpec {
            common_name: common_name.to_owned(),
            organization: organization.into().map(str::to_owned),
            names: Vec::new(),
            addresses: Vec::new(),
            peer: false,
        }
    }

    /// Whether it is a serving certificate.
    pub fn serves(&self) -> bool {
        !self.names.is_empty()
    }

    /// Parameters for signing the certificate.
    ///
    /// # Errors
    /// If a DNS name is invalid.
    pub(super) fn params(&self) -> Result<CertificateParams, rcgen::Error> {
        let mut params = CertificateParams::new(self.names.clone())?;
        params.subject_alt_names.extend(self.addresses.iter().copied().map(SanType::IpAddress));

        params.distinguished_name = DistinguishedName::new();
        if let Some(organization) = self.organization.as_deref() {
            params.distinguished_name.push(DnType::OrganizationName, organization);
        }
        params.distinguished_name.push(DnType::CommonName, self.common_name.as_str());

        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages = match (self.serves(), self.peer) {
            (true, true) => vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth],
            (true, false) => vec![ExtendedKeyUsagePurpose::ServerAuth],
            (false, _) => vec![ExtendedKeyUsagePurpose::ClientAuth],
        };
        params.use_authority_key_identifier_extension = true;
        Ok(params)
    }
}
