//! The 429 of flow control, and its metrics.

use crate::request::unrouted;
use crate::server::Server;
use http::request::Parts;
use http::{HeaderValue, header};
use pintle_flowcontrol::Rejection;
use pintle_flowcontrol::priority::Schema;
use pintle_transport::{Response, response};

/// Response to a rejected request. [`complete_rejection`] adds `Retry-After`.
///
/// Upstream: filters.tooManyRequests
pub(in crate::request) fn too_many_requests() -> Response {
    response::text(429, "Too many requests, please try again later.\n")
}

/// Counts a rejection, and tells the client when to come back.
pub(super) fn complete_rejection(
    server: &Server,
    head: &Parts,
    schema: Option<&Schema>,
    rejection: Rejection,
    response: &mut Response,
) {
    let seconds = schema.map_or(1, |schema| schema.reject(rejection));
    response.headers_mut().insert(header::RETRY_AFTER, HeaderValue::from(seconds));

    // A handler that gets no memory responds with a Status, and is counted like any other.
    let content_type = response.headers().get(header::CONTENT_TYPE);
    let is_plain = content_type.is_some_and(|ty| ty.as_bytes().starts_with(b"text/plain"));
    if is_plain {
        let metrics = unrouted::unrouted_endpoint_metrics(server, head);
        metrics.add_responses(429, None, 1);
        metrics.terminated(429);
    }
}
