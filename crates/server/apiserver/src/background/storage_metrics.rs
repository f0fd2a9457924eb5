//! Metrics that are read from storage: its size, and the number of objects that the watch cache does not
//! contain.
//!
//! Upstream: metrics.monitorCollector, registry.Store.startObservingCount

use futures_util::future::join_all;
use metrics::gauge;
use pintle_handlers::Server;
use pintle_schema::resource::Resource;
use pintle_storage::{ClusterIndex, RangeRequest, Result};
use std::sync::Arc;
use std::time::Duration;

/// Asks for the size of each storage cluster at each interval. Returns at once if the interval is zero.
pub(super) async fn sizes(server: Arc<Server>) {
    let server = &server;
    let interval = server.config.storage_size_interval;
    if interval.is_zero() {
        return;
    }

    let poll = |cluster| async move {
        loop {
            pause_after(read_size(server, cluster).await, interval).await;
        }
    };
    join_all(server.storage.clusters.indexes().map(poll)).await;
}

/// Counts objects at each interval. Returns at once if the interval is zero.
pub(super) async fn counts(server: Arc<Server>) {
    let interval = server.config.object_count_interval;
    if interval.is_zero() {
        return;
    }

    loop {
        pause_after(count_objects(&server).await, interval).await;
    }
}

/// Waits until the next interval. After an error the metrics keep their values: the storage health check logs
/// outages.
async fn pause_after(outcome: Result<()>, interval: Duration) {
    if let Err(error) = outcome {
        tracing::debug!(%error, "reading metrics of storage failed; retrying after the interval");
    }
    tokio::time::sleep(interval).await;
}

async fn read_size(server: &Server, cluster: ClusterIndex) -> Result<()> {
    let size = server.storage.clusters.get(cluster).status().await?.size;
    #[expect(clippy::cast_precision_loss, reason = "metrics are floating-point numbers")]
    gauge!("apiserver_storage_size_bytes", "storage_cluster_id" => cluster.to_string()).set(size as f64);
    Ok(())
}

/// Built-in resources, without those that only serve the stored objects of the core group again, as `events.k8s.io`
/// does. Sums over resources would count these objects twice.
pub(crate) fn stored_built_in<'a>() -> impl Iterator<Item = &'a Arc<Resource>> {
    let all = pintle_catalog::catalog().resources();
    let stored_in_core = all.iter().filter(|resource| resource.group.is_empty());
    let core = Vec::from_iter(stored_in_core.filter_map(|resource| Some(&resource.storage.as_ref()?.prefix)));

    all.iter().filter(move |resource| {
        resource
            .storage
            .as_ref()
            .is_some_and(|storage| resource.group.is_empty() || !core.contains(&&storage.prefix))
    })
}

async fn count_objects(server: &Server) -> Result<()> {
    let mut resources = Vec::from_iter(stored_built_in().cloned());
    let served = server.served().stored().into_iter().map(|(_, endpoint)| endpoint.resource);
    resources.extend(served.filter(|resource| resource.is_custom()));

    for resource in resources {
        let Some(storage) = &resource.storage else { continue };
        let view = server.storage.cache.resource(&storage.prefix);
        if view.is_cached() || view.check_reachable().is_err() {
            continue;
        }

        let request = RangeRequest::new(view.range(None)).count_only();
        #[expect(clippy::cast_precision_loss, reason = "metrics are floating-point numbers")]
        let count = view.storage().range(request).await?.count as f64;

        let name = resource.group_resource();
        gauge!("apiserver_storage_objects", "resource" => name.to_string()).set(count);
        let labels = [("group", name.group.to_string()), ("resource", name.resource.to_string())];
        gauge!("apiserver_resource_objects", &labels).set(count);
    }
    Ok(())
}
