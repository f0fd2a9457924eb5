//! Simulated disk: it loses data that was not synced, returns errors, and can be full.

mod read_errors;

pub use read_errors::ReadErrors;

use parking_lot::Mutex;
use pintle_raftstore::disk::{MemoryVolume, Volume};
use pintle_raftstore::executor::Device;
use pintle_raftstore::files::{Files, MemoryFiles};
use pintle_raftstore::node::{BootstrapState, DataDir, DataDirError, Identity};
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// Free space of a disk that is not full, in bytes.
const FREE: u64 = 1 << 40;

/// Disk of a node.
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
    /// Written once, and synced before any other write.
    identity: Arc<Mutex<Option<(Identity, BootstrapState)>>>,
    has_log: Arc<AtomicBool>,
    /// Contents of the log while its disk is not mounted.
    unmounted: Option<MemoryFiles>,
    full: Arc<AtomicBool>,
}

impl Disk {
    /// Contents after the process was killed.
    pub fn after_exit(&self) -> Disk {
        Disk {
            log: self.log.after_exit(),
            snapshots: self.snapshots.after_exit(),
            volume: self.volume.after_crash(None),
            ..self.same()
        }
    }

    /// Contents after a power loss. `keeps` decides for each write that was not synced.
    pub fn after_power_loss(&self, mut keeps: impl FnMut() -> bool) -> Disk {
        Disk {
            log: self.log.after_power_loss(&mut keeps),
            snapshots: self.snapshots.after_power_loss(&mut keeps),
            volume: self.volume.after_crash(Some(&mut keeps)),
            ..self.same()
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
        let is_full = self.full.load(Ordering::Relaxed);
        may_vote && !is_full && self.log.failures() == 0 && !self.read_errors.are_pending()
    }

    /// Makes the disk full, or frees its space.
    pub fn set_full(&self, full: bool) {
        self.full.store(full, Ordering::Relaxed);
        self.volume.set_full(full);
    }

    /// Unmounts the disk of the log. Returns whether the node must detect this.
    pub fn unmount_log(&mut self) -> bool {
        let must_miss = self.has_log.load(Ordering::Relaxed) && self.unmounted.is_none();
        if must_miss {
            self.unmounted = Some(std::mem::take(&mut self.log));
        }
        must_miss
    }

    /// Mounts the disk of the log again. Returns false if it was mounted.
    pub fn mount_log(&mut self) -> bool {
        let log = self.unmounted.take();
        let was_away = log.is_some();
        if let Some(log) = log {
            self.log = log;
        }
        was_away
    }

    /// Whether the disk of the log is mounted.
    pub fn has_all_mounted(&self) -> bool {
        self.unmounted.is_none()
    }

    fn same(&self) -> Disk {
        Disk {
            identity: Arc::new(Mutex::new(self.identity.lock().clone())),
            has_log: Arc::new(AtomicBool::new(self.has_log.load(Ordering::Relaxed))),
            unmounted: self.unmounted.clone(),
            full: Arc::new(AtomicBool::new(self.full.load(Ordering::Relaxed))),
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
        Ok(self
            .identity
            .lock()
            .as_ref()
            .map_or(BootstrapState::Pending, |(_, bootstrap_state)| *bootstrap_state))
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
        Ok(self.read_errors.wrap(Device::Log, Arc::new(self.log.clone())))
    }

    fn snapshot_files(&self) -> Result<Arc<dyn Files>, DataDirError> {
        Ok(self.read_errors.wrap(Device::Snapshots, Arc::new(self.snapshots.clone())))
    }

    fn volume(&self, _: u64) -> Result<Arc<dyn Volume>, DataDirError> {
        Ok(self.read_errors.wrap(Device::State, Arc::new(self.volume.clone())))
    }

    fn free(&self) -> io::Result<u64> {
        Ok(if self.full.load(Ordering::Relaxed) { 0 } else { FREE })
    }
}
