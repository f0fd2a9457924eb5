//! Span of a gRPC request. It continues the trace of the client, such as an API server.

use http::HeaderMap;
use pintle_storage::trace::{self, Caller, Sampling};
use tracing::Span;

/// Services whose requests may start a trace. Members send each other requests all the time, which only continue one.
const CLIENT_SERVICES: &str = "/etcdserverpb.";

/// Span of a request; none if it is not sampled. For streams, it ends when the response begins.
///
/// Upstream: otelgrpc.NewServerHandler
pub(crate) fn request_span(path: &str, headers: &HeaderMap) -> Span {
    let sampling =
        if path.starts_with(CLIENT_SERVICES) { Sampling::new(headers) } else { Sampling::continued(headers) };
    let Some(sampling) = sampling else { return Span::none() };

    let (service, method) = trace::grpc_method(path);
    let span = tracing::info_span!(
        target: trace::REQUEST,
        parent: None,
        "grpc server",
        otel.name = format!("{service}/{method}"),
        otel.kind = "server",
        rpc.system = "grpc",
        rpc.service = service,
        rpc.method = method,
    );

    sampling.connect(span, headers, Caller::Trusted)
}
