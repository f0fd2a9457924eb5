//! HTTP/1.1 client with a pool of connections, for kubelets, pods, webhooks, extension API servers and OpenID
//! Connect providers.
//!
//! Its [`Dialer`] has the certificates, the connection timeout and the allowed addresses. Redirects, retries
//! and the timeout of a request are left to the caller.

use crate::server::{Body, Dialer, innermost_error};
use http::{Request, Response};
use hyper::body::Incoming;
use hyper_util::client::legacy::Client;
use hyper_util::rt::{TokioExecutor, TokioTimer};
use parking_lot::RwLock;
use std::time::Duration;

/// Maximum time that an idle connection stays in the pool.
const IDLE_TIMEOUT: Duration = Duration::from_secs(90);
/// Maximum number of header fields in a lenient response.
const HEADERS_MAX: usize = 1000;
/// Maximum size of the header of a lenient response, in bytes. Upstream: http.Transport.maxHeaderResponseSize
const HEADER_BYTES_MAX: usize = 10 * 1024 * 1024;

/// Client whose connections all come from one dialer.
#[derive(Debug)]
pub struct HttpClient {
    pub(crate) dialer: Dialer,
    options: HttpOptions,
    pool: RwLock<Client<Dialer, Body>>,
}

/// Settings in which clients differ.
#[derive(Clone, Copy, Debug, Default)]
pub struct HttpOptions {
    /// Maximum number of idle connections to one address.
    pub idle_connections_max: Option<usize>,
    /// Spells header names as Go does, for servers that compare them exactly.
    pub title_case_headers: bool,
    /// Reads response headers that Go reads: large ones, folded lines, and spaces after a name.
    pub lenient_responses: bool,
}

impl HttpClient {
    /// Client without connections.
    pub fn new(dialer: Dialer, options: HttpOptions) -> HttpClient {
        let pool = RwLock::new(pool(&dialer, options));
        HttpClient { dialer, options, pool }
    }

    /// Sends a request to the host in its URL. Returns when the response headers have arrived.
    ///
    /// # Errors
    /// Why there is no response.
    pub async fn send(&self, request: Request<Body>) -> Result<Response<Incoming>, String> {
        let response = self.pool.read().request(request);
        response.await.map_err(|error| innermost_error(&error))
    }

    /// Makes later requests use new connections. Requests in progress continue.
    pub fn close_idle_connections(&self) {
        *self.pool.write() = pool(&self.dialer, self.options);
    }
}

fn pool(dialer: &Dialer, options: HttpOptions) -> Client<Dialer, Body> {
    let mut builder = Client::builder(TokioExecutor::new());
    builder
        .pool_idle_timeout(IDLE_TIMEOUT)
        .pool_timer(TokioTimer::new())
        .pool_max_idle_per_host(options.idle_connections_max.unwrap_or(usize::MAX))
        .http1_title_case_headers(options.title_case_headers);

    if options.lenient_responses {
        builder
            .http1_allow_obsolete_multiline_headers_in_responses(true)
            .http1_allow_spaces_after_header_name_in_responses(true)
            .http1_max_headers(HEADERS_MAX)
            .http1_max_buf_size(HEADER_BYTES_MAX);
    }
    builder.build(dialer.clone())
}
