//! Certificates of a run: one CA, and one certificate with which all processes serve and connect.

use crate::failure::Failure;
use pintle_storage::dial::TlsFiles;
use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose,
};
use rustls::pki_types::PrivateKeyDer;
use rustls::{ClientConfig, RootCertStore, ServerConfig};
use std::fs::File;
use std::io::Write;
use std::net::IpAddr;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tonic::transport::{Certificate, ClientTlsConfig, Identity};

/// The files, and the same credentials for the clients and servers of this process.
#[derive(Debug)]
pub(crate) struct Certificates {
    pub(crate) authority: PathBuf,
    pub(crate) certificate: PathBuf,
    pub(crate) key: PathBuf,
    pub(crate) grpc_client: ClientTlsConfig,
    /// For HTTP/2.
    pub(crate) client: Arc<ClientConfig>,
    /// It asks for no client certificate.
    pub(crate) server: Arc<ServerConfig>,
}

impl Certificates {
    /// Writes new files into `directory`. They are valid for thousands of years, whatever a clock jumps to.
    pub(crate) fn create(directory: &Path, addresses: &[IpAddr]) -> Result<Certificates, Failure> {
        let mut params = CertificateParams::default();
        params.distinguished_name.push(DnType::CommonName, "pintle-chaos-ca");
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign];
        let authority_key = KeyPair::generate()?;
        let authority = params.self_signed(&authority_key)?;
        let issuer = Issuer::new(params, authority_key);

        let mut params = CertificateParams::new(addresses.iter().map(IpAddr::to_string).collect::<Vec<_>>())?;
        params.distinguished_name.push(DnType::CommonName, "pintle-chaos");
        params.distinguished_name.push(DnType::OrganizationName, "system:masters");
        params.extended_key_usages =
            vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
        let key = KeyPair::generate()?;
        let certificate = params.signed_by(&key, &issuer)?;

        let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
        let chain = vec![certificate.der().clone()];
        let private_key = PrivateKeyDer::Pkcs8(key.serialize_der().into());

        let mut roots = RootCertStore::empty();
        roots.add(authority.der().clone())?;
        let mut client = ClientConfig::builder_with_provider(Arc::clone(&provider))
            .with_safe_default_protocol_versions()?
            .with_root_certificates(roots)
            .with_client_auth_cert(chain.clone(), private_key.clone_key())?;
        client.alpn_protocols = vec![b"h2".to_vec()];

        let server = ServerConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()?
            .with_no_client_auth()
            .with_single_cert(chain, private_key)?;

        Ok(Certificates {
            authority: write(directory.join("ca.crt"), &authority.pem())?,
            certificate: write(directory.join("tls.crt"), &certificate.pem())?,
            key: write(directory.join("tls.key"), &key.serialize_pem())?,
            grpc_client: ClientTlsConfig::new()
                .ca_certificate(Certificate::from_pem(authority.pem()))
                .identity(Identity::from_pem(certificate.pem(), key.serialize_pem())),
            client: Arc::new(client),
            server: Arc::new(server),
        })
    }

    /// The files, for the storage client.
    pub(crate) fn files(&self) -> TlsFiles {
        TlsFiles {
            ca: Some(self.authority.clone().into()),
            certificate: Some(self.certificate.clone().into()),
            key: Some(self.key.clone().into()),
        }
    }

    /// The flags with these names that set the CA, the certificate and the key.
    pub(crate) fn flags(&self, authority: &str, certificate: &str, key: &str) -> [String; 3] {
        [
            format!("--{authority}={}", self.authority.display()),
            format!("--{certificate}={}", self.certificate.display()),
            format!("--{key}={}", self.key.display()),
        ]
    }
}

/// Writes a file that only its owner can read.
fn write(path: PathBuf, pem: &str) -> Result<PathBuf, Failure> {
    let mut file = File::options().write(true).create(true).truncate(true).mode(0o600).open(&path)?;
    file.write_all(pem.as_bytes())?;

    Ok(path)
}
