//! Gives revisions the times that `pintle history` shows, stores the users of writes, and reports an unusable archive
//! early.

use futures_util::future::join_all;
use pintle_handlers::Server;
use pintle_retry::{Outage, OutageChange};
use pintle_storage::ClusterIndex;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// Time between two marks, and between two writes of users.
const INTERVAL: Duration = Duration::from_secs(1);
/// Time for storing the last users when the server stops.
const STOP_TIMEOUT: Duration = Duration::from_secs(1);

pub(super) async fn run(server: Arc<Server>) {
    // Each storage cluster has its own loop, so that an outage of one does not delay the others.
    let storing =
        join_all(server.storage.clusters.indexes().map(|cluster| keep_storing_authors(&server, cluster)));
    tokio::join!(check_archive(&server), mark_times(&server), storing);
}

/// Stores the users of the last writes. All requests and loops must have ended.
pub(crate) async fn finish(server: &Server) {
    let storing = join_all(server.storage.clusters.indexes().map(|cluster| store_authors(server, cluster)));
    let outcomes = timeout(STOP_TIMEOUT, storing).await;

    if !outcomes.is_ok_and(|outcomes| outcomes.iter().all(Result::is_ok)) {
        tracing::info!("the users of the last writes were not stored; history shows them as unknown");
    }
}

/// Not an error of the start, because the server works without its archive.
async fn check_archive(server: &Server) {
    let Some(archive) = &server.config.archive else {
        tracing::info!(compaction_interval = ?server.config.compaction_interval, "history and undo reach back only to the last compaction; --archive-url extends them");
        return;
    };
    if let Err(error) = server.storage.history.open_archive(archive).await {
        tracing::warn!(%error, "the archive can't be opened; history ends at the last compaction");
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
        sleep(INTERVAL).await;
    }
}

async fn keep_storing_authors(server: &Server, cluster: ClusterIndex) {
    let mut outage = Outage::default();
    loop {
        sleep(INTERVAL).await;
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
