//! LIST: reads one page at one revision and encodes it. The server itself lists all objects at once.

use super::list_options::ListOptions;
use super::list_query::ListQuery;
use crate::request::faults::RequestFaults;
use crate::request::respond::{Negotiated, ResponseEncoder};
use crate::server::Server;
use pintle_auth::Authorized;
use pintle_meta::{Status, Value};
use pintle_resources::{ResourceEndpoint, cache_status, decode_entry};
use pintle_transport::Response;
use pintle_watchcache::{Entry, Freshness, ListRequest};
use std::sync::Arc;

pub(super) async fn list(
    server: &Arc<Server>,
    request: &Authorized,
    endpoint: &ResourceEndpoint,
    negotiated: Negotiated,
) -> Result<Response, Status> {
    let query = &request.received.query;
    let options = ListOptions::read(query, endpoint, false, server.config.feature_gates)?;
    let prefix = endpoint.storage_prefix().ok_or_else(Status::method_not_allowed)?;
    let view = server.storage.cache.resource(prefix);

    let namespace = endpoint.namespace_of(&request.received.info);
    let list_query = ListQuery::new(server, &view, endpoint, namespace, &options)?;
    let encoder = ResponseEncoder::new(server, endpoint, negotiated, query)?.for_read(&request.received.head);
    let list_query = list_query.for_read(&encoder);

    let stages = &request.received.stages;
    let read_page = async {
        if let Some(faults) = RequestFaults::of(server, &request.received.head)
            && let Some(stale) = Box::pin(list_query.read_before_last_change()).await?
            && faults.chooses_stale_list()
        {
            return list_query.page(stale).await;
        }
        let objects = list_query.read().await?;
        list_query.page(objects).await
    };
    let page = stages.run_as("read", "cacher.GetList", read_page).await?;
    stages.run("SerializeObject", encoder.list(page)).await
}

/// Objects that are decoded before the task yields.
const BATCH_SIZE: usize = 256;

/// All objects of a resource from the watch cache, for the server itself.
///
/// # Errors
/// Those of a list.
pub async fn all_objects(
    server: &Server,
    endpoint: &ResourceEndpoint,
    freshness: Freshness,
) -> Result<Vec<Value>, Status> {
    let storage = endpoint.resource.storage.as_ref().ok_or_else(Status::method_not_allowed)?;
    let view = server.storage.cache.resource(&storage.prefix).cached();
    let view =
        view.ok_or_else(|| Status::internal("a resource that is not cached can't be listed at once"))?;
    let found = view.list(ListRequest::new(view.range(None), freshness)).await.map_err(cache_status)?;
    let entries: Vec<Arc<Entry>> = found.iter().cloned().collect();

    let mut objects = Vec::with_capacity(entries.len());
    for batch in entries.chunks(BATCH_SIZE) {
        for entry in batch {
            objects.push(decode_entry(&endpoint.resource, endpoint.version(), entry)?);
        }
        // Other requests share this thread.
        tokio::task::yield_now().await;
    }
    Ok(objects)
}
