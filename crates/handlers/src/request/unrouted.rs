//! What is known of a request that has not reached its route, such as one that is rejected or times out.

use crate::server::Server;
use http::header;
use http::request::Parts;
use pintle_context::{DryRun, EndpointLabels, EndpointMetrics, Query, RequestInfo, Scope, VerbLabel};
use pintle_resources::ResourceEndpoint;
use pintle_transport::LongTarget;
use std::sync::Arc;

/// Parses a request again. Few are rejected or dumped, so none keeps a copy of its `RequestInfo` for that.
pub(super) fn request_info(head: &Parts) -> Option<RequestInfo> {
    let path = head.extensions.get::<LongTarget>().map_or(head.uri.path(), |target| target.parts().0);
    RequestInfo::of(&head.method, path, head.extensions.get::<Query>()?).ok()
}

/// Metrics of the endpoint that would have served a request. Unknown resources count like the paths that are
/// none, so that clients can't create series.
pub(super) fn unrouted_endpoint_metrics(server: &Server, head: &Parts) -> Arc<EndpointMetrics> {
    resource_metrics(server, head)
        .unwrap_or_else(|| server.monitoring.requests.path("", VerbLabel::of_method(&head.method)))
}

fn resource_metrics(server: &Server, head: &Parts) -> Option<Arc<EndpointMetrics>> {
    let info = request_info(head)?;
    let served = server.served();
    let (resource, version) = served.resource(&info.group, &info.version, &info.resource)?;

    let mut endpoint = ResourceEndpoint::new(Arc::clone(resource), version);
    if !info.subresource.is_empty() {
        endpoint = endpoint.with_subresource(&info.subresource)?;
    }
    Some(endpoint.metrics(&server.monitoring.requests, labels(head, &info)))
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
