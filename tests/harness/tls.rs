//! TLS connections to a server, with the administrator's certificate or without one.

use crate::server::Server;
use pintle_launcher::pki::{Credentials, client_config};
use rustls::pki_types::ServerName;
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
    let trusted = std::fs::read_to_string(trusted).unwrap();
    let identity = identity.map(|(certificate, key)| Credentials::read(&certificate, &key).unwrap());
    let mut config = client_config(&trusted, identity.as_ref()).unwrap();
    config.alpn_protocols = protocols.iter().map(|name| name.as_bytes().to_vec()).collect();

    let tcp = TcpStream::connect(address).await?;
    // Otherwise a body, or the request after a cancelled watch, waits 40 ms for an acknowledgement.
    tcp.set_nodelay(true)?;
    TlsConnector::from(Arc::new(config)).connect(ServerName::from(address.ip()), tcp).await
}
