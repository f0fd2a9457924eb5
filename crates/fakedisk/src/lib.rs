//! A member's data directory in memory, for the tests of `raftstore` and the simulation: it loses data that was not
//! synced, returns errors, and can be slow or full.

mod faulty;
mod log_writes;
mod read_errors;
mod space;

pub use log_writes::LogWrites;
pub use read_errors::ReadErrors;
pub use space::{PLENTY, Space};

use faulty::Faulty;
use parking_lot::Mutex;
use pintle_raftstore::disk::{MemoryVolume, Volume};
use pintle_raftstore::executor::Device;
use pintle_raftstore::files::{Files, MemoryFiles};
use pintle_raftstore::node::{BootstrapState, DataDir, DataDirError, Identity};
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// Disk of a member. A clone has the same contents.
#[derive(Clone, Debug, Default)]
pub struct Disk {
    /// Segments of the log.
    pub log: MemoryFiles,
    /// Snapshot files.
    pub snapshots: MemoryFiles,
    /// State database.
    pub volume: MemoryVolume,
    /// Decides which reads fail.
    pub read_errors: ReadErrors,
    /// Speed of the log.
    pub log_writes: Arc<LogWrites>,
    /// Free space.
    pub space: Arc<Space>,
    /// Written once, and synced before any other write.
    pub identity: Arc<Mutex<Option<(Identity, BootstrapState)>>>,
    /// Whether the member has recorded that it has a log.
    pub has_log: Arc<AtomicBool>,
    /// Contents of the log while its disk is not mounted.
    pub unmounted: Option<MemoryFiles>,
}

impl Disk {
    /// Contents after the process was killed.
    pub fn after_exit(&self) -> Disk {
        Disk {
            log: self.log.after_exit(),
            snapshots: self.snapshots.after_exit(),
            volume: self.volume.after_crash(None),
            ..self.restarted()
        }
    }

    /// Contents after a power loss. `keeps` decides for each write that was not synced.
    pub fn after_power_loss(&self, mut keeps: impl FnMut() -> bool) -> Disk {
        Disk {
            log: self.log.after_power_loss(&mut keeps),
            snapshots: self.snapshots.after_power_loss(&mut keeps),
            volume: self.volume.after_crash(Some(&mut keeps)),
            ..self.restarted()
        }
    }

    /// ID of the member that it belongs to.
    pub fn member(&self) -> Option<u64> {
        self.identity.lock().as_ref().map(|(identity, _)| identity.member)
    }

    /// Whether an operation has failed since the process started.
    pub fn has_failed(&self) -> bool {
        self.log.failures() + self.snapshots.failures() + self.read_errors.failures() > 0
    }

    /// Whether it works, and its member may vote.
    pub fn is_healthy(&self) -> bool {
        let may_vote = matches!(self.bootstrap_state(), Ok(BootstrapState::Complete | BootstrapState::Alone));
        let is_full = self.space.free.load(Ordering::Relaxed) == 0;
        may_vote && !is_full && self.log.failures() == 0 && !self.read_errors.are_pending()
    }

    /// Makes the disk full, or frees its space.
    pub fn set_full(&self, full: bool) {
        self.set_free(if full { 0 } else { PLENTY });
        self.volume.set_full(full);
    }

    /// Sets how many bytes other programs leave free. Only the measurement changes; no write fails.
    pub fn set_free(&self, bytes: u64) {
        self.space.free.store(bytes, Ordering::Relaxed);
    }

    /// Size of the log and the snapshots in bytes.
    pub fn files_bytes(&self) -> u64 {
        let size = |files: &MemoryFiles| -> u64 {
            let names = files.list().unwrap_or_default();
            // A file may be removed meanwhile.
            names.iter().filter_map(|name| files.open(name).ok()?.size().ok()).sum()
        };
        size(&self.log) + size(&self.snapshots)
    }

    /// Number of snapshot files, also incomplete ones.
    pub fn snapshot_count(&self) -> usize {
        self.snapshots.list().unwrap_or_default().len()
    }

    /// Unmounts the disk of the log. Returns whether the member must detect this.
    pub fn unmount_log(&mut self) -> bool {
        let must_miss = self.has_log.load(Ordering::Relaxed) && self.unmounted.is_none();
        if must_miss {
            self.unmounted = Some(std::mem::take(&mut self.log));
        }
        must_miss
    }

    /// Mounts the disk of the log again. Returns false if it was mounted.
    pub fn mount_log(&mut self) -> bool {
        let Some(log) = self.unmounted.take() else { return false };
        self.log = log;
        true
    }

    /// Whether the disk of the log is mounted.
    pub fn has_all_mounted(&self) -> bool {
        self.unmounted.is_none()
    }

    /// What a restart keeps besides the files and the database. Faults end with it.
    fn restarted(&self) -> Disk {
        Disk {
            identity: Arc::new(Mutex::new(self.identity.lock().clone())),
            has_log: Arc::new(AtomicBool::new(self.has_log.load(Ordering::Relaxed))),
            unmounted: self.unmounted.clone(),
            space: Arc::new(Space {
                free: self.space.free.load(Ordering::Relaxed).into(),
                ..Space::default()
            }),
            ..Disk::default()
        }
    }
}

impl DataDir for Disk {
    fn path(&self) -> PathBuf {
        PathBuf::from("memory")
    }

    fn identity(&self) -> Result<Option<Identity>, DataDirError> {
        Ok(self.identity.lock().as_ref().map(|(identity, _)| identity.clone()))
    }

    fn bootstrap_state(&self) -> Result<BootstrapState, DataDirError> {
        let identity = self.identity.lock();
        Ok(identity.as_ref().map_or(BootstrapState::Pending, |(_, bootstrap_state)| *bootstrap_state))
    }

    fn write_identity(
        &self,
        identity: &Identity,
        bootstrap_state: BootstrapState,
    ) -> Result<(), DataDirError> {
        *self.identity.lock() = Some((identity.clone(), bootstrap_state));
        Ok(())
    }

    fn has_log(&self) -> Result<bool, DataDirError> {
        Ok(self.has_log.load(Ordering::Relaxed))
    }

    fn record_log(&self) -> Result<(), DataDirError> {
        self.has_log.store(true, Ordering::Relaxed);
        Ok(())
    }

    fn log_files(&self) -> Result<Arc<dyn Files>, DataDirError> {
        Ok(Arc::new(Faulty::new(self, Device::Log, self.log.clone())))
    }

    fn snapshot_files(&self) -> Result<Arc<dyn Files>, DataDirError> {
        Ok(Arc::new(Faulty::new(self, Device::Snapshots, self.snapshots.clone())))
    }

    fn volume(&self, _: u64) -> Result<Arc<dyn Volume>, DataDirError> {
        Ok(Arc::new(Faulty::new(self, Device::State, self.volume.clone())))
    }

    fn free(&self) -> io::Result<u64> {
        self.space.measurements.fetch_add(1, Ordering::Relaxed);

        let mut used = self.space.reserved.load(Ordering::Relaxed);
        if self.space.counts_files.load(Ordering::Relaxed) {
            used += self.files_bytes();
        }
        Ok(self.space.free.load(Ordering::Relaxed).saturating_sub(used))
    }

    fn set_reserve(&self, bytes: u64) -> io::Result<u64> {
        let reserved = if self.space.can_reserve { bytes } else { 0 };
        self.space.reserved.store(reserved, Ordering::Relaxed);
        Ok(reserved)
    }
}
