//! Health check of a member or an API server, with just enough of HTTP/1.1 to read a status line.

use super::pki::{Pki, TlsFiles};
use crate::pki::{Credentials, client_config};
use rustls::pki_types::ServerName;
use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

/// Timeout of one check. etcd accepts connections long before it responds.
const TIMEOUT: Duration = Duration::from_secs(30);
/// Short, because benchmarks measure the duration of a start.
const PLAIN_INTERVAL: Duration = Duration::from_millis(2);
/// Longer, because each handshake takes CPU time from the start.
const TLS_INTERVAL: Duration = Duration::from_millis(100);

/// A request that returns 200 once a server is ready.
#[derive(Clone, Debug)]
pub(super) struct Probe {
    /// IP address and port.
    address: String,
    path: &'static str,
    access: Access,
}

#[derive(Clone, Debug)]
enum Access {
    Plain,
    ClientCertificate(TlsFiles),
    Token { authority: PathBuf, token: String },
}

impl Probe {
    /// A member is healthy if it serves a linearizable read.
    pub(super) fn of_member(url: &str, tls: Option<&TlsFiles>) -> Probe {
        let address = url.split_once("://").map_or(url, |(_scheme, address)| address).to_owned();
        Probe {
            address,
            path: "/health",
            access: tls.cloned().map_or(Access::Plain, Access::ClientCertificate),
        }
    }

    /// It has a token, because anonymous requests are forbidden until the default roles exist.
    pub(super) fn of_apiserver(address: SocketAddr, pki: &Pki) -> Probe {
        let access =
            Access::Token { authority: pki.apiserver.authority.clone(), token: pki.admin_token.clone() };
        Probe { address: address.to_string(), path: "/readyz", access }
    }

    /// Pause between two checks.
    pub(super) fn interval(&self) -> Duration {
        if matches!(self.access, Access::Plain) { PLAIN_INTERVAL } else { TLS_INTERVAL }
    }

    /// Sends the request on a new connection.
    pub(super) async fn send(&self) -> io::Result<()> {
        tokio::time::timeout(TIMEOUT, self.connect_and_get()).await?
    }

    async fn connect_and_get(&self) -> io::Result<()> {
        let address: SocketAddr = self.address.parse().map_err(io::Error::other)?;
        let tcp = TcpStream::connect(address).await?;
        tcp.set_nodelay(true)?;

        let (authority, identity) = match &self.access {
            Access::Plain => return self.get(tcp).await,
            Access::ClientCertificate(files) => {
                (&files.authority, Some(Credentials::read(&files.certificate, &files.key)?))
            }
            Access::Token { authority, .. } => (authority, None),
        };
        let config = client_config(&std::fs::read_to_string(authority)?, identity.as_ref())?;
        self.get(TlsConnector::from(Arc::new(config)).connect(ServerName::from(address.ip()), tcp).await?)
            .await
    }

    async fn get(&self, mut stream: impl AsyncRead + AsyncWrite + Unpin) -> io::Result<()> {
        let Probe { address, path, access } = self;
        let authorization = match access {
            Access::Token { token, .. } => format!("Authorization: Bearer {token}\r\n"),
            Access::Plain | Access::ClientCertificate(_) => String::new(),
        };
        let request =
            format!("GET {path} HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\n{authorization}\r\n");
        stream.write_all(request.as_bytes()).await?;
        stream.flush().await?;

        let mut status = String::new();
        BufReader::new(stream).read_line(&mut status).await?;
        match status.split(' ').nth(1) {
            Some("200") => Ok(()),
            _ => Err(io::Error::other(format!("GET {path}: {:?}", status.trim_end()))),
        }
    }
}
