//! The HTTP client for everything that the server calls: kubelets, pods, webhooks, extension API servers and
//! OpenID Connect providers. It accepts what Go's net/http accepts.
//!
//! ```text
//! fetch (redirects, gzip, size) > send (pool, retries, span) > dialer (proxy, TCP or egress, TLS)
//! ```
//! [`HttpClient::send`] never follows a redirect, so it is the one for proxied requests. The timeout of a
//! request is left to the caller.

mod allowed_host;
mod dialer;
mod egress;
mod error;
mod fetch;
mod pool;
mod proxy;
mod redirect;
mod stream_limit;

pub use allowed_host::AllowedHost;
pub use dialer::{AllowedAddresses, Dialer, Resolver, authority, is_proxyable};
pub use error::{SendError, innermost_error};
pub use fetch::{FetchOptions, Redirects, UnreadableBody};
pub(crate) use proxy::{Proxies, Proxy, ProxyUrlError, UserInfo, basic_authorization, is_local_host};
pub use redirect::clean_path;

use crate::server::Body;
use crate::server::response::whole;
use bytes::Bytes;
use dialer::{Endpoint, Reused};
use error::{cause, io_kind};
use http::header::UPGRADE;
use http::{Extensions, Request, Response};
use http_body::Body as _;
use hyper::body::Incoming;
use hyper_util::client::legacy::{self, Client};
use hyper_util::rt::{TokioExecutor, TokioTimer};
use parking_lot::Mutex;
use pintle_http2::ClientLimits;
use pool::{Pool, Reservation};
use std::sync::Arc;
use std::time::Duration;
use tracing::Instrument;

/// Maximum time that an idle connection stays in the pool.
const IDLE_TIMEOUT: Duration = Duration::from_secs(90);
/// Maximum number of header fields in a response.
const HEADERS_MAX: usize = 1000;
/// Silence after which an HTTP/2 connection is checked. Upstream: net.readIdleTimeoutSeconds
const PING_INTERVAL: Duration = Duration::from_secs(30);
/// Timeout of that check. Upstream: net.pingTimeoutSeconds
const PING_TIMEOUT: Duration = Duration::from_secs(15);
/// Maximum number of times that a request is repeated on another connection. Upstream: http2.Transport.RoundTripOpt
const RETRIES_MAX: usize = 7;

/// Client whose connections all come from one dialer.
#[derive(Debug)]
pub struct HttpClient {
    pub(crate) dialer: Dialer,
    options: HttpOptions,
    /// `None` until a request needs it.
    pool: Mutex<Option<Pool>>,
}

/// Settings in which clients differ.
#[derive(Clone, Copy, Debug, Default)]
pub struct HttpOptions {
    /// Maximum number of idle connections to one address.
    pub idle_connections_max: Option<usize>,
    /// Reads response headers of up to 10 MiB instead of 400 KiB. The buffer of a stream may then grow as much.
    pub large_headers: bool,
}

impl HttpClient {
    /// Connections are opened by the first requests.
    pub fn new(dialer: Dialer, options: HttpOptions) -> HttpClient {
        HttpClient { dialer, options, pool: Mutex::default() }
    }

    /// Sends a request to the host in its URL. Returns when the response headers have arrived.
    ///
    /// # Errors
    /// [`SendError`].
    pub async fn send(&self, request: Request<Body>) -> Result<Response<Incoming>, SendError> {
        // Upstream: proxy.UpgradeAwareHandler.DialForUpgrade, which ignores the proxy variables
        let response = if request.headers().contains_key(UPGRADE) {
            let direct = self.dialer.clone().with_proxies(Arc::default());
            HttpClient::new(direct, self.options).attempt(request, None).await
        } else if request.body().is_end_stream() {
            return self.send_whole(&request.map(|_| Bytes::new())).await;
        } else {
            self.attempt(request, None).await
        };
        response.map_err(SendError::from)
    }

    /// Makes later requests use new connections. Requests in progress continue.
    pub fn close_idle_connections(&self) {
        *self.pool.lock() = None;
    }

    /// Like [`send`](Self::send), for a request that can be repeated.
    async fn send_whole(&self, request: &Request<Bytes>) -> Result<Response<Incoming>, SendError> {
        let mut retries = 0;
        loop {
            let endpoint = self.dialer.endpoint_of_request(request.uri()).await.map_err(SendError::Other)?;
            match self.attempt(request.clone().map(whole), endpoint).await {
                Err(error) if retries < RETRIES_MAX && may_retry(request, &error) => retries += 1,
                response => return response.map_err(SendError::from),
            }
        }
    }

    async fn attempt(
        &self,
        mut request: Request<Body>,
        endpoint: Option<Endpoint>,
    ) -> Result<Response<Incoming>, legacy::Error> {
        let span = pintle_calls::http_span(&mut request);
        self.dialer.authenticate_to_proxy(&mut request);
        let tls_generation = self.dialer.tls.generation().await;
        let (responding, reservation) = self.start(request, endpoint, tls_generation);
        let mut response = responding.instrument(span).await?;

        // The stream is in use until the body is read, and `fetch` keeps the head for that long.
        response.extensions_mut().insert(reservation);
        if let Some(reused) = response.extensions().get::<Reused>() {
            reused.set();
        }
        Ok(response)
    }

    /// A connection that is always busy would keep a replaced certificate for ever, so the pool is replaced
    /// with it.
    ///
    /// Upstream: transport.dynamicClientCert.loadClientCert
    fn start(
        &self,
        request: Request<Body>,
        endpoint: Option<Endpoint>,
        tls_generation: u64,
    ) -> (legacy::ResponseFuture, Reservation) {
        let mut pool = self.pool.lock();
        pool.take_if(|pool| pool.tls_generation < tls_generation);
        let pool = pool.get_or_insert_with(|| Pool::new(tls_generation));

        let (client, reservation) =
            pool.reserve(&self.dialer, endpoint, |dialer| self.builder().build(dialer));
        (client.request(request), reservation)
    }

    fn builder(&self) -> legacy::Builder {
        let limits = ClientLimits::SERVICES;
        let mut builder = Client::builder(TokioExecutor::new());
        builder
            .timer(TokioTimer::new())
            .pool_timer(TokioTimer::new())
            .pool_idle_timeout(IDLE_TIMEOUT)
            .pool_max_idle_per_host(self.options.idle_connections_max.unwrap_or(usize::MAX))
            // As Go spells them, for servers that compare names exactly.
            .http1_title_case_headers(true)
            .http1_allow_obsolete_multiline_headers_in_responses(true)
            .http1_allow_spaces_after_header_name_in_responses(true)
            .http1_max_headers(HEADERS_MAX)
            .http2_initial_stream_window_size(limits.stream_window)
            .http2_initial_connection_window_size(limits.connection_window)
            .http2_max_frame_size(limits.frame_bytes_max)
            .http2_max_header_list_size(limits.header_bytes_max)
            .http2_max_concurrent_reset_streams(limits.cancelled_streams_max)
            .http2_max_local_error_reset_streams(limits.late_frames_max)
            .http2_keep_alive_interval(PING_INTERVAL)
            .http2_keep_alive_timeout(PING_TIMEOUT)
            .http2_keep_alive_while_idle(true);

        if self.options.large_headers {
            builder.http1_max_buf_size(limits.header_bytes_max as usize);
        }
        builder
    }
}

/// Whether the server says that it has not processed a request, or has closed a connection from the pool
/// instead of responding to a request that changes nothing.
///
/// Upstream: http2.canRetryError, http.persistConn.shouldRetryRequest
fn may_retry(request: &Request<Bytes>, error: &legacy::Error) -> bool {
    if let Some(error) = cause::<h2::Error>(error) {
        return error.is_remote()
            && (error.is_go_away() || error.reason() == Some(h2::Reason::REFUSED_STREAM));
    }

    let mut connection = Extensions::new();
    if let Some(connected) = error.connect_info() {
        connected.get_extras(&mut connection);
    }
    let is_invalid_response = cause::<hyper::Error>(error).is_some_and(hyper::Error::is_parse);
    request.method().is_safe()
        && !is_invalid_response
        && connection.get::<Reused>().is_some_and(Reused::is_set)
}

#[cfg(test)]
mod tests;
