//! Gives revisions the times that `pintle history` shows, stores the users of writes, and reports how far back
//! history reaches.

use futures_util::future::join_all;
use pintle_handlers::Server;
use pintle_retry::{Outage, OutageChange, next_tick};
use pintle_storage::ClusterIndex;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// Time between two marks, and between two writes of users.
const INTERVAL: Duration = Duration::from_secs(1);
/// Time for storing the last users when the server stops.
const STOP_TIMEOUT: Duration = Duration::from_secs(1);
/// Time before the first report of the reach. An archiver that has started with this server has its first segment by then.
const FIRST_REPORT_AFTER: Duration = Duration::from_secs(5);
const REPORT_INTERVAL: Duration = Duration::from_secs(60);

pub(super) async fn run(server: Arc<Server>) {
    // Each storage cluster has its own loop, so that an outage of one does not delay the others.
    let storing =
        join_all(server.storage.clusters.indexes().map(|cluster| keep_storing_authors(&server, cluster)));
    tokio::join!(report_reach(&server), mark_times(&server), storing);
}

/// Stores the users of the last writes. All requests and loops must have ended.
pub(crate) async fn finish(server: &Server) {
    let storing = join_all(server.storage.clusters.indexes().map(|cluster| store_authors(server, cluster)));
    let outcomes = timeout(STOP_TIMEOUT, storing).await;

    if !outcomes.is_ok_and(|outcomes| outcomes.iter().all(Result::is_ok)) {
        tracing::info!("the users of the last writes were not stored; history shows them as unknown");
    }
}

/// Sets the gauge. The log gets a line after the start, and when an archive has appeared or gone.
async fn report_reach(server: &Server) {
    let mut logged_archives = None;
    sleep(FIRST_REPORT_AFTER).await;
    loop {
        match server.open_history(ClusterIndex::MAIN, None).await {
            Ok(source) => {
                metrics::gauge!("pintle_history_oldest_timestamp_seconds")
                    .set(source.start().0 as f64 / 1000.0);
                let archives = source.archive_count();
                if logged_archives.replace(archives) != Some(archives) {
                    tracing::info!(archives, reach = source.reach(), "history for undo");
                }
            }
            Err(status) => tracing::debug!(error = %status.message, "finding the reach of history failed"),
        }
        sleep(REPORT_INTERVAL).await;
    }
}

async fn mark_times(server: &Server) {
    loop {
        for cluster in server.storage.clusters.indexes() {
            let cache = server.storage.cache.cluster(cluster);
            if cache.is_ready() {
                server.storage.history.marks(cluster).add(cache.synced_revision());
            }
        }
        next_tick(INTERVAL).await;
    }
}

async fn keep_storing_authors(server: &Server, cluster: ClusterIndex) {
    let mut outage = Outage::default();
    loop {
        next_tick(INTERVAL).await;
        if let Some(OutageChange::Began(error)) = outage.record(&store_authors(server, cluster).await) {
            tracing::info!(%error, "storing the users of writes failed; trying again");
        }
    }
}

async fn store_authors(server: &Server, cluster: ClusterIndex) -> pintle_storage::Result<()> {
    // The key belongs to no resource, so it is never encrypted.
    let unwrapped = server.storage.encryption.unwrapped(cluster);
    let storage = unwrapped.as_ref().unwrap_or_else(|| server.storage.clusters.get(cluster));
    server.storage.history.authors(cluster).store(&**storage, &server.config.storage_prefix).await
}
