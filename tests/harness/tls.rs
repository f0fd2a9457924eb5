//! TLS connections to a server, with the administrator's certificate or without one.

use crate::server::Server;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::{ClientConfig, RootCertStore};
use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

/// A TLS connection to a server.
pub type Tls = TlsStream<TcpStream>;

/// Client identity.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Identity {
    /// Administrator's client certificate.
    Admin,
    /// No client certificate.
    Anonymous,
}

impl Server {
    /// Opens a TLS connection that offers these ALPN protocols; the caller speaks the protocol.
    pub async fn tls(&self, identity: Identity, protocols: &[&str]) -> TlsStream<TcpStream> {
        let files = match identity {
            Identity::Admin => Some((self.pki("admin.crt"), self.pki("admin.key"))),
            Identity::Anonymous => None,
        };
        dial(self.address, &self.pki("ca.crt"), files, protocols).await.unwrap()
    }
}

/// Connects with one trusted certificate, and with a client certificate and key when `identity` has them.
///
/// # Errors
/// When the connection or the TLS handshake fails.
pub(crate) async fn dial(
    address: SocketAddr,
    trusted: &Path,
    identity: Option<(PathBuf, PathBuf)>,
    protocols: &[&str],
) -> io::Result<TlsStream<TcpStream>> {
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_file(trusted).unwrap()).unwrap();
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let builder = ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions();
    let builder = builder.unwrap().with_root_certificates(roots);

    let mut config = match identity {
        None => builder.with_no_client_auth(),
        Some((certificate, key)) => {
            let chain = CertificateDer::pem_file_iter(certificate).unwrap();
            let chain = chain.collect::<Result<Vec<_>, _>>().unwrap();
            builder.with_client_auth_cert(chain, PrivateKeyDer::from_pem_file(key).unwrap()).unwrap()
        }
    };
    config.alpn_protocols = protocols.iter().map(|name| name.as_bytes().to_vec()).collect();

    let tcp = TcpStream::connect(address).await?;
    TlsConnector::from(Arc::new(config)).connect(ServerName::from(address.ip()), tcp).await
}
