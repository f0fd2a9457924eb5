//! Routes an authorized request to a resource or to a non-resource path. Routing follows authorization, so that only
//! authorized users learn which resources exist.

mod aggregation;
mod connect;
mod custom;
mod debug_flags;
mod debug_webhooks;
mod discovery;
mod health;
mod index;
mod issuer;
mod measure;
mod metrics;
mod openapi;
mod ui;
mod version;

pub use version::build_info;

use super::{read, write};
use crate::server::Server;
use http::Method;
use pintle_auth::Authorized;
use pintle_meta::{Reason, Status};
use pintle_resources::{RequestInfo, ResourceEndpoint, ServedResources, Warnings};
use pintle_schema::resource::{Access, Verb, View};
use pintle_transport::{Response, response};
use std::sync::Arc;

/// Responds to an authorized request.
///
/// # Errors
/// Errors of the later stages.
pub(crate) async fn route(
    server: Arc<Server>,
    request: Authorized,
    warnings: Arc<Warnings>,
) -> Result<Response, Status> {
    if debug_flags::has(&request.received.info.path) {
        return debug_flags::respond(&server, request).await;
    }
    // The core group has no path below `/apis`.
    if request.received.info.path.starts_with("/apis//") {
        return Ok(not_found());
    }
    if let Some(extension) = aggregation::extension_of(&server, &request.received.info.path)? {
        return Box::pin(aggregation::proxy(server, extension, request)).await;
    }
    if !request.received.info.is_resource {
        return non_resource(&server, &request).await;
    }
    let served = custom::served(&server, &request.received.info).await?;
    let Some(found) = find(&served, &request) else {
        return Ok(not_found());
    };
    let (endpoint, verb) = found?;
    measure::resource(&server, &request, &endpoint, verb);
    if let Some(warning) = &endpoint.version().deprecated {
        warnings.add(warning.clone());
        request.received.annotations.add("k8s.io/deprecated", || "true");
    }
    if matches!(access(&endpoint), Access::Connect { .. } | Access::Text { .. }) {
        return Box::pin(connect::connect(server, request, endpoint, warnings)).await;
    }
    if let Some(action) = write::Action::of(&endpoint) {
        return write::act(server, request, endpoint, action, warnings).await;
    }
    if let Some(review) = write::Review::of(&endpoint) {
        return write::review(server, request, endpoint, review, warnings).await;
    }
    let is_read = matches!(verb, Verb::Get | Verb::List | Verb::Watch);
    if *endpoint.view() == View::Action || (endpoint.resource.storage.is_none() && !is_read) {
        return Err(not_implemented(&request.received.info));
    }
    match verb {
        Verb::Get | Verb::List | Verb::Watch => read::read(server, request, endpoint, verb).await,
        _ => write::write(server, request, endpoint, verb, warnings).await,
    }
}

/// Returns the endpoint and verb of a resource request. `None` where kube-apiserver has no such API group, or
/// does not recognize the path as one of a resource.
fn find(served: &ServedResources, request: &Authorized) -> Option<Result<(ResourceEndpoint, Verb), Status>> {
    let info = &request.received.info;
    if info.path.starts_with("//") {
        return None;
    }
    let group = served.group(&info.group)?;
    let Some((resource, at)) = served.resource(&info.group, &info.version, &info.resource) else {
        return (!group.is_custom()).then(|| Err(Status::no_such_path()));
    };
    let endpoint = ResourceEndpoint::new(Arc::clone(resource), at);
    if endpoint.resource.is_custom() {
        custom::locate(endpoint, info)
    } else {
        Some(locate(endpoint, request))
    }
}

/// Checks that the path fits the scope of its resource, and that the resource supports the verb.
fn locate(endpoint: ResourceEndpoint, request: &Authorized) -> Result<(ResourceEndpoint, Verb), Status> {
    let (info, method) = (&request.received.info, &request.received.head.method);
    let in_namespace = info.has_namespace_segments();
    let is_subresource_watch = info.verb == "watch" && !info.subresource.is_empty();
    if info.verb == "proxy" || is_subresource_watch || (in_namespace && !endpoint.is_namespaced()) {
        return Err(Status::no_such_path());
    }
    let named = info.parts.len() > 1;
    if named && endpoint.is_namespaced() && !in_namespace {
        return Err(Status::no_such_path());
    }
    let endpoint = match info.subresource.as_str() {
        "" => endpoint,
        name => endpoint.with_subresource(name).ok_or_else(Status::no_such_path)?,
    };
    let has_subpath = matches!(access(&endpoint), Access::Connect { subpath: true });
    if info.parts.len() > 3 && !has_subpath {
        return Err(Status::no_such_path());
    }
    if let Access::Connect { .. } = access(&endpoint) {
        let passes =
            matches!(*method, Method::GET | Method::POST) || (has_subpath && is_proxy_method(method));
        if !passes {
            return Err(Status::method_not_allowed());
        }
        check_segments(info)?;
        return Ok((endpoint, Verb::Get));
    }
    let verbs = endpoint.subresource().map_or(endpoint.version().verbs, |sub| sub.verbs);
    let across_namespaces = endpoint.is_namespaced() && !in_namespace;
    let has_route = match named {
        true => {
            let of_items = [Verb::Get, Verb::Update, Verb::Patch, Verb::Delete];
            endpoint.subresource().is_some() || of_items.into_iter().any(|verb| verbs.has(verb))
        }
        false => !across_namespaces || verbs.has(Verb::List),
    };
    if !has_route {
        return Err(Status::no_such_path());
    }
    let verb = verb_of(method, info).ok_or_else(Status::method_not_allowed)?;
    let only_in_namespace = !matches!(verb, Verb::List | Verb::Watch);
    if !verbs.has(verb) || (across_namespaces && only_in_namespace) {
        return Err(Status::method_not_allowed());
    }
    // With an empty namespace, lists cover all namespaces, and validation rejects a create.
    if !matches!(verb, Verb::List | Verb::Watch) && (named || verb != Verb::Create) {
        check_segments(info)?;
    }
    Ok((endpoint, verb))
}

/// Rejects an empty name or namespace in the path, which clients send by mistake.
fn check_segments(info: &RequestInfo) -> Result<(), Status> {
    if info.parts.get(1).is_some_and(|name| name.is_empty()) {
        return Err(missing_name());
    }
    if info.namespace.is_empty() && info.has_namespace_segments() {
        return Err(Status::bad_request("Namespace parameter required."));
    }
    Ok(())
}

/// Upstream: handlers.errEmptyName
fn missing_name() -> Status {
    Status::bad_request("name must be provided")
}

/// Returns how clients access an endpoint: as documents, text or a connection.
fn access(endpoint: &ResourceEndpoint) -> &Access {
    endpoint.subresource().map_or(&Access::Documents, |sub| &sub.access)
}

/// Returns whether only the backend of a proxy request defines the meaning of a method.
fn is_proxy_method(method: &Method) -> bool {
    matches!(*method, Method::PUT | Method::PATCH | Method::DELETE | Method::HEAD | Method::OPTIONS)
}

/// Returns the verb of a request, if it fits the path: get, update, patch and delete need an object name, list and
/// deletecollection a collection, and create a collection or a subresource.
fn verb_of(method: &Method, info: &RequestInfo) -> Option<Verb> {
    let named = info.parts.len() > 1;
    let verb = match Verb::parse(&info.verb)? {
        // The name in the path is empty.
        Verb::List if named => Verb::Get,
        verb => verb,
    };
    let fits = match verb {
        Verb::Get | Verb::Update | Verb::Patch | Verb::Delete => named,
        Verb::Create => !named || !info.subresource.is_empty(),
        Verb::List | Verb::DeleteCollection => !named,
        Verb::Watch => method == Method::GET,
    };
    // kube-apiserver has no HEAD routes for resources.
    (fits && method != Method::HEAD).then_some(verb)
}

/// Responds to a non-resource path.
async fn non_resource(server: &Arc<Server>, request: &Authorized) -> Result<Response, Status> {
    let path = request.received.info.path.as_str();
    let head = &request.received.head;
    match path {
        "/" | "/index.html" => Ok(index::respond(server, head)),
        "/version" | "/version/" => version::respond(server, head),
        _ if path.starts_with("/version/") => Err(Status::no_such_path()),
        _ if path.starts_with("/metrics") => Ok(metrics::respond(server, request).await),
        _ if path.starts_with("/healthz") || path.starts_with("/livez") || path.starts_with("/readyz") => {
            measure::health_path(server, request);
            Ok(health::respond(server, request))
        }
        _ if issuer::has(server, path) => issuer::respond(server, head, path),
        _ if path.starts_with(pintle_resources::UI_PATH) => ui::respond(server, head, path).await,
        debug_webhooks::PATH => Ok(debug_webhooks::respond(server)),
        "/openapi/v2" => openapi::v2(server, head).await,
        "/openapi/v3" => {
            measure::path(server, request, "openapi/v3");
            openapi::v3(server, head, path, &request.received.query).await
        }
        _ if path.starts_with("/openapi/v3/") => {
            measure::path(server, request, "openapi/v3/");
            openapi::v3(server, head, path, &request.received.query).await
        }
        _ => discovery::respond(server, head, path),
    }
}

/// 501 for a resource that discovery lists but no handler implements, so that clients do not take the response for
/// success.
fn not_implemented(info: &RequestInfo) -> Status {
    let slash = if info.subresource.is_empty() { "" } else { "/" };
    let text = format!("{}{slash}{} is not implemented by this server yet", info.resource, info.subresource);
    Status::failure(501, Reason::Unknown, text)
}

/// 404 for an unknown path.
fn not_found() -> Response {
    response::text(404, "404 page not found\n")
}
