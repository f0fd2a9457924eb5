//! How far a log is synced, for the writers of other files.
//!
//! A member applies an entry when a majority has synced it, and that majority need not include this member. So memory may
//! be ahead of the log. The state database and the snapshots may not, because a start could not tell them from the files
//! of another directory.

use super::LogError;
use parking_lot::{Condvar, Mutex};
use std::sync::OnceLock;

/// The entries that a log has synced.
pub struct SyncedEntries {
    progress: Mutex<Progress>,
    changed: Condvar,
    /// Writes what is queued in a simulation, whose only thread can't wait for the writer.
    pub(super) write_queued: OnceLock<Box<dyn Fn() + Send + Sync>>,
}

#[derive(Debug)]
struct Progress {
    /// All entries before this index are synced or purged.
    end: u64,
    /// Why no further entry will be synced.
    stopped: Option<LogError>,
}

impl SyncedEntries {
    pub(super) fn new(end: u64) -> SyncedEntries {
        let progress = Mutex::new(Progress { end, stopped: None });
        SyncedEntries { progress, changed: Condvar::new(), write_queued: OnceLock::new() }
    }

    /// Blocks until the entry at `index` is synced. The entry must have been appended. This causes no sync of its own.
    ///
    /// # Errors
    /// [`LogError`] if the entry will never be synced.
    pub fn wait_for(&self, index: u64) -> Result<(), LogError> {
        if let Some(write_queued) = self.write_queued.get().filter(|_| self.progress.lock().end <= index) {
            write_queued();
        }

        let mut progress = self.progress.lock();
        while progress.end <= index {
            if let Some(error) = &progress.stopped {
                return Err(error.clone());
            }
            assert!(self.write_queued.get().is_none(), "entry {index} was applied, but never appended");
            self.changed.wait(&mut progress);
        }
        Ok(())
    }

    pub(super) fn set_end(&self, end: u64) {
        self.progress.lock().end = end;
        self.changed.notify_all();
    }

    pub(super) fn stop(&self, error: LogError) {
        self.progress.lock().stopped.get_or_insert(error);
        self.changed.notify_all();
    }
}

impl std::fmt::Debug for SyncedEntries {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("SyncedEntries").field("progress", &self.progress).finish_non_exhaustive()
    }
}
