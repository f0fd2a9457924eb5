//! The 429 of flow control, and its metrics.

use super::request_info;
use crate::server::Server;
use http::request::Parts;
use http::{HeaderValue, header};
use pintle_config::{DryRun, EndpointLabels, EndpointMetrics, Scope, VerbLabel};
use pintle_flowcontrol::Rejection;
use pintle_flowcontrol::priority::Schema;
use pintle_resources::{Query, RequestInfo, ResourceEndpoint};
use pintle_transport::{Response, response};
use std::sync::Arc;

/// Response to a rejected request. [`complete`] adds `Retry-After`.
///
/// Upstream: filters.tooManyRequests
pub(in crate::request) fn too_many_requests() -> Response {
    response::text(429, "Too many requests, please try again later.\n")
}

/// Counts a rejection, and tells the client when to come back.
pub(super) fn complete(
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
        let metrics = endpoint_metrics(server, head);
        metrics.total(429, None).increment(1);
        metrics.terminated(429);
    }
}

/// Metrics of the endpoint that would have served a request. Unknown resources count like the paths that are
/// none, so that clients can't create series.
fn endpoint_metrics(server: &Server, head: &Parts) -> Arc<EndpointMetrics> {
    resource_metrics(server, head)
        .unwrap_or_else(|| server.metrics.requests.path("", VerbLabel::of_method(&head.method)))
}

fn resource_metrics(server: &Server, head: &Parts) -> Option<Arc<EndpointMetrics>> {
    let info = request_info(head)?;
    let served = server.served();
    let (resource, version) = served.resource(&info.group, &info.version, &info.resource)?;

    let mut endpoint = ResourceEndpoint::new(Arc::clone(resource), version);
    if !info.subresource.is_empty() {
        endpoint = endpoint.with_subresource(&info.subresource)?;
    }
    Some(endpoint.metrics(&server.metrics.requests, labels(head, &info)))
}

/// Upstream: metrics.RecordDroppedRequest
fn labels(head: &Parts, info: &RequestInfo) -> EndpointLabels {
    let content_type = head.headers.get(header::CONTENT_TYPE);
    let verb = match info.verb.as_str() {
        "list" => VerbLabel::List,
        "watch" => VerbLabel::Watch,
        "patch" if content_type.is_some_and(|ty| ty == "application/apply-patch+yaml") => VerbLabel::Apply,
        _ => VerbLabel::of_method(&head.method),
    };

    let scope = if info.parts.len() > 1 || info.verb == "create" {
        Scope::Object
    } else if info.namespace.is_empty() {
        Scope::Cluster
    } else {
        Scope::Namespace
    };

    let dry_run = head.extensions.get::<Query>().map_or(DryRun::No, |query| DryRun::of(query.all("dryRun")));
    EndpointLabels { verb, scope, dry_run }
}
