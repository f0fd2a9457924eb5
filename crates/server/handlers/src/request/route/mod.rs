//! Routes an authorized request to a resource or to a non-resource path. Routing follows authorization, so
//! that only authorized users learn which resources exist.

mod aggregation;
mod connect;
mod custom;
mod debug_copy;
mod debug_encryption;
mod debug_faults;
mod debug_flags;
mod debug_flow_control;
mod debug_pprof;
mod debug_trace;
mod debug_webhooks;
mod discovery;
mod front_proxy;
mod health;
mod hidden_names;
mod history;
mod issuer;
mod known_apis;
mod measure;
mod metrics;
mod non_resource;
mod openapi;
mod peers;
mod status_pages;
mod top;
mod ui;
mod unknown_data;
mod version;

pub use version::build_info;

use super::respond::asks_for_plain_object;
use super::{faults, read, write};
use crate::server::Server;
use futures_util::FutureExt;
use http::Method;
use pintle_auth::Authorized;
use pintle_context::{Received, RequestInfo, Warnings};
use pintle_meta::{Reason, Status};
use pintle_resources::{ResourceEndpoint, ServedResources};
use pintle_schema::resource::{Access, Verb, View};
use pintle_transport::{Response, response};
use std::sync::Arc;

/// Verbs of the path of one object.
const OBJECT_VERBS: [Verb; 4] = [Verb::Get, Verb::Update, Verb::Patch, Verb::Delete];

/// Length up to which the path and query of a list or watch are too short for expensive selectors, in bytes.
const SHORT_TARGET: usize = 512;

/// Whether a request is a health check, or reads built-in objects as they are stored, like a kubelet. Such a request starts on
/// a worker, and leaves it only if it needs a permit after all. All other requests run on request threads.
pub(super) fn is_plain_read(server: &Server, received: &Received) -> bool {
    let info = &received.info;
    if !info.is_resource {
        return info.verb == "get" && health::PATHS.iter().any(|path| info.path.starts_with(path));
    }

    // A label selector can make the watch cache build an index.
    let query = &received.query;
    let has_simple_selectors =
        || received.target().len() <= SHORT_TARGET && query.first("labelSelector").is_none();
    // Other lists may have to undo changes to reach their revision, or to count the objects after their page.
    let lists_whole_cache =
        || query.first("resourceVersion") == Some("0") && query.first("continue").is_none();

    let has_small_steps = match info.verb.as_str() {
        "get" => true,
        "list" => has_simple_selectors() && lists_whole_cache(),
        "watch" => has_simple_selectors(),
        _ => false,
    };
    has_small_steps
        && info.subresource.is_empty()
        && asks_for_plain_object(&received.head)
        && custom::is_built_in(&server.borrow_served(), info)
}

/// Responds to an authorized request.
///
/// # Errors
/// Errors of the later stages.
pub(crate) async fn route(
    server: Arc<Server>,
    request: Authorized,
    warnings: Arc<Warnings>,
) -> Result<Response, Status> {
    let info = &request.received.info;
    // The core group has no path below `/apis`.
    if info.path.starts_with("/apis//") {
        return Ok(not_found());
    }
    unknown_data::check(&server, info).await?;
    if let Some(extension) = aggregation::extension_of(&server, &info.path)? {
        return Box::pin(aggregation::proxy(server, extension, request)).await;
    }
    if !info.is_resource {
        return Ok(Box::pin(non_resource::respond(server, request)).await);
    }

    let served = custom::served(&server, info).await?;
    let found = find(&served, &request, &warnings);
    drop(served);

    let (endpoint, verb) = match found {
        Ok(Some(found)) => found,
        Err(status) if status.code != 404 => return Err(status),
        missing => match peers::of_resource(&server, &request)? {
            Some(peer) => return Box::pin(peers::proxy(server, peer, request)).await,
            None => return missing.map(|_| not_found()),
        },
    };
    measure::resource(&server, &request, &endpoint, verb);
    report_deprecation(&endpoint, &request, &warnings);
    custom::check_placement(&server, &endpoint).await?;

    if let Some(rules) = &server.config.faults {
        let handle =
            |request| dispatch(Arc::clone(&server), request, endpoint.clone(), verb, warnings).boxed();
        return Box::pin(faults::inject(rules, &server, &endpoint, request, handle)).await;
    }
    dispatch(server, request, endpoint, verb, warnings).await
}

/// Warns the client of a deprecated version, and annotates the audit events.
fn report_deprecation(endpoint: &ResourceEndpoint, request: &Authorized, warnings: &Warnings) {
    let Some(warning) = &endpoint.version().deprecated else { return };
    warnings.add(warning.clone());

    let annotations = &request.received.annotations;
    annotations.add("k8s.io/deprecated", || "true");
    if let Some(release) = endpoint.version().lifecycle.removed {
        annotations.add("k8s.io/removed-release", || release.to_string());
    }
}

/// Calls the handler of an endpoint and verb.
async fn dispatch(
    server: Arc<Server>,
    request: Authorized,
    endpoint: ResourceEndpoint,
    verb: Verb,
    warnings: Arc<Warnings>,
) -> Result<Response, Status> {
    if matches!(access(&endpoint), Access::Connect { .. } | Access::Text { .. }) {
        return Box::pin(connect::connect(server, request, endpoint, warnings)).await;
    }
    if let Some(action) = write::Action::of(&endpoint) {
        return Box::pin(write::act(server, request, endpoint, action, warnings)).await;
    }
    if let Some(review) = write::Review::of(&endpoint) {
        return Box::pin(write::review(server, request, endpoint, review, warnings)).await;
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
fn find(
    served: &ServedResources,
    request: &Authorized,
    warnings: &Warnings,
) -> Result<Option<(ResourceEndpoint, Verb)>, Status> {
    let info = &request.received.info;
    if info.path.starts_with("//") {
        return Ok(None);
    }

    let Some(group) = served.group(&info.group) else { return Ok(None) };
    let Some((resource, at)) = served.resource(&info.group, &info.version, &info.resource) else {
        return if group.is_custom() { Ok(None) } else { Err(Status::no_such_path()) };
    };

    let endpoint = ResourceEndpoint::new(Arc::clone(resource), at);
    if endpoint.resource.is_custom() {
        // kube-apiserver warns of a deprecated version before it checks the subresource and the verb.
        let deprecated = endpoint.version().deprecated.clone();
        let located = custom::locate(endpoint, info);
        if located.is_err()
            && let Some(warning) = deprecated
        {
            warnings.add(warning);
        }
        return located;
    }

    let endpoint = endpoint_of_path(endpoint, info).ok_or_else(Status::no_such_path)?;
    let verb = supported_verb(&endpoint, &request.received.head.method, info)?;
    Ok(Some((endpoint, verb)))
}

/// Returns the built-in resource or its subresource, if the path has a route for any method.
fn endpoint_of_path(resource: ResourceEndpoint, info: &RequestInfo) -> Option<ResourceEndpoint> {
    let named = info.parts.len() > 1;
    let in_namespace = info.has_namespace_segments();
    let fits_scope = if resource.is_namespaced() { in_namespace || !named } else { !in_namespace };
    let is_subresource_watch = info.verb == "watch" && !info.subresource.is_empty();
    if info.verb == "proxy" || is_subresource_watch || !fits_scope {
        return None;
    }

    if !info.subresource.is_empty() {
        let endpoint = resource.with_subresource(&info.subresource)?;
        let has_subpath = matches!(access(&endpoint), Access::Connect { subpath: true });
        return if info.parts.len() <= 3 || has_subpath { Some(endpoint) } else { None };
    }

    let verbs = resource.version().verbs;
    let has_route = if named {
        info.parts.len() <= 3 && OBJECT_VERBS.into_iter().any(|verb| verbs.has(verb))
    } else {
        in_namespace || !resource.is_namespaced() || verbs.has(Verb::List)
    };
    if has_route { Some(resource) } else { None }
}

/// Returns the verb of a request to a built-in endpoint: 405 if it has no such verb, 400 if a name is empty.
fn supported_verb(endpoint: &ResourceEndpoint, method: &Method, info: &RequestInfo) -> Result<Verb, Status> {
    if let Access::Connect { subpath } = access(endpoint) {
        let is_supported =
            matches!(*method, Method::GET | Method::POST) || (*subpath && is_proxy_method(method));
        if !is_supported {
            return Err(Status::method_not_allowed());
        }
        check_segments(info)?;
        return Ok(Verb::Get);
    }

    let verbs = endpoint.subresource().map_or(endpoint.version().verbs, |sub| sub.verbs);
    let verb =
        verb_of(method, info).filter(|verb| verbs.has(*verb)).ok_or_else(Status::method_not_allowed)?;

    // Without a namespace, or with an empty one, they cover all namespaces.
    if matches!(verb, Verb::List | Verb::Watch) {
        return Ok(verb);
    }
    if endpoint.is_namespaced() && !info.has_namespace_segments() {
        return Err(Status::method_not_allowed());
    }
    // Validation rejects a create with an empty namespace.
    if info.parts.len() > 1 || verb != Verb::Create {
        check_segments(info)?;
    }
    Ok(verb)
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

/// Returns the verb of a request, if it fits the path: get, update, patch and delete need an object name,
/// list and deletecollection a collection, and create a collection or a subresource.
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
    if fits && method != Method::HEAD { Some(verb) } else { None }
}

fn only_get(head: &http::request::Parts) -> Result<(), Status> {
    if head.method == Method::GET { Ok(()) } else { Err(Status::method_not_allowed()) }
}

/// 501 for a resource that discovery lists but no handler implements, so that clients do not take the
/// response for success.
fn not_implemented(info: &RequestInfo) -> Status {
    let slash = if info.subresource.is_empty() { "" } else { "/" };
    let text = format!("{}{slash}{} is not implemented by this server yet", info.resource, info.subresource);
    Status::failure(501, Reason::Unknown, text)
}

/// 404 for an unknown path.
fn not_found() -> Response {
    response::text(404, "404 page not found\n")
}
