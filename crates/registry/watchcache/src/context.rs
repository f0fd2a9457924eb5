//! Storage client, limits and counters that all reflectors and readers of one storage cluster use.

use crate::budget::Budget;
use crate::config::{Config, Timing};
use crate::entry::ValueBuffers;
use crate::observer::{StorageList, StorageObserver};
use crate::outage::Outage;
use pintle_storage::{
    ClusterIndex, Error as StorageError, KeyRange, Reason, Result, Revision, Storage, StorageClusters,
};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use tokio::sync::{Notify, Semaphore, watch};

/// Shared by the reflectors and readers of one storage cluster.
pub(crate) struct CacheContext {
    pub(crate) cluster: ClusterIndex,
    pub(crate) storage: Arc<dyn Storage>,
    pub(crate) current_revision: CurrentRevision,
    pub(crate) outage: Outage,
    /// Shared by all clusters.
    pub(crate) budget: Arc<Budget>,
    pub(crate) storage_lists: Semaphore,
    pub(crate) timing: Timing,
    pub(crate) page_size: u64,
    pub(crate) pages_in_flight: usize,
    pub(crate) backfill_revisions: u64,
    pub(crate) heartbeats: KeyRange,
    /// Whether clients may have revisions of another history. Their watches then expire: no past revisions
    /// are read, and a watch can't start at a future one.
    pub(crate) storage_was_replaced: bool,
    pub(crate) buffers: ValueBuffers,
    /// Revision up to which storage is known to be compacted.
    compacted: AtomicU64,
    /// Highest revision for which a consistent read has requested progress.
    progress_requested: AtomicU64,
    pub(crate) observer: Option<Arc<dyn StorageObserver>>,
}

impl CacheContext {
    pub(crate) fn new(
        clusters: &StorageClusters,
        cluster: ClusterIndex,
        budget: &Arc<Budget>,
        config: &Config,
    ) -> CacheContext {
        let storage_was_replaced = clusters.was_replaced(cluster);
        let buffers =
            if config.values_own_their_buffers { ValueBuffers::Shared } else { ValueBuffers::Copied };

        CacheContext {
            cluster,
            storage: Arc::clone(clusters.get(cluster)),
            current_revision: CurrentRevision::new(),
            outage: Outage::default(),
            budget: Arc::clone(budget),
            storage_lists: Semaphore::new(config.storage_lists),
            timing: config.timing,
            page_size: config.page_size,
            pages_in_flight: config.pages_in_flight,
            backfill_revisions: if storage_was_replaced { 0 } else { config.backfill_revisions },
            heartbeats: KeyRange::prefix(format!("{}{}", config.storage_prefix, config.heartbeat_prefix)),
            storage_was_replaced,
            buffers,
            compacted: AtomicU64::new(0),
            progress_requested: AtomicU64::new(0),
            observer: config.observer.clone(),
        }
    }

    /// The context of storage that has replaced another one while the cache was running.
    pub(crate) fn after_replacement(self) -> CacheContext {
        CacheContext { storage_was_replaced: true, backfill_revisions: 0, ..self }
    }

    /// Reports a list of the resource with this key prefix.
    pub(crate) fn observe(&self, prefix: &[u8], list: StorageList) {
        if let Some(observer) = &self.observer {
            observer.observe(prefix, list);
        }
    }

    /// Asks storage how far its watches are, once for all readers that wait for `revision`. That revision may belong to
    /// a key outside of a reader's range, such as an Event or the key of another tenant, so no event may ever bring it.
    pub(crate) async fn request_progress_to(&self, revision: Revision) {
        let requested = self.progress_requested.fetch_max(revision.get(), Ordering::Relaxed);
        if requested >= revision.get() {
            return;
        }

        if let Err(error) = self.storage.request_progress().await {
            tracing::debug!(%error, "storage progress request failed; it is sent again while readers wait");
        }
    }

    pub(crate) fn set_compacted(&self, revision: Revision) {
        self.compacted.fetch_max(revision.get(), Ordering::Relaxed);
    }

    pub(crate) fn is_compacted(&self, revision: Revision) -> bool {
        revision.get() < self.compacted.load(Ordering::Relaxed)
    }
}

impl std::fmt::Debug for CacheContext {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("CacheContext").finish_non_exhaustive()
    }
}

/// The current revision of storage, read once for all concurrent callers. A caller gets the result of a read that began
/// after its call, so that consistent reads see every write that was acknowledged before them.
#[derive(Debug)]
pub(crate) struct CurrentRevision {
    /// Number of the last read that began.
    started: AtomicU64,
    requested: Notify,
    last_read: watch::Sender<LastRead>,
}

#[derive(Debug)]
struct LastRead {
    number: u64,
    result: Result<Revision>,
}

impl CurrentRevision {
    pub(crate) fn new() -> CurrentRevision {
        let no_read = LastRead { number: 0, result: Ok(Revision::ZERO) };
        CurrentRevision {
            started: AtomicU64::new(0),
            requested: Notify::new(),
            last_read: watch::Sender::new(no_read),
        }
    }

    /// A revision at or above that of every write acknowledged before the call.
    pub(crate) async fn revision(&self) -> Result<Revision> {
        let mut reads = self.last_read.subscribe();

        // A read that is in progress may have missed a write. Any read with a higher number begins after this point.
        let number = self.started.load(Ordering::SeqCst) + 1;
        self.requested.notify_one();

        match reads.wait_for(|read| read.number >= number).await {
            Ok(read) => read.result.clone(),
            Err(_) => Err(StorageError::NotApplied(Reason::Stopped)),
        }
    }

    /// Reads the revision whenever it was requested.
    pub(crate) async fn run(&self, storage: Arc<dyn Storage>) {
        loop {
            // `Notify` stores one permit, so all requests that arrive during a read share the next one.
            self.requested.notified().await;
            // The number rises before the read begins, so that later callers wait for the next read.
            let number = self.started.fetch_add(1, Ordering::SeqCst) + 1;
            let result = storage.revision().await;
            self.last_read.send_replace(LastRead { number, result });
        }
    }

    /// Fails all current and future calls.
    pub(crate) fn stop(&self) {
        let result = Err(StorageError::NotApplied(Reason::Stopped));
        self.last_read.send_replace(LastRead { number: u64::MAX, result });
    }
}
