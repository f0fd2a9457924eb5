//! Verifies the state database and the snapshots of a running member, a small part at a time.

use super::Store;
use crate::files::is_media_error;
use crate::key_index::{ChangeId, Damaged};
use crate::snapshots::{self, SnapshotError};
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;

impl Store {
    /// Describes the damage that was found in the state database, if any. Only a start repairs it.
    pub fn damage(&self) -> Option<String> {
        let of_writer = || self.shared.state.read().records.writer_damage().map(|error| error.to_string());
        self.shared.damage.get().map(Damaged::to_string).or_else(of_writer)
    }

    /// Whether somebody has deleted the newest snapshot, or a file of the state database. Blocks.
    ///
    /// # Errors
    /// An I/O error.
    pub(crate) fn has_deleted_files(&self) -> io::Result<bool> {
        let records = Arc::clone(&self.shared.state.read().records);
        let newest = self.newest_snapshot();
        Ok(records.has_deleted_files()? || newest.map_or(Ok(false), |newest| newest.is_deleted())?)
    }

    /// Whether there is work for [`verify_failed_read`](Self::verify_failed_read).
    pub fn has_failed_read(&self) -> bool {
        self.shared.state.read().records.has_failed_read()
    }

    /// Finds out whether the last read that has failed has run into [damage](Self::damage). Blocks.
    pub fn verify_failed_read(&self) {
        let failed_read = self.shared.state.read().records.take_failed_read();
        if let Some(Err(damaged)) = failed_read.map(|at| self.scrub_records(at, 0)) {
            self.shared.damage.get_or_init(|| damaged);
        }
    }

    /// Verifies about `bytes` of records from `from` on. Returns their size, and where the next step begins unless these
    /// were the last. Blocks.
    ///
    /// # Errors
    /// [`Damaged`].
    pub fn scrub_records(&self, from: ChangeId, bytes: u64) -> Result<(u64, Option<ChangeId>), Damaged> {
        let records = Arc::clone(&self.shared.state.read().records);
        match records.verify(from, bytes) {
            // A defragmentation or a snapshot has replaced the database, and may have removed its files.
            Err(_) if self.is_replaced(&records) => Ok((0, None)),
            outcome => outcome,
        }
    }

    /// Names of the snapshots that exist, and of the newest one even if it does not. Blocks.
    ///
    /// # Errors
    /// [`SnapshotError::Io`].
    pub fn snapshot_names(&self) -> Result<Vec<String>, SnapshotError> {
        let mut names = snapshots::complete_names(&*self.shared.options.snapshots)?;
        let newest = self.newest_snapshot().map(|newest| newest.name);
        names.extend(newest.filter(|newest| !names.contains(newest)));
        Ok(names)
    }

    /// Verifies about `bytes` of a snapshot from `offset` on. Returns where the next step begins, or `None` if none
    /// follows. A damaged snapshot is set aside, and is due to be replaced if it is the newest. Blocks.
    ///
    /// # Errors
    /// An I/O error that says nothing about the file, such as too many open files.
    pub fn scrub_snapshot(&self, name: &str, offset: u64, bytes: u64) -> Result<Option<u64>, SnapshotError> {
        let files = &*self.shared.options.snapshots;
        let newest = self.newest_snapshot().filter(|newest| newest.name == name);
        if newest.is_some() && self.is_newest_snapshot_unusable() {
            return Ok(None);
        }

        let error = match snapshots::verify_part(files, name, offset, bytes) {
            Err(error) => error,
            intact => return intact,
        };
        let is_missing = match &error {
            SnapshotError::Io { source, .. } if source.kind() == io::ErrorKind::NotFound => true,
            SnapshotError::Io { source, .. } if !is_media_error(source) => return Err(error),
            _ => false,
        };

        // A snapshot that is being written or installed removes the earlier ones, or takes their name. If the damage is
        // still there after that, the next pass finds it.
        let locks = (self.shared.copying.try_lock(), self.shared.filling.try_lock());
        let (Some(_nothing_is_written), Some(_nothing_is_installed)) = locks else { return Ok(None) };
        let is_unchanged = match &newest {
            Some(newest) => self.note_unusable(newest),
            None => !is_missing && self.newest_snapshot().is_none_or(|newest| newest.name != name),
        };
        if !is_unchanged {
            return Ok(None);
        }

        self.shared.counters.snapshots_damaged.fetch_add(1, Ordering::Relaxed);
        tracing::error!(%error, "a snapshot can't be used");
        // After an I/O error the newest one may still be good, and the only one. Its replacement removes it.
        if !is_missing && (newest.is_none() || !matches!(error, SnapshotError::Io { .. })) {
            snapshots::set_aside(files, name)?;
        }
        Ok(None)
    }

    fn is_replaced(&self, records: &Arc<crate::records::Records>) -> bool {
        // An installation removes the old database before it switches to the new one.
        self.shared.installing.load(Ordering::SeqCst) > 0
            || !Arc::ptr_eq(records, &self.shared.state.read().records)
    }
}
