//! Spans of outgoing requests. Each adds its trace context to the headers, so that the spans of the server
//! that is called become its children. Outside of a sampled request there is no span, and no header.

use crate::trace::{self, STAGE};
use http::{HeaderMap, Request};
use tracing::{Span, info_span};

/// Span of an HTTP request. It lacks path and query, which may hold secrets if the request is proxied.
///
/// Upstream: tracing.WrapperFor
pub fn http_span<B>(request: &mut Request<B>) -> Span {
    let span = info_span!(
        target: STAGE,
        "http client",
        otel.name = format!("HTTP {}", trace::shorten(request.method().as_str())),
        otel.kind = "client",
        server.address = request.uri().host(),
        server.port = request.uri().port_u16(),
    );
    trace::inject(&span, request.headers_mut());
    span
}

/// Span of a gRPC call of `path`, which is `/package.Service/Method`.
pub fn grpc_span(path: &str, headers: &mut HeaderMap) -> Span {
    let (service, method) = trace::grpc_method(path);
    let span = info_span!(
        target: STAGE,
        "grpc client",
        otel.name = format!("{service}/{method}"),
        otel.kind = "client",
        rpc.system = "grpc",
        rpc.service = service,
        rpc.method = method,
    );
    trace::inject(&span, headers);
    span
}
