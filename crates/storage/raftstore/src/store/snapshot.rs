//! Creating, reading and installing snapshots.

use super::read::for_each_visible;
use super::{InstallError, Store, open};
use crate::crash_point::CrashPoint;
use crate::histograms::SNAPSHOT_SAVE;
use crate::records::{Records, StateMetadata};
use crate::snapshots::{
    self, IncomingSnapshot, OlderSnapshot, Sink, SnapshotError, SnapshotFile, SnapshotHeader, SnapshotWriter,
};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use tokio::time::Instant;

impl Store {
    /// Creates a snapshot of the applied state. It is synced and verified when this returns, and only the newest two
    /// are kept. Blocks until everything is written and read back; requests are served meanwhile. If nothing was
    /// applied since the newest snapshot, that one is returned.
    ///
    /// # Errors
    /// [`SnapshotError`]; existing snapshots are not affected.
    pub fn snapshot(&self) -> Result<SnapshotFile, SnapshotError> {
        let _one_at_a_time = self.shared.copying.lock();
        // Keeps the revisions of the snapshot readable until it is written.
        let _pin = self.shared.pins.pin();
        let (header, records) = self.header()?;

        let applied = header.metadata.applied.unwrap_or_default();
        if !self.is_newest_snapshot_unusable()
            && let Some(newest) = self.newest_snapshot()
            && newest.entry_id == applied
        {
            return Ok(newest);
        }

        // A start that finds the state database behind the newest snapshot has to rebuild it. The flush also waits until
        // the log has synced the entries of this snapshot.
        records.flush().map_err(SnapshotError::Disk)?;

        // Only now: the copy that this one has waited for may have taken the space.
        self.make_space_for_snapshot()?;

        let compacted = header.metadata.compacted;
        let revision = header.metadata.revision;
        let files = &*self.shared.options.snapshots;
        let started = Instant::now();
        let snapshot = snapshots::write::<SnapshotError>(files, &header, &self.shared.copied_bytes, |add| {
            for_each_visible(&self.shared, &records, compacted, revision, &mut |record| add(record))
        })?;

        metrics::histogram!(SNAPSHOT_SAVE).record(started.elapsed());
        self.shared.counters.snapshots_written.fetch_add(1, Ordering::Relaxed);
        self.note_newest(&snapshot);
        Ok(snapshot)
    }

    /// Makes sure that a verified snapshot has the applied state. Blocks.
    ///
    /// # Errors
    /// [`SnapshotError`].
    pub fn verified_snapshot(&self) -> Result<(), SnapshotError> {
        let before = self.newest_snapshot();
        let snapshot = self.snapshot()?;
        // A new one was just read back.
        if before.is_some_and(|before| before.is_same(&snapshot)) {
            self.replace_if_damaged(&snapshot)?;
        }
        Ok(())
    }

    /// Verifies a snapshot. One that is damaged or can't be read is replaced by a new one (see [`Store::snapshot`]),
    /// and a damaged one is set aside. Returns whether it was unusable. Blocks.
    ///
    /// # Errors
    /// [`SnapshotError`] if no new snapshot can be created; the damaged one stays the newest then.
    pub fn replace_if_damaged(&self, snapshot: &SnapshotFile) -> Result<bool, SnapshotError> {
        // The open file stays readable even if it was deleted.
        let opened = self.shared.options.snapshots.open(&snapshot.name);
        let exists = opened.map_err(|source| SnapshotError::Io { file: snapshot.name.clone(), source });
        let Err(error) = snapshot.verify().and(exists) else { return Ok(false) };
        let is_newest = self.note_unusable(snapshot);
        if !is_newest {
            return Ok(true);
        }

        self.shared.counters.snapshots_damaged.fetch_add(1, Ordering::Relaxed);
        tracing::error!(%error, "snapshot is damaged on disk; creating a new one");
        // After an I/O error it may still be good, and the only one.
        if !matches!(error, SnapshotError::Io { .. })
            && let Err(error) = snapshots::set_aside(&*self.shared.options.snapshots, &snapshot.name)
        {
            // It may have been set aside by an earlier attempt that could not create a new one.
            tracing::warn!(%error, name = snapshot.name, "can't set a damaged snapshot aside");
        }

        self.snapshot()?;
        Ok(true)
    }

    /// Writes a snapshot of the applied state to `sink` instead of a file. Compacted revisions are not removed
    /// meanwhile, so `sink` must fail rather than wait for long. Blocks.
    ///
    /// # Errors
    /// [`SnapshotError`], and errors of `sink`.
    pub(crate) fn stream_snapshot(&self, sink: Sink<'_>) -> Result<(), SnapshotError> {
        let _pin = self.shared.pins.pin();
        let (header, records) = self.header()?;

        let mut writer = SnapshotWriter::begin(sink, &header)?;
        let StateMetadata { compacted, revision, .. } = header.metadata;
        for_each_visible(&self.shared, &records, compacted, revision, &mut |record| writer.add(record))?;
        writer.finish()
    }

    /// Returns the header of a snapshot and the records to write.
    fn header(&self) -> Result<(SnapshotHeader, Arc<Records>), SnapshotError> {
        let inner = self.shared.state.read();
        self.shared.unless_stopped(())?;
        if inner.applied.is_none() {
            return Err(SnapshotError::Empty);
        }

        let header = SnapshotHeader { metadata: inner.metadata(), leases: inner.leases() };
        Ok((header, Arc::clone(&inner.records)))
    }

    /// The newest snapshot.
    pub fn newest_snapshot(&self) -> Option<SnapshotFile> {
        self.newest.lock().clone()
    }

    /// Whether the newest snapshot is damaged or can't be read, and was not replaced yet.
    pub fn is_newest_snapshot_unusable(&self) -> bool {
        self.shared.is_snapshot_unusable.load(Ordering::Relaxed)
    }

    /// The snapshot before the newest one.
    ///
    /// # Errors
    /// [`SnapshotError::Io`].
    pub fn older_snapshot(&self) -> Result<Option<OlderSnapshot>, SnapshotError> {
        snapshots::older(&*self.shared.options.snapshots)
    }

    /// Removes all snapshots but the newest one, which the caller must have verified. Blocks.
    ///
    /// # Errors
    /// [`SnapshotError::Io`].
    pub fn remove_older_snapshot(&self) -> Result<(), SnapshotError> {
        snapshots::sync_and_prune(&*self.shared.options.snapshots, 1)
    }

    /// Begins to receive a snapshot from another member, to be installed with [`Store::install`].
    ///
    /// # Errors
    /// [`SnapshotError::Io`].
    pub fn receive(&self) -> Result<IncomingSnapshot, SnapshotError> {
        IncomingSnapshot::begin(Arc::clone(&self.shared.options.snapshots))
    }

    /// Replaces the whole state by a snapshot, atomically for readers. Watches continue. Blocks, and no entry is
    /// applied meanwhile. Does nothing if the snapshot is not newer than the applied state.
    ///
    /// The log must already begin after the snapshot. If the process ends, the next start completes the installation.
    ///
    /// # Errors
    /// [`InstallError`]; the applied state stays as it is, but the next start may use the snapshot.
    pub fn install(&self, received: &SnapshotFile) -> Result<(), InstallError> {
        // First, because a running defragmentation holds `filling`, and this interrupts it.
        let _waiting = InstallGuard::begin(&self.shared.installing);
        let _no_other_disk_is_filled = self.shared.filling.lock();
        let _nothing_is_applied = self.shared.applying.lock();

        if self.applied().is_some_and(|applied| applied.index >= received.entry_id.index) {
            return Ok(());
        }

        let installed = received.keep()?;

        // The new state database needs the space of the earlier snapshots, which is freed when they are closed.
        self.note_newest(&installed);
        self.remove_older_snapshot()?;

        let shared = &self.shared;
        let restored = open::from_snapshot(&shared.options, &shared.counters, &installed)?;
        CrashPoint::SnapshotInstallWritten.reach();

        let revision = restored.state.revision;
        let before = {
            let mut current = shared.state.write();
            shared.announce_rights(&restored.state.rights);
            std::mem::replace(&mut *current, restored)
        };

        before.records.abandon();
        // The groups have not seen the revisions in the snapshot, so watchers have to read them from the history.
        shared.watcher_groups.reset(revision);
        self.compaction_gc.wake();
        Ok(())
    }

    /// Marks the newest snapshot as unusable if it is `snapshot`. Returns whether it is.
    pub(super) fn note_unusable(&self, snapshot: &SnapshotFile) -> bool {
        let newest = self.newest.lock();
        let is_newest = newest.as_ref().is_some_and(|newest| newest.is_same(snapshot));
        if is_newest {
            self.shared.is_snapshot_unusable.store(true, Ordering::Relaxed);
        }
        is_newest
    }

    fn note_newest(&self, snapshot: &SnapshotFile) {
        let mut newest = self.newest.lock();
        if newest.as_ref().is_none_or(|newest| newest.entry_id.index <= snapshot.entry_id.index) {
            *newest = Some(snapshot.clone());
            self.shared.is_snapshot_unusable.store(false, Ordering::Relaxed);
        }
    }
}

/// Interrupts defragmentations while it exists.
struct InstallGuard<'a>(&'a AtomicUsize);

impl InstallGuard<'_> {
    fn begin(installing: &AtomicUsize) -> InstallGuard<'_> {
        installing.fetch_add(1, Ordering::SeqCst);
        InstallGuard(installing)
    }
}

impl Drop for InstallGuard<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::SeqCst);
    }
}
