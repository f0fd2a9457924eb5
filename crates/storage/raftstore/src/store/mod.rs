//! The replicated state of one member: applies committed log entries, persists them, and serves reads, watches and
//! snapshots. It is independent of the consensus implementation: memberships are opaque bytes.
//!
//! ```text
//! apply --> State (state_machine) --> Records (in memory immediately, on disk shortly after)
//!              |    '--> watch groups --> watchers
//!              '--> compaction_gc: removes compacted revisions, or defragments the state database
//! snapshot: the state at one applied entry, in a file        open: from the state database, else from a snapshot
//! ```
//!
//! Invariants: after a start, the state is that of one applied log entry, and the log continues from it. All data on
//! disk was verified. No file has an entry that the log has not synced. After an entry could not be applied, all requests fail.
//!
//! Leases are part of the state, but their deadlines are known only to the leader.

mod apply;
mod compaction_gc;
mod defragment;
mod disk_space;
mod open;
mod read;
mod scan;
mod scrub;
mod shared;
mod snapshot;
mod tokens;

pub use apply::{CommittedEntry, EntryBatch};
pub use defragment::DefragmentError;
pub(crate) use disk_space::exhausted_below;
pub use open::FoundState;
pub(crate) use open::UnusableDatabase;
pub use scan::Scan;

use crate::counters::Counters;
use crate::disk::{DiskError, Volume};
use crate::files::Files;
use crate::key_index::{Damaged, LeaseRecord};
use crate::log::{EntryId, SyncedEntries};
use crate::records::{RecordLimits, Records};
use crate::snapshots::{SnapshotError, SnapshotFile};
use crate::state_machine::{CommandError, CommandResponse, GrantedLease, Lease, State};
use crate::watch::{WatchOptions, Watcher};
use bytes::Bytes;
use compaction_gc::CompactionGc;
use parking_lot::Mutex;
use shared::{Shared, Stopped, StoreState};
use std::sync::Arc;
use std::time::Duration;

/// Content of a log entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum EntryContent {
    /// Empty entry, written by a new leader.
    Blank,
    /// An encoded `pintle.command.Command`.
    Command(Bytes),
    /// A membership change, in the encoding of the caller.
    Membership(Bytes),
}

/// Result of applying an entry.
#[derive(Clone, Debug, PartialEq)]
pub enum ApplyResult {
    /// The entry was not a command but a leader's first entry or a membership change.
    Nothing,
    /// The entry was a command.
    Applied {
        /// Response to the client.
        result: Result<CommandResponse, CommandError>,
        /// Revision of the store after the command.
        revision: u64,
    },
}

/// Storage locations and limits of a [`Store`].
#[derive(Clone, Debug)]
pub struct Options {
    /// Location of the state database.
    pub volume: Arc<dyn Volume>,
    /// The snapshot directory.
    pub snapshots: Arc<dyn Files>,
    /// Memory limits.
    pub memory_limits: MemoryLimits,
}

/// Memory limits of a [`Store`].
#[derive(Clone, Copy, Debug)]
pub struct MemoryLimits {
    /// Bytes of recent records kept in memory for watchers. Unwritten records are kept in any case.
    pub recent_bytes: usize,
    /// Maximum bytes of unwritten records. Above this, apply waits.
    pub unwritten_bytes: usize,
    /// Size of the cache for other records in bytes.
    pub cached_bytes: usize,
    /// How long records may stay unwritten, so that many can be written together.
    pub write_after: Duration,
    /// Number of unwritten bytes that are written without further delay.
    pub write_bytes: usize,
    /// Whether current values stay in memory while a reader in this process, such as a watch cache, holds them, too.
    /// That costs no second copy, and a start reads each value from the disk only once.
    pub shares_values: bool,
}

/// Error of [`Store::open`].
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// I/O error of the state database.
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// The snapshot directory can't be read.
    #[error(transparent)]
    Snapshot(#[from] SnapshotError),
}

/// Error of [`Store::install`].
#[derive(Debug, thiserror::Error)]
pub enum InstallError {
    /// I/O error of the state database.
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// The snapshot can't be read or is damaged.
    #[error(transparent)]
    Snapshot(#[from] SnapshotError),
}

impl From<InstallError> for OpenError {
    fn from(error: InstallError) -> OpenError {
        match error {
            InstallError::Disk(error) => OpenError::Disk(error),
            InstallError::Snapshot(error) => OpenError::Snapshot(error),
        }
    }
}

/// Error of a read request.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReadError {
    /// The request is invalid, with etcd's error message.
    #[error(transparent)]
    Rejected(#[from] CommandError),
    /// A record can't be read.
    #[error(transparent)]
    Damaged(#[from] Damaged),
    /// The store is closed, or an entry could not be applied.
    #[error("etcdserver: server stopped")]
    Stopped,
}

/// Hash of all keys at a revision.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HashKv {
    /// The hash.
    pub hash: u32,
    /// The revision.
    pub revision: u64,
    /// Compact revision. Hashes can be compared only if it is the same.
    pub compacted: u64,
}

/// The replicated state of one member. When it is dropped, it writes pending records and ends all watches.
#[derive(Debug)]
pub struct Store {
    shared: Arc<Shared>,
    newest: Mutex<Option<SnapshotFile>>,
    compaction_gc: CompactionGc,
}

impl Store {
    /// Opens the newest usable state on disk, or creates an empty one. A member uses [`FoundState`], because it first has
    /// to check that its log continues that state.
    ///
    /// # Errors
    /// [`OpenError`].
    pub fn open(options: Options) -> Result<Store, OpenError> {
        FoundState::read(options)?.open()
    }

    fn start(
        state: StoreState,
        newest: Option<SnapshotFile>,
        counters: Arc<Counters>,
        options: Options,
    ) -> Store {
        let shared = Arc::new(Shared::new(state, counters, options));
        let compaction_gc = CompactionGc::start(Arc::clone(&shared));

        // Compacted revisions of the last run may not be removed yet.
        compaction_gc.wake();
        Store { shared, newest: Mutex::new(newest), compaction_gc }
    }

    /// From now on, an applied entry reaches the state database or a snapshot only when this log has synced it.
    pub(crate) fn follow_log(&self, synced: Arc<SyncedEntries>) {
        assert!(self.shared.log.set(synced).is_ok(), "a store has only one log");
    }

    /// The last applied entry.
    pub fn applied(&self) -> Option<EntryId> {
        self.shared.state.read().applied
    }

    /// The last applied membership and the entry that set it.
    pub fn membership(&self) -> Option<(EntryId, Bytes)> {
        self.shared.state.read().membership.clone()
    }

    /// Current revision: that of the last write, or 1.
    pub fn revision(&self) -> u64 {
        self.shared.state.read().state.revision
    }

    /// Compact revision: revisions below it can't be read. 0 if nothing was compacted.
    pub fn compacted(&self) -> u64 {
        self.shared.state.read().state.compacted
    }

    /// See [`State::awaits_first_revision`].
    pub fn awaits_first_revision(&self) -> bool {
        self.shared.state.read().state.awaits_first_revision()
    }

    /// Returns a lease with its keys.
    pub fn lease(&self, id: i64) -> Option<Lease> {
        self.shared.state.read().state.leases.get(id).cloned()
    }

    /// Granted TTL of a lease in seconds.
    pub fn lease_ttl(&self, id: i64) -> Option<i64> {
        self.shared.state.read().state.leases.get(id).map(|lease| lease.ttl)
    }

    /// All leases, ordered by ID.
    pub fn leases(&self) -> Vec<LeaseRecord> {
        self.shared.state.read().leases()
    }

    /// Cluster version: the newest version that all members support.
    pub fn cluster_version(&self) -> u32 {
        self.shared.state.read().state.cluster_version
    }

    /// Reads the state. No entry is applied meanwhile, so `read` must be short.
    pub(crate) fn with_state<T>(&self, read: impl FnOnce(&State) -> T) -> T {
        read(&self.shared.state.read().state)
    }

    pub(crate) fn tokens(&self) -> &tokens::Tokens {
        &self.shared.tokens
    }

    /// Returns a receiver that is notified of each change of users, roles and tenants.
    pub(crate) fn rights_changes(&self) -> tokio::sync::watch::Receiver<()> {
        self.shared.rights_changed.subscribe()
    }

    /// Begins a watch.
    pub fn watch(&self, request: WatchOptions) -> Watcher {
        let shared = Arc::clone(&self.shared);
        Watcher::begin(shared, request, || self.revision())
    }

    /// Number of watchers.
    pub fn watchers(&self) -> usize {
        self.shared.watcher_groups.watchers()
    }

    /// Size in bytes that the state database would have without compression. As in etcd, it exceeds the size in use by
    /// what is garbage or overhead.
    ///
    /// # Errors
    /// [`DiskError`].
    pub fn size(&self) -> Result<u64, DiskError> {
        let records = Arc::clone(&self.shared.state.read().records);
        Ok(records.size()? + records.saved_size())
    }

    /// Size in bytes of all written records that are not removed, before compression.
    pub fn size_in_use(&self) -> u64 {
        self.shared.state.read().records.size_in_use()
    }

    /// Whether entries can be applied without waiting for the disk.
    pub fn has_capacity(&self) -> bool {
        self.shared.state.read().records.has_capacity()
    }

    /// Blocks until entries can be applied without waiting for the disk.
    ///
    /// # Errors
    /// [`DiskError`]: nothing can be written any more.
    pub fn wait_for_capacity(&self) -> Result<(), DiskError> {
        self.shared.with_records(Records::wait_for_capacity)
    }

    /// Blocks until all applied entries are written to the state database.
    ///
    /// # Errors
    /// [`DiskError`]: nothing can be written any more.
    pub fn flush(&self) -> Result<(), DiskError> {
        self.shared.with_records(Records::flush)
    }

    /// Writes all applied entries to the state database, and ends the work in the background. All further requests fail,
    /// and so do the watches, hashes and copies of the state that are under way. Blocks.
    ///
    /// # Errors
    /// [`DiskError`] if the state database lacks entries.
    pub(crate) fn close(&self) -> Result<(), DiskError> {
        self.shared.stop(Stopped::Closed);
        self.compaction_gc.cancel();
        self.shared.with_records(Records::close)
    }

    /// Blocks until all compacted revisions are removed from memory.
    pub fn wait_for_compaction_gc(&self) {
        self.compaction_gc.wait();
    }

    /// Returns the metrics counters.
    pub fn counters(&self) -> &Counters {
        &self.shared.counters
    }
}

impl Drop for Store {
    fn drop(&mut self) {
        self.shared.watcher_groups.stop();
    }
}

impl MemoryLimits {
    /// Limits for a store in the process of an API server, whose watch cache has the current values and their history.
    pub fn embedded() -> MemoryLimits {
        MemoryLimits {
            recent_bytes: 2 << 20,
            cached_bytes: 1 << 20,
            shares_values: true,
            ..MemoryLimits::default()
        }
    }

    fn limits(&self) -> RecordLimits {
        let MemoryLimits { recent_bytes, unwritten_bytes, cached_bytes, write_after, write_bytes, .. } =
            *self;
        RecordLimits { recent_bytes, unwritten_bytes, cached_bytes, write_after, write_bytes }
    }
}

impl Default for MemoryLimits {
    fn default() -> MemoryLimits {
        MemoryLimits {
            recent_bytes: 16 << 20,
            unwritten_bytes: 16 << 20,
            cached_bytes: 16 << 20,
            write_after: Duration::from_millis(500),
            write_bytes: 2 << 20,
            shares_values: false,
        }
    }
}

impl Store {
    /// Returns a lease without its keys.
    pub fn granted(&self, id: i64) -> Option<GrantedLease> {
        self.shared.state.read().state.leases.granted(id)
    }

    /// Number of keys.
    pub fn key_count(&self) -> usize {
        self.shared.state.read().state.index.existing()
    }

    /// Number of leases.
    pub fn lease_count(&self) -> usize {
        self.shared.state.read().state.leases.count()
    }

    /// Returns all leases without their keys, ordered by ID.
    pub fn all_granted(&self) -> Vec<GrantedLease> {
        self.shared.state.read().state.leases.all_granted().collect()
    }
}
