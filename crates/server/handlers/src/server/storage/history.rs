//! What the requests to `/debug/history` share: their number, the archives, and the times and users of recent revisions.

use crate::server::Server;
use pintle_archive::{Archive, Keys, Reader, Target};
use pintle_config::{ArchiveConfig, CopiedHistory};
use pintle_history::{AuthorLog, Marks, NoArchive, Recent, Source, storage_failure};
use pintle_meta::Status;
use pintle_storage::{ClusterIndex, Storage, StorageClusters};
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::time::timeout;

/// Most requests at once. So a bucket that hangs blocks no more seats of flow control than these.
const REQUESTS_MAX: usize = 4;
/// Time for an archive to return its newest segment.
const OPEN_TIMEOUT: Duration = Duration::from_secs(10);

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

    /// Each request for history reads the keys again, so a new key needs no restart.
    async fn read_archive(&self, config: &ArchiveConfig) -> pintle_archive::Result<Reader> {
        let permit = Arc::clone(&self.openers).acquire_owned().await.expect("the semaphore is never closed");
        let config = config.clone();

        let open = move || {
            let _permit = permit;
            Archive::open(&config.url, Keys::read(&config.key_file)?)
        };
        let archive = tokio::task::spawn_blocking(open).await.map_err(io::Error::other)??;
        archive.quick_reader().await
    }

    /// The archive of the original, up to the revision that `storage` has copied.
    async fn read_copied(
        &self,
        copied: &CopiedHistory,
        revision: u64,
        storage: &dyn Storage,
    ) -> Result<Reader, NoArchive> {
        let reader = self.read_archive(&copied.archive).await?;
        if reader.id() != copied.archive_id {
            return Err(NoArchive::Foreign);
        }

        let moment = reader.locate(Target::Revision(revision), Some(copied.timeline)).await?;
        let status = storage.status().await.map_err(|error| NoArchive::Failed(storage_failure(error)))?;
        Ok(reader.into_past_of(status.cluster, &moment))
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

impl Server {
    /// The history of a storage cluster: that of `--archive-url`, that of its members, and its uncompacted revisions.
    /// `left_out` is the position of an archive that is not to be read.
    ///
    /// # Errors
    /// Those of storage. An archive that can't be read only shortens the history, and the source says so.
    pub async fn open_history(
        &self,
        cluster: ClusterIndex,
        left_out: Option<usize>,
    ) -> Result<Source<'_>, Status> {
        let history = &self.storage.history;
        let unwrapped = self.storage.encryption.unwrapped(cluster);
        let storage = unwrapped.unwrap_or_else(|| Arc::clone(self.storage.clusters.get(cluster)));

        let archives = self.open_archives(cluster, &storage).await;

        let recent = Recent {
            storage,
            storage_prefix: &self.config.storage_prefix,
            marks: history.marks(cluster),
            authors: history.authors(cluster),
        };
        Source::of_server(cluster, recent, archives, left_out).await
    }

    /// The archives of a storage cluster. `storage` is that cluster without the layer of encryption.
    pub(super) async fn open_archives(
        &self,
        cluster: ClusterIndex,
        storage: &Arc<dyn Storage>,
    ) -> Vec<Result<Reader, NoArchive>> {
        let history = &self.storage.history;
        let mut archives = Vec::new();
        if cluster == ClusterIndex::MAIN
            && let Some(config) = &self.config.archive
        {
            archives.push(match timeout(OPEN_TIMEOUT, history.read_archive(config)).await {
                Ok(read) => read.map_err(NoArchive::from),
                Err(_) => Err(NoArchive::TimedOut),
            });
        }
        if let Some(copy) = &self.config.copy
            && let Some(copied) = &copy.history
        {
            let read = timeout(OPEN_TIMEOUT, history.read_copied(copied, copy.revision, &**storage)).await;
            archives.push(read.unwrap_or(Err(NoArchive::TimedOut)));
        }
        archives.extend(archives_of_members(storage).await);
        archives
    }
}

async fn archives_of_members(storage: &Arc<dyn Storage>) -> Vec<Result<Reader, NoArchive>> {
    let problem = match timeout(OPEN_TIMEOUT, Reader::of_members(storage)).await {
        Ok(Ok(readers)) => return readers.into_iter().map(|read| read.map_err(NoArchive::from)).collect(),
        Ok(Err(error)) if error.is_denied() => NoArchive::Denied,
        Ok(Err(error)) => NoArchive::Failed(storage_failure(error)),
        Err(_) => NoArchive::TimedOut,
    };
    vec![Err(problem)]
}
