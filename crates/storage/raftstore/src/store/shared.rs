//! State shared by the store, its watchers and the compaction.

use super::tokens::Tokens;
use super::{DefragmentError, Options, ReadError};
use crate::counters::Counters;
use crate::disk::DiskError;
use crate::key_index::{ChangeId, Damaged, LeaseRecord, Span};
use crate::log::{EntryId, SyncedEntries};
use crate::records::{Records, StateMetadata};
use crate::snapshots::SnapshotError;
use crate::state_machine::auth::Rights;
use crate::state_machine::{ApplyError, State};
use crate::watch::{WatchSource, WatcherGroups};
use bytes::Bytes;
use parking_lot::{Mutex, MutexGuard, RwLock};
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use tokio::sync::watch;

/// State shared by the store, its watchers and the compaction.
#[derive(Debug)]
pub(super) struct Shared {
    pub(super) state: RwLock<StoreState>,
    pub(super) watcher_groups: WatcherGroups,
    pub(super) tokens: Tokens,
    /// Tells watch streams that they must check their permissions again.
    pub(super) rights_changed: watch::Sender<()>,
    pub(super) pins: Pins,
    pub(super) counters: Arc<Counters>,
    /// The first reason for which the store has stopped.
    stopped: OnceLock<Stopped>,
    /// The first damaged record that was confirmed.
    pub(super) damage: OnceLock<Damaged>,
    pub(super) options: Options,
    /// The log that has the applied entries, if the store belongs to a running member.
    pub(super) log: OnceLock<Arc<SyncedEntries>>,
    /// Locked while a batch is applied or a snapshot is installed.
    pub(super) applying: Mutex<()>,
    /// Locked while a snapshot or a defragmentation copies the state: disk space is reserved for one copy.
    pub(super) copying: Mutex<()>,
    /// Disk space in bytes that the last copy has taken, until the files that it replaces are removed.
    pub(super) copied_bytes: AtomicU64,
    /// Whether disk space is short, so that a smaller gain justifies a defragmentation.
    pub(super) is_space_short: AtomicBool,
    /// Whether the newest snapshot has to be replaced. Changes only while `Store::newest` is locked.
    pub(super) is_snapshot_unusable: AtomicBool,
    /// Reserve of disk space in bytes.
    pub(super) reserve_bytes: AtomicU64,
    /// Not set until the member runs.
    pub(super) make_room: OnceLock<super::disk_space::MakeRoom>,
    /// Locked while a new state database is written.
    pub(super) filling: Mutex<()>,
    /// Number of snapshots waiting to be installed. They end a defragmentation early.
    pub(super) installing: AtomicUsize,
}

/// Why the store serves no more requests.
#[derive(Clone, Copy, Debug)]
pub(super) enum Stopped {
    /// Its member has stopped.
    Closed,
    /// An entry could not be applied, so the state may be inconsistent.
    ApplyFailed,
}

impl From<Stopped> for ApplyError {
    fn from(stopped: Stopped) -> ApplyError {
        match stopped {
            Stopped::Closed => ApplyError::Closed,
            Stopped::ApplyFailed => ApplyError::EarlierEntryFailed,
        }
    }
}

impl From<Stopped> for ReadError {
    fn from(_: Stopped) -> ReadError {
        ReadError::Stopped
    }
}

impl From<Stopped> for SnapshotError {
    fn from(stopped: Stopped) -> SnapshotError {
        match stopped {
            Stopped::Closed => SnapshotError::Closed,
            Stopped::ApplyFailed => SnapshotError::ApplyFailed,
        }
    }
}

impl From<Stopped> for DefragmentError {
    fn from(_: Stopped) -> DefragmentError {
        DefragmentError::Interrupted
    }
}

/// State that changes atomically.
#[derive(Debug)]
pub(super) struct StoreState {
    pub(super) state: State,
    pub(super) applied: Option<EntryId>,
    pub(super) membership: Option<(EntryId, Bytes)>,
    pub(super) records: Arc<Records>,
}

impl StoreState {
    /// Returns the current state except keys and leases.
    pub(super) fn metadata(&self) -> StateMetadata {
        StateMetadata {
            applied: self.applied,
            revision: self.state.revision,
            compacted: self.state.compacted,
            cluster_version: self.state.cluster_version,
            membership: self.membership.clone(),
            rights: Arc::clone(&self.state.rights),
        }
    }

    /// All leases, ordered by ID.
    pub(super) fn leases(&self) -> Vec<LeaseRecord> {
        self.state.leases.all_granted().map(|granted| granted.lease).collect()
    }
}

impl Shared {
    pub(super) fn new(opened: StoreState, counters: Arc<Counters>, options: Options) -> Shared {
        let watcher_groups = WatcherGroups::new(opened.state.revision);
        Shared {
            state: RwLock::new(opened),
            watcher_groups,
            tokens: Tokens::default(),
            rights_changed: watch::Sender::new(()),
            pins: Pins::default(),
            counters,
            stopped: OnceLock::new(),
            damage: OnceLock::new(),
            options,
            log: OnceLock::new(),
            applying: Mutex::default(),
            copying: Mutex::default(),
            copied_bytes: AtomicU64::new(0),
            is_space_short: AtomicBool::new(false),
            is_snapshot_unusable: AtomicBool::new(false),
            reserve_bytes: AtomicU64::new(0),
            make_room: OnceLock::new(),
            filling: Mutex::default(),
            installing: AtomicUsize::new(0),
        }
    }

    /// Calls `wait` with the records. Repeats it when a defragmentation replaced the records meanwhile.
    pub(super) fn with_records(
        &self,
        wait: impl Fn(&Records) -> Result<(), DiskError>,
    ) -> Result<(), DiskError> {
        loop {
            let records = Arc::clone(&self.state.read().records);
            match wait(&records) {
                Err(_) if !Arc::ptr_eq(&records, &self.state.read().records) => {}
                outcome => return outcome,
            }
        }
    }

    /// Ends the tokens and watches that new rights no longer permit. The state must be locked, so that nobody sees a
    /// later write before this announcement.
    pub(super) fn announce_rights(&self, rights: &Rights) {
        self.tokens.retain_valid(rights);
        self.rights_changed.send_replace(());
    }

    pub(super) fn is_stopped(&self) -> bool {
        self.stopped.get().is_some()
    }

    /// Returns the outcome of a read, unless the store has stopped. A read from a closed disk would look like damage.
    pub(super) fn unless_stopped<T>(&self, outcome: T) -> Result<T, Stopped> {
        self.stopped.get().map_or(Ok(outcome), |stopped| Err(*stopped))
    }

    /// Makes all further requests fail.
    pub(super) fn stop(&self, reason: Stopped) {
        self.stopped.get_or_init(|| reason);
        self.watcher_groups.stop();
    }
}

impl WatchSource for Shared {
    fn records(&self) -> Arc<Records> {
        Arc::clone(&self.state.read().records)
    }

    fn compacted(&self) -> u64 {
        self.state.read().state.compacted
    }

    fn before(&self, key: &[u8], revision: u64) -> Option<ChangeId> {
        self.state.read().state.index.before(key, revision).map(|version| version.at)
    }

    fn visit_revisions(&self, span: &Span, keys: usize, visit: &mut dyn FnMut(u64)) -> Option<Span> {
        self.state.read().state.index.visit_revisions(span, keys, visit)
    }

    fn watcher_groups(&self) -> &WatcherGroups {
        &self.watcher_groups
    }

    fn counters(&self) -> &Counters {
        &self.counters
    }
}

/// Counts the readers that need compacted revisions. A pin delays the removal of compacted revisions while they are
/// being read.
#[derive(Debug, Default)]
pub(super) struct Pins {
    count: AtomicU64,
    /// Locked while revisions are removed and while a pin is created, so that no removal is running when a pin exists.
    removing: Mutex<()>,
}

/// No compacted revision is removed while this exists.
#[derive(Debug)]
pub(super) struct Pin<'a>(&'a Pins);

impl Pins {
    /// Delays the removal of compacted revisions.
    pub(super) fn pin(&self) -> Pin<'_> {
        let _no_removal_runs = self.removing.lock();
        self.count.fetch_add(1, Ordering::Relaxed);
        Pin(self)
    }

    /// Permission to remove revisions, while the guard is held. `None` if there are pins.
    pub(super) fn try_remove(&self) -> Option<MutexGuard<'_, ()>> {
        let guard = self.removing.lock();
        if self.count.load(Ordering::Relaxed) == 0 { Some(guard) } else { None }
    }

    /// Permission to remove revisions for the owner of a pin. `None` if there are other pins.
    pub(super) fn try_remove_as_owner(&self, _own: &Pin<'_>) -> Option<MutexGuard<'_, ()>> {
        let guard = self.removing.lock();
        if self.count.load(Ordering::Relaxed) == 1 { Some(guard) } else { None }
    }
}

impl Drop for Pin<'_> {
    fn drop(&mut self) {
        self.0.count.fetch_sub(1, Ordering::Relaxed);
    }
}
