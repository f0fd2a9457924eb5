//! Tells the metrics which endpoint serves a request.
//!
//! Upstream: metrics.cleanVerb, endpoints.APIInstaller.registerResourceHandlers

use crate::server::Server;
use http::header;
use pintle_auth::Authorized;
use pintle_context::{DryRun, EndpointLabels, Scope, VerbLabel};
use pintle_resources::ResourceEndpoint;
use pintle_schema::resource::{Access, Verb};

/// Content type of server-side apply.
const APPLY: &[u8] = b"application/apply-patch+yaml";

/// Sets the endpoint of a request to a resource.
pub(super) fn resource(server: &Server, request: &Authorized, endpoint: &ResourceEndpoint, verb: Verb) {
    let received = &request.received;
    let verb_label = if matches!(super::access(endpoint), Access::Documents) {
        let content_type = received.head.headers.get(header::CONTENT_TYPE);
        label(verb, content_type.is_some_and(|sent| sent.as_bytes() == APPLY))
    } else {
        VerbLabel::Connect
    };

    let is_named = received.info.parts.len() > 1;
    let scope = if is_named || verb == Verb::Create {
        Scope::Object
    } else if received.info.namespace.is_empty() {
        Scope::Cluster
    } else {
        Scope::Namespace
    };

    let labels =
        EndpointLabels { verb: verb_label, scope, dry_run: DryRun::of(received.query.all("dryRun")) };
    // Each request is routed once.
    let _is_new = received.measured.endpoint.set(endpoint.metrics(&server.monitoring.requests, labels));
}

/// Sets the endpoint of a request to a path that is no resource.
pub(super) fn path(server: &Server, request: &Authorized, path: &'static str) {
    let verb = VerbLabel::of_method(&request.received.head.method);
    let _is_new = request.received.measured.endpoint.set(server.monitoring.requests.path(path, verb));
}

/// Sets the endpoint of a request to `/statusz` or `/flagz`.
pub(super) fn status_page(server: &Server, request: &Authorized, name: &'static str, version: &'static str) {
    let verb = VerbLabel::of_method(&request.received.head.method);
    let endpoint = server.monitoring.requests.status_page(name, version, verb);
    let _is_new = request.received.measured.endpoint.set(endpoint);
}

fn label(verb: Verb, is_apply: bool) -> VerbLabel {
    match verb {
        Verb::Get => VerbLabel::Get,
        Verb::List => VerbLabel::List,
        Verb::Watch => VerbLabel::Watch,
        Verb::Create => VerbLabel::Post,
        Verb::Update => VerbLabel::Put,
        Verb::Patch if is_apply => VerbLabel::Apply,
        Verb::Patch => VerbLabel::Patch,
        Verb::Delete | Verb::DeleteCollection => VerbLabel::Delete,
    }
}
