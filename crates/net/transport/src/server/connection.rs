//! One connection after its TLS handshake: HTTP/1.1 or HTTP/2, until either side ends it.

use super::connection_drain::ConnectionDrain;
use super::request_body::{Source, discardable};
use super::request_target::{self, HEAD_MAX, HEAD_SLACK, TooLarge};
use super::{Handover, Incoming, Response, ServeOptions, UnsentChanges, http1, http2, response};
use http::{HeaderValue, header};
use http_body::Body;
use pintle_flowcontrol::heartbeats::LastHeartbeat;
use pintle_flowcontrol::memory::{ConnectionMemory, RequestMemory};
use pintle_identity::{ClientCertificate, LastToken};
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

/// Maximum size of request headers while they are parsed, in bytes: those that [`request_target`] accepts, and
/// the header that carries a long target.
pub(super) const HEAD_LIST_MAX: usize = HEAD_MAX + 2 * HEAD_SLACK;
/// Bytes of a body that a client may send before the handler reads any: the initial flow-control window of an
/// HTTP/2 stream, as in kube-apiserver.
pub(super) const STREAM_WINDOW: u32 = 256 * 1024;

/// What a handler knows of the connection on which a request has arrived.
#[derive(Clone, Debug)]
pub struct ClientConnection {
    /// Remote address.
    pub address: SocketAddr,
    /// When the TLS handshake ended.
    pub opened: Instant,
    /// Certificate that the client sent in the handshake. It is verified by authentication, not here.
    pub certificate: Arc<ClientCertificate>,
    /// `None` for HTTP/1.1, where a header would keep the whole read buffer in memory.
    pub last_token: Option<Arc<LastToken>>,
    /// Pays for requests until they have a flow.
    pub cpu: pintle_flowcontrol::cpu::CpuAccount,
    /// Cancelled when watches and other long-running requests of this connection have to end, so that the client
    /// reconnects to another server.
    pub draining: CancellationToken,
    /// Cancelled to send the client to another connection. Requests that are on their way are still served.
    pub goaway: CancellationToken,
    /// Tells watches that the client is sent to a server with less load.
    pub handover: Arc<Handover>,
    /// Cancelled by a request after which an HTTP/2 connection must accept no other.
    pub last_request: CancellationToken,
    /// Changes in watch events that are not written yet.
    pub unsent_changes: Arc<UnsentChanges>,
    /// When the client last renewed the Lease of a node.
    pub last_heartbeat: Arc<LastHeartbeat>,
}

/// Responds to the requests of all connections.
pub trait Handler: Clone + Send + Sync + 'static {
    /// Response to one request. Errors and panics are responses, too.
    fn respond(
        &self,
        request: http::Request<Incoming>,
        client: ClientConnection,
    ) -> impl Future<Output = Response> + Send + 'static;
}

/// Reason why a request gets no handler.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Rejection {
    TooLarge,
    /// There is not even memory to find out who has sent it.
    NoMemory,
}

/// Outcome of a handler.
pub(super) struct Handled {
    pub(super) response: Response,
    /// Whether the body of the request was read or discarded to its end.
    pub(super) is_body_read: bool,
}

/// Serves the requests of one client, over HTTP/2 if `h2`.
pub async fn serve_connection(
    options: &ServeOptions,
    handler: impl Handler,
    stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
    h2: bool,
    address: SocketAddr,
    certificate: Arc<ClientCertificate>,
) {
    let Ok(connection) = options.memory.connect() else {
        tracing::debug!(%address, "connection closed: the memory budget is used up");
        return;
    };
    let memory = connection.memory();

    let drain = ConnectionDrain::new(&options.phases.drain);
    let client = ClientConnection {
        address,
        opened: Instant::now(),
        certificate,
        last_token: if h2 { Some(Arc::default()) } else { None },
        cpu: Default::default(),
        draining: drain.streams(),
        goaway: drain.goaway(),
        handover: Default::default(),
        last_request: Default::default(),
        unsent_changes: Arc::default(),
        last_heartbeat: Arc::default(),
    };

    if h2 {
        if let Err(error) = http2::serve(options, handler, stream, client, memory, drain).await {
            tracing::debug!(%address, %error, "connection ended");
        }
        return;
    }

    // Boxed, so that HTTP/2 connections don't have its memory.
    if let Err(error) = Box::pin(http1::serve(options, handler, stream, client, memory, drain)).await {
        tracing::debug!(%address, %error, "connection ended");
    }
}

/// Checks the size of a new request, and charges it to its connection.
pub(super) fn begin_request(
    connection: &Arc<ConnectionMemory>,
    request: &http::Request<Option<Source>>,
) -> Result<Arc<RequestMemory>, Rejection> {
    let head = request_target::head_memory(request)?;
    let length = request.body().as_ref().map_or(0, |body| body.size_hint().exact().unwrap_or(u64::MAX));
    let window = length.min(STREAM_WINDOW.into()) as usize;
    connection.begin_request(head, window).map_err(|_| Rejection::NoMemory)
}

/// Runs the handler of a request, and discards what it has left of the body.
pub(super) async fn respond(
    handler: &impl Handler,
    request: http::Request<Option<Source>>,
    client: ClientConnection,
    memory: &Arc<RequestMemory>,
) -> Handled {
    let (request, unread) = discardable(request, Arc::clone(memory));
    // The future of the handler is large. In a box, it is not copied with those around it.
    let response = Box::pin(handler.respond(request, client)).await;
    memory.handler_returned();

    let is_body_read = match unread {
        Some(unread) => unread.discard().await,
        None => true,
    };
    Handled { response, is_body_read }
}

impl Rejection {
    pub(super) fn response(self) -> Response {
        match self {
            Rejection::TooLarge => TooLarge.response(),
            Rejection::NoMemory => {
                let mut response = response::text(429, "Too many requests, please try again later.\n");
                response.headers_mut().insert(header::RETRY_AFTER, HeaderValue::from_static("1"));
                response
            }
        }
    }
}

impl From<TooLarge> for Rejection {
    fn from(_: TooLarge) -> Rejection {
        Rejection::TooLarge
    }
}
