//! Certificates of a run: one CA, and one certificate with which all processes serve and connect.

use crate::failure::Failure;
use pintle_launcher::cluster::Pki;
use pintle_launcher::pki::{Authority, Credentials, KeyType, client_config};
use pintle_storage::dial::TlsFiles;
use rustls::{ClientConfig, ServerConfig};
use std::net::IpAddr;
use std::path::Path;
use std::sync::Arc;
use tonic::transport::{Certificate, ClientTlsConfig, Identity};

/// The files, and the same credentials for the clients and servers of this process.
#[derive(Debug)]
pub(crate) struct Certificates {
    pub(crate) pki: Pki,
    pub(crate) grpc_client: ClientTlsConfig,
    /// For HTTP/2.
    pub(crate) client: Arc<ClientConfig>,
    /// It asks for no client certificate.
    pub(crate) server: Arc<ServerConfig>,
}

impl Certificates {
    /// Writes new files into `directory`.
    pub(crate) fn create(directory: &Path, addresses: &[IpAddr]) -> Result<Certificates, Failure> {
        let authority = Authority::generate();
        let token = format!("{:032x}", rand::random::<u128>());
        let pki = Pki::create(directory, &authority, addresses, KeyType::P256, &token)?;
        let own = Credentials::read(&pki.apiserver.certificate, &pki.apiserver.key)?;

        let mut client = client_config(&authority.pem(), Some(&own))?;
        client.alpn_protocols = vec![b"h2".to_vec()];

        Ok(Certificates {
            pki,
            grpc_client: ClientTlsConfig::new()
                .ca_certificate(Certificate::from_pem(authority.pem()))
                .identity(Identity::from_pem(&own.certificate, &own.key)),
            client: Arc::new(client),
            server: Arc::new(own.server_config()?),
        })
    }

    /// The files, for the storage client.
    pub(crate) fn files(&self) -> TlsFiles {
        let files = self.pki.storage.client.clone();
        TlsFiles {
            ca: Some(files.authority.into()),
            certificate: Some(files.certificate.into()),
            key: Some(files.key.into()),
        }
    }
}
