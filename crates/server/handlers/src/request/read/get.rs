//! GET of one object, and reads for the server's own use.

use super::list_options::{self, ListOptions};
use super::list_query::ListQuery;
use crate::request::respond::{Negotiated, ResponseEncoder};
use crate::server::Server;
use pintle_auth::Authorized;
use pintle_context::{Query, check_object_name};
use pintle_flowcontrol::cpu::check_slice;
use pintle_meta::{ResourceVersion, Status, Value};
use pintle_resources::{Conversions, Reads, ResourceEndpoint, cache_status, decode_entry};
use pintle_storage::Revision;
use pintle_transport::Response;
use pintle_watchcache::{Entry, Freshness};
use std::sync::Arc;

pub(super) async fn get(
    server: &Arc<Server>,
    request: &Authorized,
    endpoint: &ResourceEndpoint,
    negotiated: Negotiated,
) -> Result<Response, Status> {
    let info = &request.received.info;
    let query = &request.received.query;
    if query.flag("export") {
        let text = "the export parameter, deprecated since v1.14, is no longer supported";
        return Err(Status::bad_request(text));
    }
    check_object_name(&info.name)?;

    let prefix = endpoint.storage_prefix().ok_or_else(Status::method_not_allowed)?;
    let view = server.storage.cache.resource(prefix);
    let version = query.first("resourceVersion").unwrap_or_default();
    // Upstream's watch cache and its etcd storage return different errors for an invalid version.
    let version = if view.is_cached() {
        list_options::resource_version(version)?
    } else {
        list_options::resource_version_in_storage(version)?
    };

    let freshness = match version {
        ResourceVersion::Unset => Freshness::Latest,
        ResourceVersion::Any => Freshness::Any,
        ResourceVersion::At(revision) => Freshness::NotOlderThan(Revision::new(revision)),
    };

    let key = view.key(endpoint.namespace_of(info), &info.name);
    let found = request.received.stages.run_as("read", "cacher.Get", view.get(&key, freshness)).await;
    let found = found.map_err(cache_status)?;
    let Some(mut entry) = found.entry else {
        return Err(Status::not_found(&endpoint.group_resource(), &info.name));
    };
    if freshness == Freshness::Latest {
        entry = Conversions::bypassing_cache(&endpoint.resource, endpoint.version(), entry);
    }

    let encoder = ResponseEncoder::new(server, endpoint, negotiated, query)?.for_read(&request.received.head);
    if let Some(converter) = encoder.converter(Reads::OnlyMetadata) {
        entry = converter.convert(&[entry]).await?.remove(0);
    }
    encoder.entry(entry).await
}

/// Reads the latest state of an object, in the endpoint's version.
///
/// # Errors
/// 400 for an invalid name, and errors of storage.
pub(crate) async fn object(
    server: &Server,
    endpoint: &ResourceEndpoint,
    namespace: Option<&str>,
    name: &str,
) -> Result<Option<Value>, Status> {
    check_object_name(name)?;

    let prefix = endpoint.storage_prefix().ok_or_else(Status::method_not_allowed)?;
    let view = server.storage.cache.resource(prefix);

    let found = view.get(&view.key(namespace, name), Freshness::Latest).await.map_err(cache_status)?;
    found.entry.map(|entry| decode(endpoint, &entry)).transpose()
}

/// Lists the objects of a namespace that `query` selects, in the endpoint's version.
///
/// # Errors
/// Those of a list.
pub(crate) async fn objects(
    server: &Server,
    endpoint: &ResourceEndpoint,
    namespace: &str,
    query: &Query,
) -> Result<Vec<Value>, Status> {
    let prefix = endpoint.storage_prefix().ok_or_else(Status::method_not_allowed)?;
    let view = server.storage.cache.resource(prefix);

    let options = ListOptions::read(query, endpoint, false, server.config.feature_gates)?;
    let mut found = ListQuery::new(server, &view, endpoint, Some(namespace), &options)?.read().await?;

    let mut objects = Vec::new();
    while let Some(entry) = found.next().await.map_err(cache_status)? {
        objects.push(decode(endpoint, &entry)?);
        check_slice();
    }
    Ok(objects)
}

fn decode(endpoint: &ResourceEndpoint, entry: &Entry) -> Result<Value, Status> {
    decode_entry(&endpoint.resource, endpoint.version(), entry)
}
