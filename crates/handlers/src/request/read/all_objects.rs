//! Lists for the server itself.

use crate::server::Server;
use pintle_meta::{Status, Value};
use pintle_resources::{ResourceEndpoint, cache_status, decode_entry};
use pintle_watchcache::{Entry, Freshness, ListRequest};
use std::sync::Arc;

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
    let view = server.storage.cache.resource(&storage.prefix);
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
