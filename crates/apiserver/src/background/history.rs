//! Gives revisions the times that `pintle history` shows, and reports an unusable archive early. It sends no request
//! to storage or to the bucket.

use pintle_handlers::{History, Server};
use std::sync::Arc;

pub(super) async fn run(server: Arc<Server>) {
    tokio::join!(check_archive(&server), mark_times(&server));
}

/// Not an error of the start, because the server works without its archive.
async fn check_archive(server: &Server) {
    if let Some(archive) = &server.config.archive
        && let Err(error) = server.storage.history.open_archive(archive).await
    {
        tracing::warn!(%error, "the archive can't be opened; history ends at the last compaction");
    }
}

async fn mark_times(server: &Server) {
    loop {
        for cluster in server.storage.clusters.indexes() {
            let cache = server.storage.cache.cluster(cluster);
            if cache.is_ready() {
                server.storage.history.mark(cluster, cache.synced_revision());
            }
        }
        tokio::time::sleep(History::MARK_INTERVAL).await;
    }
}
