//! Storage client, limits and counters that all reflectors and readers of a cache use.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use pintle_storage::{Revision, Storage};
use tokio::sync::Semaphore;

use crate::budget::Budget;
use crate::config::{Config, Timing};
use crate::current_revision::CurrentRevision;
use crate::entry::ValueBuffers;
use crate::outage::Outage;

/// Shared by the reflectors and readers of a cache.
pub(crate) struct CacheContext {
    pub(crate) storage: Arc<dyn Storage>,
    pub(crate) current_revision: CurrentRevision,
    pub(crate) outage: Outage,
    pub(crate) budget: Budget,
    pub(crate) storage_lists: Semaphore,
    pub(crate) timing: Timing,
    pub(crate) page_size: u64,
    pub(crate) pages_in_flight: usize,
    pub(crate) ring_bytes: usize,
    pub(crate) backfill_revisions: u64,
    pub(crate) storage_was_replaced: bool,
    pub(crate) buffers: ValueBuffers,
    /// Revision up to which storage is known to be compacted.
    compacted: AtomicU64,
}

impl CacheContext {
    pub(crate) fn new(storage: Arc<dyn Storage>, config: &Config) -> CacheContext {
        CacheContext {
            storage,
            current_revision: CurrentRevision::new(),
            outage: Outage::default(),
            budget: Budget::new(config.ring_bytes, config.checkpoint_bytes),
            storage_lists: Semaphore::new(config.storage_lists),
            timing: config.timing,
            page_size: config.page_size,
            pages_in_flight: config.pages_in_flight,
            ring_bytes: config.ring_bytes,
            backfill_revisions: if config.storage_was_replaced { 0 } else { config.backfill_revisions },
            storage_was_replaced: config.storage_was_replaced,
            buffers: if config.values_own_their_buffers {
                ValueBuffers::Shared
            } else {
                ValueBuffers::Copied
            },
            compacted: AtomicU64::new(0),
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
