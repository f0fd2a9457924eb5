//! One connection after its TLS handshake: HTTP/1.1 or HTTP/2, until either side ends it.

use super::charged_body::charged;
use super::connection_drain::ConnectionDrain;
use super::in_flight::InFlightRequests;
use super::request_body::discardable;
use super::request_target::{self, HEAD_MAX, HEAD_SLACK, TargetRewriter, TooLarge};
use super::timeouts::TimeoutStream;
use super::write_coalescer::batched;
use super::{Incoming, Response, ServeOptions, ShutdownPhases, response};
use futures_util::future::BoxFuture;
use http::{HeaderValue, StatusCode, Version, header};
use hyper::body::Body;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo};
use hyper_util::server::conn::auto::Builder;
use pintle_config::{ClientCertificate, UnsentChanges};
use pintle_flowcontrol::memory::{ConnectionMemory, NoMemory};
use std::convert::Infallible;
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_util::sync::CancellationToken;

/// Maximum size of request headers in hyper, in bytes: those that [`request_target`] passes, and a header that it may
/// add.
const HYPER_HEAD_MAX: usize = HEAD_MAX + 2 * HEAD_SLACK;
/// Maximum number of headers of an HTTP/1.1 request. hyper allocates memory for all of them in each request.
const HEADERS_MAX: usize = 1024;
/// Maximum unsent data of one HTTP/2 stream, in bytes. Thousands of watches share a connection.
const SEND_BUFFER_MAX: usize = 64 * 1024;
/// Initial flow-control window of an HTTP/2 stream, in bytes; as in kube-apiserver.
const STREAM_WINDOW: u32 = 256 * 1024;
/// Number of full stream windows that fit in the connection window. This bounds the unread data of a connection: 25
/// MiB, as in kube-apiserver.
const UNREAD_WINDOWS_MAX: u32 = 100;

/// What a handler knows of the connection on which a request has arrived.
#[derive(Clone, Debug)]
pub struct ClientConnection {
    /// Remote address.
    pub address: SocketAddr,
    /// Certificate that the client sent in the handshake. It is verified by authentication, not here.
    pub certificate: Arc<ClientCertificate>,
    /// Pays for requests until they have a flow.
    pub cpu: pintle_flowcontrol::cpu::CpuAccount,
    /// Cancelled when watches and other long-running requests of this connection have to end, so that the client
    /// reconnects to another server.
    pub draining: CancellationToken,
    /// Cancelled by a request that must be the last one on this connection.
    pub goaway: CancellationToken,
    /// Changes in watch events that are not written yet.
    pub unsent_changes: Arc<UnsentChanges>,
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
    let memory = Arc::clone(connection.memory());

    let draining = ConnectionDrain::new(&options.phases.drain);
    let client = ClientConnection {
        address,
        certificate,
        cpu: Default::default(),
        draining: draining.streams(),
        goaway: draining.goaway(),
        unsent_changes: Arc::default(),
    };

    let requests = InFlightRequests::new();
    let stream = TimeoutStream::new(stream, h2, requests.clone());
    let (stream, batch) = batched(stream, Arc::clone(&client.unsent_changes));
    let reader = TargetRewriter::new(stream.reader(), h2, requests.clone(), Arc::clone(&memory));
    let stream = tokio::io::join(reader, stream);

    let ServeOptions { connections: settings, sources, phases, .. } = options.clone();
    let drain = draining.clone();
    let open = requests.clone();
    let service = service_fn(move |request: http::Request<hyper::body::Incoming>| {
        drain.begin();
        // As in kube-apiserver, GOAWAY at random applies only to HTTP/2: HTTP/1.1 clients open new connections often
        // enough.
        if h2 {
            drain.goaway_by_chance(sources, settings.goaway_chance);
        }
        serve_request(handler.clone(), request, client.clone(), open.clone(), &memory, &phases)
    });

    let builder = if h2 { http2(settings.streams_max) } else { http1() };
    let served = builder.serve_connection_with_upgrades(TokioIo::new(stream), service).into_owned();

    // `TimeoutStream` closes idle HTTP/1.1 connections.
    let requests = if h2 { Some(&requests) } else { None };
    let ended = tokio::select! {
        biased;
        () = connection.memory().closing() => Err(NoMemory.into()),
        ended = draining.serve(served, batch, sources, &settings, requests) => ended,
    };
    if let Err(error) = ended {
        tracing::debug!(%address, %error, "connection ended");
    }
}

/// Handles one request. The future is boxed: a watch lives much longer than the work for its response, and must not
/// keep the memory of that work.
fn serve_request<H: Handler>(
    handler: H,
    mut request: http::Request<hyper::body::Incoming>,
    client: ClientConnection,
    requests: InFlightRequests,
    connection: &Arc<ConnectionMemory>,
    phases: &ShutdownPhases,
) -> BoxFuture<'static, Result<Response, Infallible>> {
    let has_body = !request.body().is_end_stream();
    let open = requests.begin(has_body, Some(phases.requests.token()));
    if let Some(length @ 1..) = request.body().size_hint().exact() {
        requests.set_body_length(length);
    }

    // Here and not in the future, so that a rejected request is dropped before the next one is read.
    let version = request.version();
    let head_memory = request_target::head_memory(&request);
    let Ok(memory) = connection.begin_request(head_memory, initial_window(request.body())) else {
        let response = open.track_response(out_of_memory(version));
        return Box::pin(std::future::ready(Ok(response)));
    };

    let announced = phases.announced.clone();
    Box::pin(async move {
        let response = match request_target::restore(&mut request) {
            Ok(()) => {
                let (request, unread) = discardable(request, requests, Arc::clone(&memory));
                let mut response = handler.respond(request, client).await;
                memory.handler_returned();

                // Over HTTP/2, only the stream ends.
                let is_http1 =
                    response.status() != StatusCode::SWITCHING_PROTOCOLS && version < Version::HTTP_2;
                let is_body_read = unread.discard().await;
                let is_last = !is_body_read || announced.is_cancelled();
                if is_last && is_http1 {
                    response.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
                }
                response
            }
            Err(TooLarge) => response::text(
                431,
                format!("the URL and the headers must be no larger than {HEAD_MAX} bytes\n"),
            ),
        };

        Ok(open.track_response(response.map(|body| charged(body, memory))))
    })
}

/// Bytes of a body that the client may send before the handler reads any.
fn initial_window(body: &hyper::body::Incoming) -> usize {
    if body.is_end_stream() {
        return 0;
    }

    let length = body.size_hint().exact().unwrap_or(u64::MAX);
    length.min(STREAM_WINDOW.into()) as usize
}

/// Response if there is not even memory to find out who has sent a request.
fn out_of_memory(version: Version) -> Response {
    let mut response = response::text(429, "Too many requests, please try again later.\n");
    response.headers_mut().insert(header::RETRY_AFTER, HeaderValue::from_static("1"));
    if version < Version::HTTP_2 {
        response.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
    }
    response
}

fn http1() -> Builder<TokioExecutor> {
    let mut builder = Builder::new(TokioExecutor::new()).http1_only();
    // The header read timeout of hyper is not set; see `TimeoutStream`.
    builder.http1().max_buf_size(HYPER_HEAD_MAX).max_headers(HEADERS_MAX);
    builder
}

/// HTTP/2 without keepalive pings: a suspended client (Ctrl-Z) does not respond to them, and TCP keepalive
/// detects dead ones.
fn http2(streams_max: u32) -> Builder<TokioExecutor> {
    let mut builder = Builder::new(TokioExecutor::new()).http2_only();
    builder
        .http2()
        .max_concurrent_streams(streams_max)
        // Requests that are cancelled during a pause of this process all arrive at once. By default, the 21st
        // closes the connection with its watches and writes.
        .max_pending_accept_reset_streams(streams_max as usize)
        .max_header_list_size(HYPER_HEAD_MAX as u32)
        .max_send_buf_size(SEND_BUFFER_MAX)
        .initial_stream_window_size(STREAM_WINDOW)
        .initial_connection_window_size(UNREAD_WINDOWS_MAX * STREAM_WINDOW);
    builder
}
