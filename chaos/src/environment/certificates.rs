//! Certificates of a run: one CA, and one certificate with which all processes serve and connect.

use crate::failure::Failure;
use pintle_launcher::pki::{Authority, Subject, client_config};
use pintle_storage::dial::TlsFiles;
use rustls::{ClientConfig, ServerConfig};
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
        let hosts: Vec<String> = addresses.iter().map(IpAddr::to_string).collect();
        let hosts: Vec<&str> = hosts.iter().map(String::as_str).collect();
        let authority = Authority::generate();
        let own = authority.issue(Subject::hosts(&hosts).user("pintle-chaos", "system:masters"));

        let mut client = client_config(&authority.pem(), Some(&own))?;
        client.alpn_protocols = vec![b"h2".to_vec()];

        Ok(Certificates {
            authority: write(directory.join("ca.crt"), &authority.pem())?,
            certificate: write(directory.join("tls.crt"), &own.certificate)?,
            key: write(directory.join("tls.key"), &own.key)?,
            grpc_client: ClientTlsConfig::new()
                .ca_certificate(Certificate::from_pem(authority.pem()))
                .identity(Identity::from_pem(&own.certificate, &own.key)),
            client: Arc::new(client),
            server: Arc::new(own.server_config()?),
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
