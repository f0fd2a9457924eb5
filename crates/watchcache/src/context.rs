//! Storage client, limits and counters that all reflectors and readers of one storage cluster use.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use pintle_storage::{ClusterIndex, KeyRange, Revision, Storage, StorageClusters};
use tokio::sync::Semaphore;

use crate::budget::Budget;
use crate::config::{Config, Timing};
use crate::current_revision::CurrentRevision;
use crate::entry::ValueBuffers;
use crate::outage::Outage;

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
        }
    }

    /// The context of storage that has replaced another one while the cache was running.
    pub(crate) fn after_replacement(self) -> CacheContext {
        CacheContext { storage_was_replaced: true, backfill_revisions: 0, ..self }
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
