//! Gives revisions the times that `pintle history` shows. It sends no request to storage.

use pintle_handlers::{History, Server};
use std::sync::Arc;

pub(super) async fn run(server: Arc<Server>) {
    // Not an error of the start: the server works without its archive.
    if let Some(archive) = &server.config.archive
        && let Err(error) = History::open_archive(archive).await
    {
        tracing::warn!(%error, "the archive can't be opened; history has only what storage has not compacted");
    }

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
