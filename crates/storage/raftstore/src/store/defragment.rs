//! Defragmentation: copies the state database without compacted revisions and removes the old one. The file of sled
//! never shrinks, and value files do so only in the course of later writes. Requests are served meanwhile.
//!
//! ```text
//! pin compacted revisions: copy visible revisions --> copy newer revisions
//!   --> lock apply: copy the rest, switch to the new disk --> remove the old disk
//! ```

use super::Store;
use super::compaction_gc::record_step;
use super::disk_space::copy_size;
use super::read::for_each_visible;
use super::shared::Shared;
use crate::crash_point::CrashPoint;
use crate::disk::{Disk, DiskError};
use crate::key_index::{Damaged, Record};
use crate::records::{DiskBuilder, Records, Revision};
use bytes::Bytes;
use parking_lot::MutexGuard;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::time::Instant;

/// Smaller databases are not defragmented automatically, unless space is short.
const SIZE_MIN: u64 = 64 << 20;
/// Least and most free disk space in bytes that a defragmentation leaves. With less than the least, the new database
/// would keep its batches in memory.
const FREE_MIN: u64 = 22 << 20;
const FREE_MAX: u64 = 48 << 20;
/// Maximum number of revisions left to copy when apply is locked.
const LOCKED_REVISIONS: u64 = 64;
/// Bytes of history read at once.
const HISTORY_BYTES: usize = 1 << 20;
/// Keys visited per step, while the index is locked.
const STEP: usize = 1024;
/// Retry interval while others read compacted revisions.
const RETRY: Duration = Duration::from_millis(20);

/// Fails when the defragmentation has to end.
type Check<'a> = &'a dyn Fn() -> Result<(), DefragmentError>;

/// Error of a defragmentation. The old database stays in use.
#[derive(Debug, thiserror::Error)]
pub enum DefragmentError {
    /// The disk has not enough free space for the copy.
    #[error("not enough disk space to defragment: {needed} bytes needed, {free} bytes free")]
    NoSpace {
        /// Needed space in bytes.
        needed: u64,
        /// Free space in bytes.
        free: u64,
    },
    /// A state database can't be read or written.
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// A record can't be read.
    #[error(transparent)]
    Damaged(#[from] Damaged),
    /// The member stops or installs a snapshot.
    #[error("defragmentation interrupted: the member stops or installs a snapshot")]
    Interrupted,
}

impl Store {
    /// Defragments the state database. Blocks until all of it is copied.
    ///
    /// # Errors
    /// [`DefragmentError`].
    pub fn defragment(&self) -> Result<(), DefragmentError> {
        defragment(&self.shared, &|| true)
    }
}

/// Whether a defragmentation would make the database much smaller, or write a state that exists only in memory, and
/// there is enough free space for it.
pub(super) fn is_worthwhile(shared: &Shared) -> Result<bool, DiskError> {
    let records = Arc::clone(&shared.state.read().records);

    let is_temporary = records.is_temporary();
    let size = records.size()?;
    let is_space_short = shared.is_space_short.load(Ordering::Relaxed);
    let size_min = if is_space_short { free_margin(shared) } else { SIZE_MIN };
    if size < size_min && !is_temporary {
        return Ok(false);
    }

    let visible = visible_bytes(shared, &records);
    let copy = if is_space_short { database_size(visible) } else { copy_size(visible) };
    let is_useful = is_temporary || frees_enough(size, copy, is_space_short);

    let needed = copy.saturating_add(free_margin(shared));
    Ok(is_useful && shared.free_after_making_room(needed)? >= needed)
}

/// Free disk space that a defragmentation leaves. Writes stop when only the reserve and the space for a copy are free,
/// so with a fixed amount, a member with a small reserve could never free any.
fn free_margin(shared: &Shared) -> u64 {
    let reserve = shared.reserve_bytes.load(Ordering::Relaxed);
    (reserve / 4).clamp(FREE_MIN, FREE_MAX)
}

/// Expected size of a new database with this many bytes of records. While space is short it must not be too high: the
/// removal of single records would be chosen, which first appends to the value files, and takes the space of the copy.
fn database_size(bytes: u64) -> u64 {
    bytes.saturating_add(bytes / 8)
}

/// Whether a copy frees half of the database, or a quarter when space is short. Otherwise it is cheaper to remove
/// single records.
fn frees_enough(size: u64, copy: u64, is_space_short: bool) -> bool {
    let freed_min = if is_space_short { size / 4 } else { size / 2 };
    size.saturating_sub(copy) >= freed_min
}

/// Fails unless `bytes` more can be copied.
fn check_space(shared: &Shared, bytes: u64) -> Result<(), DefragmentError> {
    let needed = database_size(bytes).saturating_add(free_margin(shared));
    let free = shared.free_after_making_room(needed)?;
    if free < needed { Err(DefragmentError::NoSpace { needed, free }) } else { Ok(()) }
}

/// Number of bytes that the visible revisions take in a copy.
fn visible_bytes(shared: &Shared, records: &Records) -> u64 {
    let mut compacted_bytes = 0;
    let mut from = Some(Bytes::new());
    while let Some(key) = from {
        let mut changes = Vec::new();
        let inner = shared.state.read();
        let compacted = inner.state.compacted;
        from = inner.state.index.walk(&key, STEP, |versions| changes.extend(versions.compacted(compacted)));
        drop(inner);

        compacted_bytes += records.stored_size_of(&changes);
    }
    records.stored_size().saturating_sub(compacted_bytes)
}

/// Defragments the state database while `is_running` returns true.
pub(super) fn defragment(shared: &Shared, is_running: &dyn Fn() -> bool) -> Result<(), DefragmentError> {
    // `remove_newest` and `retire` rely on the new database being the newest. `filling` keeps the installation of a
    // snapshot from creating another one.
    let mut copying = Some(shared.copying.lock());
    let _one_at_a_time = shared.filling.lock();

    let check = || {
        let interrupted =
            !is_running() || shared.installing.load(Ordering::SeqCst) > 0 || shared.is_stopped();
        if interrupted { Err(DefragmentError::Interrupted) } else { Ok(()) }
    };

    check()?;
    let records = Arc::clone(&shared.state.read().records);
    check_space(shared, visible_bytes(shared, &records))?;

    // Until the switch the new database has no metadata: after a crash, a start removes it and uses the old one.
    let volume = &shared.options.volume;
    let disk = volume.create()?;
    let before = match copy(shared, &disk, &check, &mut copying) {
        Ok(before) => before,
        Err(error) => {
            volume.remove_newest()?;
            return Err(error);
        }
    };
    CrashPoint::DefragmentSwitched.reach();

    let size = |records: &Records| records.size().unwrap_or_default();
    let size_before = size(&before);

    volume.retire()?;

    let after = Arc::clone(&shared.state.read().records);
    tracing::info!(size_before, size = size(&after), "defragmented the state database");
    Ok(())
}

/// Copies the state to an empty disk and switches to it. Returns the previous records. After an error they remain in
/// use.
fn copy(
    shared: &Shared,
    disk: &Arc<dyn Disk>,
    check: Check<'_>,
    copying: &mut Option<MutexGuard<'_, ()>>,
) -> Result<Arc<Records>, DefragmentError> {
    let pin = shared.pins.pin();

    let (compacted, revision, records) = {
        let inner = shared.state.read();
        (inner.state.compacted, inner.state.revision, Arc::clone(&inner.records))
    };

    let fill = DiskBuilder::new(Arc::clone(disk))?;
    let mut copy = Copy { shared, fill, records: Arc::clone(&records), through: revision, written: 0 };

    for_each_visible(shared, &records, compacted, revision, &mut |record| {
        check()?;
        copy.add(record)
    })?;
    CrashPoint::DefragmentCopied.reach();

    let newest = shared.state.read().state.revision;
    copy.copy_through(newest, check)?;
    // With a flush for each batch, the copy may be slower than the writes that it has to overtake.
    copy.fill.stop_flushing_batches();

    // Snapshots and hashes select records by the index, and the new database has no compacted revisions.
    let _no_other_pins = loop {
        check()?;
        copy.catch_up(LOCKED_REVISIONS, check)?;
        copy.fill.flush()?;
        if let Some(guard) = shared.pins.try_remove_as_owner(&pin) {
            break guard;
        }

        // A slow backup must not keep snapshots from freeing the log.
        drop(copying.take());
        std::thread::sleep(RETRY);
    };

    // Apply has to wait for the last sync, which this one makes short.
    disk.sync()?;

    // No entry is applied between the last copied revision and the switch, so the copy has them all.
    let before = {
        let _nothing_is_applied = shared.applying.lock();
        copy.catch_up(0, check)?;
        copy.switch(&**disk)?
    };

    // The new database has the revisions that the old one has not written yet.
    before.abandon();
    remove_uncopied(shared, compacted);
    Ok(before)
}

/// A copy in progress.
struct Copy<'a> {
    shared: &'a Shared,
    fill: DiskBuilder,
    records: Arc<Records>,
    /// Last copied revision.
    through: u64,
    /// Bytes of records in the new database.
    written: u64,
}

impl Copy<'_> {
    /// Copies a record. Ends before the disk is full, because the log and the database in use need space, too.
    fn add(&mut self, record: &Record) -> Result<(), DefragmentError> {
        self.fill.add(record)?;

        let written = self.fill.written_bytes();
        if written > self.written {
            self.written = written;
            self.shared.copied_bytes.store(copy_size(written), Ordering::Relaxed);
            check_space(self.shared, 0)?;
        }
        Ok(())
    }

    /// Copies newer revisions until at most `remaining` are missing.
    fn catch_up(&mut self, remaining: u64, check: Check<'_>) -> Result<(), DefragmentError> {
        loop {
            let revision = self.shared.state.read().state.revision;
            if revision - self.through <= remaining {
                return Ok(());
            }
            self.copy_through(revision, check)?;
        }
    }

    /// Copies newer revisions up to `last`.
    fn copy_through(&mut self, last: u64, check: Check<'_>) -> Result<(), DefragmentError> {
        while self.through < last {
            check()?;

            let history = self.records.history(self.through + 1, last, HISTORY_BYTES)?;
            for revision in &history.revisions {
                match revision {
                    Revision::Recent(changes) => {
                        changes.iter().try_for_each(|change| self.add(&change.record))?;
                    }
                    Revision::Read(records) => records.iter().try_for_each(|record| self.add(record))?,
                }
            }
            assert!(history.through > self.through, "the history contains at least one revision");
            self.through = history.through;
        }
        Ok(())
    }

    /// Replaces the records in use by the copy and returns them. Apply must be locked.
    fn switch(self, disk: &dyn Disk) -> Result<Arc<Records>, DefragmentError> {
        let shared = self.shared;
        let (metadata, leases) = {
            let inner = shared.state.read();
            (inner.metadata(), inner.leases())
        };

        self.records.wait_for_log(metadata.applied)?;

        let limits = shared.options.memory_limits.limits();
        let records = self.fill.complete(metadata, &leases, limits, Arc::clone(&shared.counters))?;

        // The new database is durable before the old one is given up. While there is no space for a snapshot, the old
        // one may be the only copy of the data.
        disk.sync()?;
        let mut inner = shared.state.write();
        Ok(std::mem::replace(&mut inner.records, Arc::new(records)))
    }
}

/// Removes from the index the revisions that were not copied because they were compacted at `compacted`.
fn remove_uncopied(shared: &Shared, compacted: u64) {
    let mut from = Some(Bytes::new());
    while let Some(key) = from {
        let started = Instant::now();
        let mut removed = 0;
        from = shared.state.write().state.index.compact(compacted, &key, STEP, |_| removed += 1);
        record_step(shared, started, removed);
    }
}
