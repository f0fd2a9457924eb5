//! Disk space for copies of the state. A snapshot frees the log and a defragmentation the old database, but each first
//! writes a copy of the data. The node keeps that much space free.

use super::Store;
use crate::disk::DiskError;
use crate::files::removal;
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// Size of a new state database with this many bytes of records. A snapshot of them is smaller.
pub(super) fn copy_size(bytes: u64) -> u64 {
    bytes.saturating_add(bytes / 2)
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
        self.shared.state.read().records.stored_size()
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
            self.compaction_gc.wake();
        }
    }
}
