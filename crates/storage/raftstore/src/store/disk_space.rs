//! Disk space for copies of the state. A snapshot frees the log and a defragmentation the old database, but each first
//! writes a copy of the data. The member keeps that much space free.

use super::Store;
use super::shared::Shared;
use crate::disk::DiskError;
use crate::files::removal;
use crate::snapshots::SnapshotError;
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// Size of a new state database with this many bytes of records in sled. With value files it is smaller, and so is a
/// snapshot.
pub(super) fn copy_size(bytes: u64) -> u64 {
    bytes.saturating_add(bytes / 2)
}

/// Free bytes below which a disk is exhausted: neither entries nor snapshots are written.
pub(crate) fn exhausted_below(reserve: u64) -> u64 {
    reserve / 8
}

/// Deletes files that the member can do without, until a number of bytes is free.
pub(super) struct MakeRoom(Box<dyn Fn(u64) + Send + Sync>);

impl fmt::Debug for MakeRoom {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("MakeRoom")
    }
}

impl Shared {
    fn make_room(&self, bytes: u64) {
        if let Some(MakeRoom(make_room)) = self.make_room.get() {
            make_room(bytes);
        }
    }

    /// Free disk space in bytes, after the member has tried to make it `needed`. Blocks.
    pub(super) fn free_after_making_room(&self, needed: u64) -> Result<u64, DiskError> {
        let free = || Ok(self.options.volume.free()?.unwrap_or(u64::MAX));
        if free()? < needed {
            self.make_room(needed);
        }
        free()
    }
}

impl Store {
    /// Size of the state database's files in bytes.
    ///
    /// # Errors
    /// [`DiskError`].
    pub fn file_size(&self) -> Result<u64, DiskError> {
        let records = Arc::clone(&self.shared.state.read().records);
        records.size()
    }

    /// Number of bytes that the records in use take on disk, after compression.
    pub fn stored_size(&self) -> u64 {
        let records = Arc::clone(&self.shared.state.read().records);
        records.stored_size()
    }

    /// Free disk space in bytes that is needed to receive and install a snapshot of `bytes`. The earlier snapshot is
    /// removed between the two steps.
    pub fn space_for_install(&self, bytes: u64) -> u64 {
        let replaced = match self.newest_snapshot() {
            Some(snapshot) if !self.is_newest_snapshot_unusable() => snapshot.size,
            Some(_) | None => 0,
        };
        bytes.saturating_add(copy_size(bytes).saturating_sub(replaced))
    }

    /// Sets the reserve of disk space in bytes, of which copies of the state must leave a part free.
    pub fn set_reserve(&self, bytes: u64) {
        self.shared.reserve_bytes.store(bytes, Ordering::Relaxed);
    }

    /// Sets the function that is asked for a number of free bytes before a copy of the state is written.
    ///
    /// # Panics
    /// If it is called twice.
    pub fn make_room_with(&self, make_room: impl Fn(u64) + Send + Sync + 'static) {
        self.shared.make_room.set(MakeRoom(Box::new(make_room))).expect("a store belongs to one member");
    }

    /// Lets the member make room, if it can, so that this many bytes can be written before the disk is exhausted. Blocks.
    pub(crate) fn make_room(&self, bytes: u64) {
        self.shared.make_room(self.before_exhaustion(bytes));
    }

    fn before_exhaustion(&self, bytes: u64) -> u64 {
        bytes.saturating_add(exhausted_below(self.shared.reserve_bytes.load(Ordering::Relaxed)))
    }

    /// Fails unless a snapshot fits on the disk, if necessary in place of files that the member can do without.
    pub(super) fn make_space_for_snapshot(&self) -> Result<(), SnapshotError> {
        let needed = self.before_exhaustion(self.stored_size());
        match self.shared.free_after_making_room(needed).map_err(SnapshotError::Disk)? {
            free if free < needed => Err(SnapshotError::NoSpace { needed, free }),
            _ => Ok(()),
        }
    }

    /// Free disk space in bytes that a copy of the state needs, or the rest of the one in progress.
    pub fn space_for_copy(&self) -> u64 {
        let copied = self.shared.copied_bytes.load(Ordering::Relaxed);
        copy_size(self.stored_size()).saturating_sub(copied + removal::pending_bytes())
    }

    /// Reports that the files which the last copy replaces are removed, so that the next one needs all its space again.
    pub fn note_copy_settled(&self) {
        if !self.shared.copying.is_locked() && !self.shared.filling.is_locked() {
            self.shared.copied_bytes.store(0, Ordering::Relaxed);
        }
    }

    /// Reports whether disk space is short. While it is, the state database is defragmented earlier.
    pub fn set_space_short(&self, is_short: bool) {
        let was_short = self.shared.is_space_short.swap(is_short, Ordering::Relaxed);
        if is_short && !was_short {
            self.reconsider_defragmentation();
        }
    }

    /// Decides again, in the background, whether a defragmentation is worthwhile and possible.
    pub fn reconsider_defragmentation(&self) {
        self.compaction_gc.wake();
    }
}
