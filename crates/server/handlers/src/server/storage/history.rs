//! What the requests to `/debug/history` share: their number, and the times and users of recent revisions.

use pintle_archive::{Archive, Keys};
use pintle_config::ArchiveConfig;
use pintle_history::{AuthorLog, Marks};
use pintle_storage::{ClusterIndex, StorageClusters};
use std::io;
use std::sync::Arc;
use tokio::sync::Semaphore;

/// Most requests at once. So a bucket that hangs blocks no more seats of flow control than these.
const REQUESTS_MAX: usize = 4;

/// State of the requests for history.
pub struct History {
    pub(crate) requests: Semaphore,
    /// Threads that open the archive. On a file system that hangs, they outlast their requests.
    openers: Arc<Semaphore>,
    /// In the order of the clusters.
    clusters: Vec<(Marks, AuthorLog)>,
}

impl History {
    pub(super) fn new(clusters: &StorageClusters) -> History {
        History {
            requests: Semaphore::new(REQUESTS_MAX),
            openers: Arc::new(Semaphore::new(REQUESTS_MAX)),
            clusters: clusters.indexes().map(|_| Default::default()).collect(),
        }
    }

    /// Reads the keys of an archive, and opens it without a request. Each request for history does that again, so
    /// a new key needs no restart.
    ///
    /// # Errors
    /// If the keys, the URL or the credentials can't be used.
    pub async fn open_archive(&self, config: &ArchiveConfig) -> pintle_archive::Result<Archive> {
        let permit = Arc::clone(&self.openers).acquire_owned().await.expect("the semaphore is never closed");
        let config = config.clone();

        let open = move || {
            let _permit = permit;
            Archive::open(&config.url, Keys::read(&config.key_file)?)
        };
        tokio::task::spawn_blocking(open).await.map_err(io::Error::other)?
    }

    /// Times of the recent revisions of a cluster.
    pub fn marks(&self, cluster: ClusterIndex) -> &Marks {
        &self.clusters[cluster.get()].0
    }

    /// Users of the last writes of this server to a cluster.
    pub fn authors(&self, cluster: ClusterIndex) -> &AuthorLog {
        &self.clusters[cluster.get()].1
    }
}
