//! The key-value records of a store (etcd's backend): readable as soon as they are pushed, and written to the state
//! database in the background.
//!
//! ```text
//! push --> RecentRevisions (complete, newest) --> Writer: batches of blocks --> Disk
//!   |         |  evicted revisions                  '-- BlockIndex: which block has a record
//!   v         v
//! get ---> RecentRevisions, else cache, else BlockIndex and Disk
//! ```
//!
//! Invariants: a record that was pushed and not removed can be read; the state database always has the state after some
//! applied entry, or its damage is detected.

mod block;
mod block_index;
mod cache;
mod disk_builder;
mod history;
mod lease_set;
mod load;
mod metadata;
mod queue;
mod read;
mod verify;
mod writer;

pub(crate) use disk_builder::DiskBuilder;
pub(crate) use history::Revision;
pub(crate) use load::{LoadError, VisitRecord};
pub(crate) use metadata::{SetChecksum, StateMetadata, mix, record_hash};
pub(crate) use queue::LeaseChange;
pub(crate) use read::missing_record;

use crate::counters::Counters;
use crate::disk::{Disk, DiskError};
use crate::executor::{self, Device};
use crate::histograms::STATE_WRITE;
use crate::key_index::{Change, ChangeId, LeaseRecord, SizedChange};
use crate::log::{EntryId, SyncedEntries};
use block_index::BlockIndex;
use cache::Cache;
use history::RecentRevisions;
use metadata::DiskMetadata;
use parking_lot::{Mutex, RwLock};
use queue::{Item, Queue, QueueBounds};
use std::io;
use std::sync::atomic::Ordering;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use writer::{Driver, Writer};

/// Memory limits and write intervals.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RecordLimits {
    pub(crate) recent_bytes: usize,
    pub(crate) unwritten_bytes: usize,
    pub(crate) cached_bytes: usize,
    pub(crate) write_after: Duration,
    pub(crate) write_bytes: usize,
}

/// The records of a store. When dropped, it writes everything that is queued.
#[derive(Debug)]
pub(crate) struct Records {
    shared: Arc<Shared>,
    driver: Driver,
}

/// State shared by the writer and readers.
#[derive(Debug)]
struct Shared {
    disk: Arc<dyn Disk>,
    block_index: RwLock<BlockIndex>,
    recent: RwLock<RecentRevisions>,
    cache: Mutex<Cache>,
    queue: Queue,
    /// The record of the last read that has failed or found nothing, until its block is verified.
    failed_read: Mutex<Option<ChangeId>>,
    counters: Arc<Counters>,
    /// The log that has to sync each entry before the database gets it.
    log: OnceLock<Arc<SyncedEntries>>,
}

impl Shared {
    /// Blocks until the log has synced the `applied` entry.
    fn wait_for_log(&self, applied: Option<EntryId>) -> Result<(), DiskError> {
        let Some((log, applied)) = self.log.get().zip(applied) else { return Ok(()) };
        log.wait_for(applied.index).map_err(|error| DiskError::system("can't be written", error.to_string()))
    }
}

/// Loaded state without the records: metadata and leases.
pub(crate) type RemainingState = (StateMetadata, Vec<LeaseRecord>);

impl Records {
    /// Loads an existing state database; `None` when its creation was interrupted.
    pub(crate) fn load(
        disk: Arc<dyn Disk>,
        limits: RecordLimits,
        counters: Arc<Counters>,
        visit: VisitRecord<'_>,
    ) -> Result<Option<(Records, RemainingState)>, LoadError> {
        let Some(loaded) = load::load(&*disk, visit)? else { return Ok(None) };

        let remaining = (loaded.metadata.clone(), loaded.leases);
        let meta = DiskMetadata {
            metadata: loaded.metadata,
            records: loaded.records,
            leases: loaded.lease_checksums,
        };

        let records = Records::start(disk, loaded.block_index, meta, limits, counters);
        Ok(Some((records, remaining)))
    }

    fn start(
        disk: Arc<dyn Disk>,
        block_index: BlockIndex,
        meta: DiskMetadata,
        limits: RecordLimits,
        counters: Arc<Counters>,
    ) -> Records {
        let RecordLimits { recent_bytes, unwritten_bytes, cached_bytes, write_after, write_bytes } = limits;
        let shared = Arc::new(Shared {
            disk,
            block_index: RwLock::new(block_index),
            recent: RwLock::new(RecentRevisions::new(meta.metadata.revision, recent_bytes)),
            cache: Mutex::new(Cache::new(cached_bytes)),
            queue: Queue::new(QueueBounds { unwritten_bytes, write_bytes, write_after }),
            failed_read: Mutex::default(),
            log: OnceLock::new(),
            counters,
        });

        let DiskMetadata { metadata, records, leases } = meta;
        let seconds = metrics::histogram!(STATE_WRITE);
        let writer = Writer { shared: Arc::clone(&shared), metadata, records, leases, unflushed: 0, seconds };
        let driver = Driver::start(writer, write_after);
        Records { shared, driver }
    }

    /// Adds the result of an applied entry: the new metadata, and the changes of `metadata.revision` if the entry
    /// created that revision. Never blocks.
    pub(crate) fn push(
        &self,
        metadata: StateMetadata,
        changes: Option<Arc<[Change]>>,
        leases: Vec<LeaseChange>,
    ) {
        // In this order: the writer may evict a revision from memory as soon as it has written it.
        if let Some(changes) = &changes {
            self.shared.recent.write().push(metadata.revision, Arc::clone(changes));
        }
        self.shared.queue.push(Item::Applied { metadata, changes, leases });
    }

    /// Keeps the entries that are pushed from now on off the disk until this log has synced them.
    pub(crate) fn follow_log(&self, log: &Arc<SyncedEntries>) {
        self.shared.log.get_or_init(|| Arc::clone(log));
    }

    /// Blocks until the log has synced the `applied` entry.
    pub(crate) fn wait_for_log(&self, applied: Option<EntryId>) -> Result<(), DiskError> {
        self.shared.wait_for_log(applied)
    }

    /// Removes compacted records.
    pub(crate) fn clear(&self, records: Vec<SizedChange>) {
        self.shared.queue.push(Item::Cleared(records));
    }

    /// Whether the unwritten records are within their limit.
    pub(crate) fn has_capacity(&self) -> bool {
        self.shared.queue.has_capacity()
    }

    /// Blocks while too many bytes are unwritten.
    ///
    /// # Errors
    /// The error that stopped the writer.
    pub(crate) fn wait_for_capacity(&self) -> Result<(), DiskError> {
        // The only thread of a simulation can't wait here. The applier waits before its next batch.
        if executor::is_hung(Device::State) || executor::is_hung(Device::Log) {
            return Ok(());
        }

        self.driver.write_if_full(&self.shared.queue);
        if self.shared.queue.wait_for_capacity()? {
            self.shared.counters.waits_for_disk.fetch_add(1, Ordering::Relaxed);
        }
        Ok(())
    }

    /// Blocks until everything pushed before is written and flushed.
    pub(crate) fn flush(&self) -> Result<(), DiskError> {
        let wanted = self.shared.queue.want_flush();
        self.driver.write_all();
        self.shared.queue.wait_for_flush(wanted)
    }

    /// Blocks until everything pushed before is written and flushed, and the writer has ended.
    pub(crate) fn close(&self) -> Result<(), DiskError> {
        self.shared.queue.close();
        self.driver.end();

        let failure = self.shared.queue.failure();
        // Nobody may wait for the writer from now on.
        self.shared.queue.fail(DiskError::system("is no longer written", "the member has stopped"));
        failure.map_or(Ok(()), Err)
    }

    /// Unwritten bytes.
    pub(crate) fn unwritten(&self) -> usize {
        self.shared.queue.unwritten()
    }

    /// Discards unwritten records: other records replace this state.
    pub(crate) fn abandon(&self) {
        self.shared.queue.abandon();
    }

    /// Size on disk in bytes.
    pub(crate) fn size(&self) -> Result<u64, DiskError> {
        self.shared.disk.size()
    }

    /// Whether somebody has deleted a file of the database.
    pub(crate) fn has_deleted_files(&self) -> io::Result<bool> {
        self.shared.disk.has_deleted_files()
    }

    /// Whether the state is only in memory, and lost when the process ends.
    pub(crate) fn is_temporary(&self) -> bool {
        self.shared.disk.is_temporary()
    }

    /// Number of bytes of the written records that are not removed, before compression.
    pub(crate) fn size_in_use(&self) -> u64 {
        self.shared.block_index.read().in_use()
    }

    /// Number of bytes that those records take on disk.
    pub(crate) fn stored_size(&self) -> u64 {
        self.shared.block_index.read().stored()
    }

    /// Number of bytes that compression saves on them.
    pub(crate) fn saved_size(&self) -> u64 {
        let block_index = self.shared.block_index.read();
        block_index.in_use().saturating_sub(block_index.stored())
    }

    /// Number of bytes that these records take on disk. Those that are not written yet take none.
    pub(crate) fn stored_size_of(&self, changes: &[SizedChange]) -> u64 {
        let block_index = self.shared.block_index.read();
        let stored = |change: &SizedChange| {
            let (_, entry) = block_index.holding(change.at)?;
            Some(entry.stored_share(block::frame_len(change.bytes)))
        };
        changes.iter().filter_map(stored).sum()
    }
}

impl Drop for Records {
    fn drop(&mut self) {
        self.shared.queue.close();
        self.driver.end();
    }
}
