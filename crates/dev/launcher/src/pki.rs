//! Keys, certificates and certificate requests, and the settings of TLS that use them.
//!
//! Keys are on the curve P-256, unless a name says RSA. A test of one algorithm or of a malformed encoding uses rcgen
//! itself. Subjects come from the caller's code, so one that can't be signed is a bug, and panics.

use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DistinguishedName, DnType, ExtendedKeyUsagePurpose,
    IsCa, KeyPair, PKCS_RSA_SHA256, date_time_ymd,
};
use rustls::crypto::CryptoProvider;
use rustls::crypto::aws_lc_rs::default_provider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ClientConfig, RootCertStore, ServerConfig};
use std::io;
use std::path::Path;
use std::sync::Arc;

/// New private key, in PEM.
pub fn private_key() -> String {
    new_key().serialize_pem()
}

fn new_key() -> KeyPair {
    KeyType::P256.generate()
}

/// Algorithm of a key.
#[derive(Clone, Copy, Debug)]
pub enum KeyType {
    /// Quick to generate and to sign with.
    P256,
    /// With 2048 bits, as kubeadm has it.
    Rsa,
}

impl KeyType {
    fn generate(self) -> KeyPair {
        match self {
            KeyType::P256 => KeyPair::generate().expect("aws-lc-rs has P-256"),
            KeyType::Rsa => KeyPair::generate_for(&PKCS_RSA_SHA256).expect("aws-lc-rs has RSA"),
        }
    }
}

/// Certificate authority with a self-signed certificate.
pub struct Authority(CertifiedIssuer<'static, KeyPair>);

impl Authority {
    /// Generates an authority. All have the same name, and differ only in their keys.
    pub fn generate() -> Authority {
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        Authority(CertifiedIssuer::self_signed(params, new_key()).expect("the parameters are valid"))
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
        self.issue_with(subject, KeyType::P256)
    }

    /// The same with a key of this type.
    pub fn issue_with(&self, subject: Subject, key_type: KeyType) -> Credentials {
        let mut params = subject.0;
        if !params.subject_alt_names.is_empty() {
            params.extended_key_usages.push(ExtendedKeyUsagePurpose::ServerAuth);
        }
        params.extended_key_usages.push(ExtendedKeyUsagePurpose::ClientAuth);

        let key = key_type.generate();
        Credentials::new(&params.signed_by(&key, &self.0).expect("the subject is valid"), &key)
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
        Subject(CertificateParams::new(hosts).expect("the hosts are ASCII"))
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
        self.signed_with(&new_key())
    }

    /// The same with kubeadm's key type, RSA with 2048 bits.
    pub fn self_signed_rsa(self) -> Credentials {
        self.signed_with(&KeyType::Rsa.generate())
    }

    fn signed_with(self, key: &KeyPair) -> Credentials {
        Credentials::new(&self.0.self_signed(key).expect("the subject is valid"), key)
    }

    /// Signs a certificate request with a new key.
    pub fn request(self) -> Request {
        let key = new_key();
        let request = self.0.serialize_request(&key).expect("the subject is valid");
        let pem = request.pem().expect("a request can be encoded");
        Request { pem, key: key.serialize_pem() }
    }
}

/// Certificate with its private key.
#[derive(Clone)]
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

    /// Takes a certificate, which its issuers may follow, and its key.
    ///
    /// # Errors
    /// If `certificate` has no certificate in PEM.
    pub fn from_pem(certificate: String, key: String) -> io::Result<Credentials> {
        let der = CertificateDer::from_pem_slice(certificate.as_bytes()).map_err(io::Error::other)?;
        Ok(Credentials { der: der.to_vec(), certificate, key })
    }

    /// The same from two files.
    ///
    /// # Errors
    /// If a file can't be read, or the first one has no certificate.
    pub fn read(certificate: &Path, key: &Path) -> io::Result<Credentials> {
        Credentials::from_pem(std::fs::read_to_string(certificate)?, std::fs::read_to_string(key)?)
    }

    /// TLS of a server with this certificate. It asks for no client certificate.
    ///
    /// # Errors
    /// If the key does not fit the certificate.
    pub fn server_config(&self) -> io::Result<ServerConfig> {
        self.server_config_with(default_provider())
    }

    /// The same with the cipher suites of this provider.
    ///
    /// # Errors
    /// Same as [`server_config`](Credentials::server_config).
    pub fn server_config_with(&self, provider: CryptoProvider) -> io::Result<ServerConfig> {
        let (chain, key) = self.decode()?;

        let builder = ServerConfig::builder_with_provider(Arc::new(provider));
        let builder = builder.with_safe_default_protocol_versions().map_err(io::Error::other)?;
        builder.with_no_client_auth().with_single_cert(chain, key).map_err(io::Error::other)
    }

    fn decode(&self) -> io::Result<(Vec<CertificateDer<'static>>, PrivateKeyDer<'static>)> {
        let chain: Result<_, _> = CertificateDer::pem_slice_iter(self.certificate.as_bytes()).collect();
        let key = PrivateKeyDer::from_pem_slice(self.key.as_bytes());
        Ok((chain.map_err(io::Error::other)?, key.map_err(io::Error::other)?))
    }

    /// Writes `NAME.key` and `NAME.crt` with [`replace_file`].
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

/// TLS of a client that trusts the first certificate in the PEM of `trusted`, and may have a certificate of its own.
///
/// # Errors
/// If a certificate or the key is malformed.
pub fn client_config(trusted: &str, identity: Option<&Credentials>) -> io::Result<ClientConfig> {
    let root = CertificateDer::from_pem_slice(trusted.as_bytes()).map_err(io::Error::other)?;
    let mut roots = RootCertStore::empty();
    roots.add(root).map_err(io::Error::other)?;

    let builder = ClientConfig::builder_with_provider(Arc::new(default_provider()));
    let builder = builder.with_safe_default_protocol_versions().map_err(io::Error::other)?;
    let builder = builder.with_root_certificates(roots);

    let Some(identity) = identity else { return Ok(builder.with_no_client_auth()) };
    let (chain, key) = identity.decode()?;
    builder.with_client_auth_cert(chain, key).map_err(io::Error::other)
}

/// Writes a file atomically, as certificate managers do, because a server may reload it at any time.
///
/// # Panics
/// If the file can't be written, which fails the test that calls it.
pub fn replace_file(path: &Path, text: &str) {
    let new = path.with_extension("new");
    std::fs::write(&new, text).expect("the directory can be written");
    std::fs::rename(new, path).expect("the file can be replaced");
}
