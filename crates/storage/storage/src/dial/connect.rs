//! Connects to a member: socket, TLS and HTTP/2. A simulated network connects without sockets, through a [`Connector`].

use super::counted::Counted;
use super::endpoint::{Endpoint, EndpointTarget};
use super::error::{ConfigError, DialError};
use super::transport::Transport;
use futures_util::future::BoxFuture;
use hyper::client::conn::http2::Builder;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use pintle_http2::ClientLimits;
use pintle_tls::{Certificate, ClientFiles, ClientTls, ServerTls};
use std::fmt::Debug;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpStream, UnixStream};

/// A connection with active calls is pinged after this time without traffic, and closed if no reply arrives. etcd
/// closes connections that ping more often than every 5 s, or without calls.
const KEEP_ALIVE: Duration = Duration::from_secs(10);
const KEEP_ALIVE_TIMEOUT: Duration = Duration::from_secs(5);

/// Drives a connection until it ends. It must be polled for any I/O to happen.
pub type Driver = Pin<Box<dyn Future<Output = hyper::Result<()>> + Send>>;

/// Connects to a member. Uses TLS for `https://` and `unixs://` endpoints.
///
/// # Errors
/// [`DialError`].
pub async fn dial(
    endpoint: &Endpoint,
    tls: Option<&Arc<MemberTls>>,
) -> Result<(Transport, Driver), DialError> {
    match &endpoint.target {
        EndpointTarget::Unix { path, server_name } => {
            let socket = UnixStream::connect(path).await?;
            let Some(server_name) = server_name else { return http2_handshake(socket).await };

            let tls = tls.ok_or(DialError::NoTls)?;
            http2_handshake(tls.connect(server_name, socket).await?).await
        }
        EndpointTarget::Tcp { host, port, tls: is_tls } => {
            // As in etcd, the URL decides about TLS. Certificates may be configured before the URLs change to https.
            let tls = if *is_tls { Some(tls.ok_or(DialError::NoTls)?) } else { None };

            let socket = connect_tcp(host, *port).await?;
            let Some(tls) = tls else { return http2_handshake(socket).await };
            http2_handshake(tls.connect(host, socket).await?).await
        }
    }
}

/// Begins with any address of the host, because the first one may accept each attempt, and then hang.
async fn connect_tcp(host: &str, port: u16) -> io::Result<TcpStream> {
    let mut addresses = pintle_socket::lookup_host(host, port).await?;
    let first = rand::random_range(0..addresses.len());
    addresses.rotate_left(first);
    pintle_socket::connect(addresses).await
}

pub(crate) async fn http2_handshake(
    socket: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
) -> Result<(Transport, Driver), DialError> {
    let limits = ClientLimits::STORAGE;
    let reads = Arc::default();
    let (requests, connection) = Builder::new(TokioExecutor::new())
        .timer(TokioTimer::new())
        .initial_stream_window_size(limits.stream_window)
        .initial_connection_window_size(limits.connection_window)
        .max_frame_size(limits.frame_bytes_max)
        .max_header_list_size(limits.header_bytes_max)
        .max_concurrent_reset_streams(limits.cancelled_streams_max)
        .max_local_error_reset_streams(limits.late_frames_max)
        .keep_alive_interval(KEEP_ALIVE)
        .keep_alive_timeout(KEEP_ALIVE_TIMEOUT)
        .keep_alive_while_idle(false)
        .handshake(TokioIo::new(Counted { socket, reads: Arc::clone(&reads) }))
        .await?;
    Ok((Transport::new(requests, reads), Box::pin(connection)))
}

/// TLS configuration for connections to members. Changed files apply to new connections.
#[derive(Debug)]
pub struct MemberTls {
    client: ClientTls,
    /// Listener whose revocation lists also apply to the certificates of the members.
    listener: Option<ServerTls>,
}

impl MemberTls {
    /// Loads the files, which must be valid. Without a CA bundle it trusts the operating system's.
    ///
    /// # Errors
    /// [`ConfigError::Tls`].
    pub fn load(files: ClientFiles) -> Result<MemberTls, ConfigError> {
        Ok(MemberTls { client: ClientTls::load_for_storage(files)?, listener: None })
    }

    /// Rejects the members whose certificates are on the revocation lists of `listener`. Open connections to them are
    /// closed when the listener reloads its lists.
    #[must_use]
    pub fn with_revocations(self, listener: Option<ServerTls>) -> MemberTls {
        MemberTls { listener, ..self }
    }

    /// The common name in the certificate of an `https://` endpoint. `None` unless it presents a trusted one.
    pub async fn common_name(&self, endpoint: &Endpoint) -> Option<String> {
        let EndpointTarget::Tcp { host, port, tls: true } = &endpoint.target else { return None };
        let socket = connect_tcp(host, *port).await.ok()?;
        let stream = self.client.connect(host, socket).await.ok()?;
        let leaf = stream.get_ref().1.peer_certificates()?.first()?.clone();
        Some(Certificate::parse(leaf).ok()?.subject().common_name.clone())
    }

    pub(super) async fn connect(
        &self,
        host: &str,
        socket: impl Socket + 'static,
    ) -> io::Result<Box<dyn Socket>> {
        let stream = self.client.connect(host, socket).await?;
        let Some(listener) = &self.listener else { return Ok(Box::new(stream)) };

        let tracked = listener.track(stream.get_ref().1.peer_certificates().unwrap_or_default());
        let mut stream = tracked.guard(stream);
        // Fails if the certificate is revoked already. The error of HTTP/2 would not name the cause.
        stream.flush().await?;
        Ok(Box::new(stream))
    }
}

/// Byte stream to a member.
pub trait Socket: AsyncRead + AsyncWrite + Unpin + Send {}

impl<T: AsyncRead + AsyncWrite + Unpin + Send> Socket for T {}

/// Opens connections in place of the operating system. They carry HTTP/2 without TLS.
pub trait Connector: Debug + Send + Sync {
    /// Connects to a member.
    fn connect<'a>(&'a self, endpoint: &'a Endpoint) -> BoxFuture<'a, io::Result<Box<dyn Socket>>>;
}
