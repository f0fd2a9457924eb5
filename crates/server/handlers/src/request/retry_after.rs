//! Rejection of new requests while the server finishes open ones (`--shutdown-send-retry-after`).

use crate::server::Server;
use http::{HeaderValue, Version, header};
use pintle_context::Received;
use pintle_transport::{Response, response};

/// Paths that are served until the end.
const EXEMPT: [&str; 4] = ["/readyz", "/livez", "/healthz", "/metrics"];

/// Response with which a request is rejected; `None` if the server still accepts it. Clients send it again,
/// to another server if there is a load balancer.
///
/// Upstream: filters.WithRetryAfter
pub(super) fn rejection(server: &Server, received: &Received) -> Option<Response> {
    let is_closed = server.config.shutdown_send_retry_after && server.lifecycle.stopping.begun.is_cancelled();
    if !is_closed || EXEMPT.iter().any(|exempt| received.info.path.starts_with(exempt)) {
        return None;
    }

    received.client.goaway.cancel();

    let mut response = response::text(429, "The apiserver is shutting down, please try again later.\n");
    let headers = response.headers_mut();
    headers.insert(header::RETRY_AFTER, HeaderValue::from_static("5"));
    if received.head.version < Version::HTTP_2 {
        headers.insert(header::CONNECTION, HeaderValue::from_static("close"));
    }
    Some(response)
}
