//! Keys, certificates and certificate requests, all on the curve P-256.
//!
//! A test of one algorithm or of a malformed encoding uses rcgen itself.

use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DistinguishedName, DnType, ExtendedKeyUsagePurpose,
    IsCa, KeyPair, date_time_ymd,
};
use std::path::Path;

/// New private key, in PEM.
pub fn private_key() -> String {
    KeyPair::generate().unwrap().serialize_pem()
}

/// Certificate authority with a self-signed certificate.
pub struct Authority(CertifiedIssuer<'static, KeyPair>);

impl Authority {
    /// Generates an authority. All have the same name, and differ only in their keys.
    pub fn generate() -> Authority {
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        Authority(CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap())
    }

    /// Its certificate in PEM.
    pub fn pem(&self) -> String {
        self.0.pem()
    }

    /// Its private key in PEM.
    pub fn key(&self) -> String {
        self.0.key().serialize_pem()
    }

    /// Its certificate in DER.
    pub fn der(&self) -> Vec<u8> {
        self.0.der().to_vec()
    }

    /// Signs a certificate for a client. If the subject has hosts, it is valid for a server, too.
    pub fn issue(&self, subject: Subject) -> Credentials {
        let mut params = subject.0;
        if !params.subject_alt_names.is_empty() {
            params.extended_key_usages.push(ExtendedKeyUsagePurpose::ServerAuth);
        }
        params.extended_key_usages.push(ExtendedKeyUsagePurpose::ClientAuth);

        let key = KeyPair::generate().unwrap();
        Credentials::new(&params.signed_by(&key, &self.0).unwrap(), &key)
    }
}

/// Content of a certificate or a request. By default, its common name is `rcgen self signed cert`, and it is valid
/// from 1975 to 4096.
#[derive(Default)]
pub struct Subject(CertificateParams);

impl Subject {
    /// Subject with these DNS names and IP addresses.
    pub fn hosts(hosts: &[&str]) -> Subject {
        let hosts: Vec<String> = hosts.iter().map(ToString::to_string).collect();
        Subject(CertificateParams::new(hosts).unwrap())
    }

    /// Replaces the common name.
    pub fn common_name(mut self, name: &str) -> Subject {
        self.0.distinguished_name.push(DnType::CommonName, name);
        self
    }

    /// Replaces the whole name by that of a Kubernetes user in one group.
    pub fn user(mut self, name: &str, group: &str) -> Subject {
        self.0.distinguished_name = DistinguishedName::new();
        self.0.distinguished_name.push(DnType::OrganizationName, group);
        self.common_name(name)
    }

    /// Adds an attribute with this object identifier to the name.
    pub fn attribute(mut self, oid: &[u64], value: &str) -> Subject {
        self.0.distinguished_name.push(DnType::CustomDnType(oid.to_vec()), value);
        self
    }

    /// Makes it valid from the start of this day.
    pub fn not_before(mut self, year: i32, month: u8, day: u8) -> Subject {
        self.0.not_before = date_time_ymd(year, month, day);
        self
    }

    /// Makes it expire at the start of this day.
    pub fn not_after(mut self, year: i32, month: u8, day: u8) -> Subject {
        self.0.not_after = date_time_ymd(year, month, day);
        self
    }

    /// Signs a certificate with its own, new key.
    pub fn self_signed(self) -> Credentials {
        let key = KeyPair::generate().unwrap();
        Credentials::new(&self.0.self_signed(&key).unwrap(), &key)
    }

    /// Signs a certificate request with a new key.
    pub fn request(self) -> Request {
        let key = KeyPair::generate().unwrap();
        let pem = self.0.serialize_request(&key).unwrap().pem().unwrap();
        Request { pem, key: key.serialize_pem() }
    }
}

/// Certificate with its private key.
pub struct Credentials {
    /// The certificate in PEM.
    pub certificate: String,
    /// The certificate in DER.
    pub der: Vec<u8>,
    /// The key in PEM.
    pub key: String,
}

impl Credentials {
    fn new(certificate: &rcgen::Certificate, key: &KeyPair) -> Credentials {
        Credentials {
            certificate: certificate.pem(),
            der: certificate.der().to_vec(),
            key: key.serialize_pem(),
        }
    }

    /// Writes `NAME.key` and `NAME.crt`.
    pub fn write(&self, directory: &Path, name: &str) {
        replace_file(&directory.join(format!("{name}.key")), &self.key);
        replace_file(&directory.join(format!("{name}.crt")), &self.certificate);
    }
}

/// Certificate request with its private key.
pub struct Request {
    /// The request in PEM.
    pub pem: String,
    /// The key in PEM.
    pub key: String,
}

/// Writes a file atomically, as certificate managers do, because a server may reload it at any time.
pub fn replace_file(path: &Path, text: &str) {
    let new = path.with_extension("new");
    std::fs::write(&new, text).unwrap();
    std::fs::rename(new, path).unwrap();
}
