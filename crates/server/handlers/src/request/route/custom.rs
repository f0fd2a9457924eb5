//! Routes to custom resources. They are not those of built-in resources, because kube-apiserver has no router
//! for them.
//!
//! Upstream: apiserver.crdHandler

use crate::server::Server;
use arc_swap::Guard;
use pintle_context::RequestInfo;
use pintle_meta::Status;
use pintle_resources::{ResourceEndpoint, ServedResources};
use pintle_schema::resource::Verb;
use pintle_storage::ClusterIndex;
use pintle_watchcache::{Freshness, Placement};
use std::sync::Arc;

/// Resources that are served now. If the requested one is not among them, but has a CRD, waits until it is:
/// the garbage collector deletes dependents after a wrong 404. A write also waits for a change of its CRD that
/// this server knows of, so that old checks don't decide about it.
///
/// # Errors
/// 503 until the CRDs are loaded, and errors of storage.
pub(super) async fn served(
    server: &Server,
    info: &RequestInfo,
) -> Result<Guard<Arc<ServedResources>>, Status> {
    let served = server.borrow_served();
    let is_write = matches!(info.verb.as_str(), "create" | "update" | "patch");
    let must_wait = match served.resource(&info.group, &info.version, &info.resource) {
        Some((resource, _)) => {
            is_write && resource.is_custom() && server.apis.crds.is_outdated(resource).await
        }
        None => info.prefix == "apis" && !is_built_in(&served, info),
    };
    if !must_wait {
        return Ok(served);
    }

    let has_crd = Box::pin(server.apis.crds.wait_for(&info.group, &info.resource)).await?;
    Ok(if has_crd { server.borrow_served() } else { served })
}

/// Checks that a custom resource with an override is still where this server reads it. Another server may have moved
/// it, and stored objects that would get a wrong 404 here.
///
/// # Errors
/// 503, and errors of storage.
pub(super) async fn check_placement(server: &Server, endpoint: &ResourceEndpoint) -> Result<(), Status> {
    let Some(prefix) = endpoint.storage_prefix() else { return Ok(()) };
    if !endpoint.resource.is_custom() || server.storage.clusters.index_of(prefix) == ClusterIndex::MAIN {
        return Ok(());
    }

    // It only leaves the other cluster when its CRD is deleted, so those requests need not load the main one.
    let placement = server.storage.cache.placement(prefix);
    let freshness = if placement == Placement::Default { Freshness::Latest } else { Freshness::Any };
    Box::pin(server.apis.placements.check(prefix, &placement, freshness)).await
}

/// Whether only built-in resources can have this group and version.
pub(super) fn is_built_in(served: &ServedResources, info: &RequestInfo) -> bool {
    served
        .group(&info.group)
        .and_then(|group| group.version(&info.version))
        .is_some_and(|version| !version.is_custom())
}

/// Endpoint and verb of a request. `None` where kube-apiserver responds with a plain 404.
pub(super) fn locate(
    endpoint: ResourceEndpoint,
    info: &RequestInfo,
) -> Result<Option<(ResourceEndpoint, Verb)>, Status> {
    let may_span_namespaces = matches!(info.verb.as_str(), "list" | "watch");
    let in_namespace = !info.namespace.is_empty();
    let fits_scope =
        if endpoint.is_namespaced() { in_namespace || may_span_namespaces } else { !in_namespace };
    if !fits_scope {
        return Ok(None);
    }

    let resource = endpoint.group_resource();
    let endpoint = match info.subresource.as_str() {
        "" => endpoint,
        name => endpoint.with_subresource(name).ok_or_else(|| Status::not_found(&resource, &info.name))?,
    };

    let verbs = endpoint.subresource().map_or(endpoint.version().verbs, |sub| sub.verbs);
    match Verb::parse(&info.verb).filter(|verb| verbs.has(*verb)) {
        None => Err(Status::verb_not_supported(&resource, &info.verb)),
        Some(Verb::Update | Verb::Patch) if info.name.is_empty() => Err(super::missing_name()),
        Some(verb) => Ok(Some((endpoint, verb))),
    }
}
