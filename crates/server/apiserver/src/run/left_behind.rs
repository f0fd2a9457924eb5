//! Warning about objects in a storage cluster that does not serve their resource. They were written before
//! `--etcd-servers-overrides` changed, and no client sees them.

use futures_util::future::join_all;
use pintle_catalog::storage_keys::OverriddenResource;
use pintle_handlers::Server;
use pintle_storage::{ClusterIndex, KeyRange, RangeRequest, Result, Storage};
use pintle_watchcache::ResourceView;
use std::sync::Arc;
use std::time::Duration;

const RETRY_DELAY: Duration = Duration::from_secs(5);

/// Searches each cluster once. Waits for those that are down.
pub(super) async fn warn(server: Arc<Server>) {
    join_all(server.storage.clusters.indexes().map(|cluster| search(&server, cluster))).await;
}

async fn search(server: &Server, cluster: ClusterIndex) {
    let storage = &**server.storage.clusters.get(cluster);
    for (resource, prefix) in OverriddenResource::all() {
        if server.storage.clusters.index_of(prefix) == cluster {
            continue;
        }

        let view = server.storage.cache.resource(prefix);
        let objects = loop {
            match count(storage, &view).await {
                Ok(objects) => break objects,
                Err(error) => {
                    tracing::debug!(%cluster, %error, "search for objects left behind failed; retrying")
                }
            }
            tokio::time::sleep(RETRY_DELAY).await;
        };

        if objects > 0 {
            tracing::warn!(
                %resource,
                objects,
                found_in = %cluster,
                served_from = %view.cluster(),
                "objects were left behind in another storage cluster, and are not served; move them with \
                 `pintle ctl move-resources`, or correct --etcd-servers-overrides"
            );
        }
    }
}

/// Number of the resource's objects in `other`, which does not serve it.
async fn count(other: &dyn Storage, view: &ResourceView) -> Result<u64> {
    let found = other.range(RangeRequest::new(view.range(None)).keys_only().limit(1)).await?;
    let Some(first) = found.kvs.first() else { return Ok(0) };

    // Two lists of servers may lead to one cluster, or to one that was restored from a snapshot of the other.
    let served =
        view.storage().range(RangeRequest::new(KeyRange::key(first.key.clone())).keys_only()).await?;
    let is_same_object = served.kvs.first().is_some_and(|kv| kv.create_revision == first.create_revision);
    Ok(if is_same_object { 0 } else { found.count })
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_handlers::test_server;
    use pintle_storage::memory::Memory;
    use pintle_storage::{Op, StorageClusters, Txn};
    use tokio_util::sync::CancellationToken;
    use tokio_util::task::TaskTracker;

    #[tokio::test]
    async fn only_objects_of_another_cluster_are_counted() {
        let main = Arc::new(Memory::new());
        for key in ["/registry/events/n/a", "/registry/events/n/b", "/registry/leases/n/a"] {
            main.txn(Txn::new().then(Op::put(key, "{}"))).await.unwrap();
        }
        let clusters = StorageClusters::from(Arc::clone(&main))
            .with_override(Arc::new(Memory::new()), &["events", "pods"])
            .with_override(main.clone(), &["leases"]);
        let halt = CancellationToken::new();
        let server = test_server(clusters, &TaskTracker::new(), halt.clone());
        let _halted = halt.drop_guard();

        for (prefix, objects) in [("events", 2), ("pods", 0), ("leases", 0)] {
            assert_eq!(count(&*main, &server.storage.cache.resource(prefix)).await, Ok(objects), "{prefix}");
        }
    }
}
