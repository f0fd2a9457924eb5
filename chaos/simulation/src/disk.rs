//! Simulated disk: it loses data that was not synced, returns errors, and can be full.

mod read_errors;

use crate::random::Random;
use parking_lot::Mutex;
use pintle_raftstore::disk::{MemoryVolume, Volume};
use pintle_raftstore::executor::Device;
use pintle_raftstore::files::{Files, MemoryFiles};
use pintle_raftstore::node::{BootstrapState, DataDir, DataDirError, Identity};
use read_errors::ReadErrors;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// Free space of a disk that is not full, in bytes.
const FREE: u64 = 1 << 40;

/// Disk of a node.
#[derive(Clone, Debug, Default)]
pub(crate) struct Disk {
    pub(crate) log: MemoryFiles,
    pub(crate) snapshots: MemoryFiles,
    pub(crate) volume: MemoryVolume,
    pub(crate) read_errors: ReadErrors,
    /// Written once, and synced before any other write.
    identity: Arc<Mutex<Option<(Identity, BootstrapState)>>>,
    has_log: Arc<AtomicBool>,
    /// Contents of the log while its disk is not mounted.
    unmounted: Option<MemoryFiles>,
    full: Arc<AtomicBool>,
}

impl Disk {
    /// Contents after the process was killed.
    pub(crate) fn after_exit(&self) -> Disk {
        Disk {
            log: self.log.after_exit(),
            snapshots: self.snapshots.after_exit(),
            volume: self.volume.after_crash(None),
            ..self.same()
        }
    }

    /// Contents after a power loss.
    pub(crate) fn after_power_loss(&self, random: &mut Random) -> Disk {
        let kept = random.below(5);
        let mut keeps = || random.below(4) < kept;
        Disk {
            log: self.log.after_power_loss(&mut keeps),
            snapshots: self.snapshots.after_power_loss(&mut keeps),
            volume: self.volume.after_crash(Some(&mut keeps)),
            ..self.same()
        }
    }

    /// ID of the member that it belongs to.
    pub(crate) fn member(&self) -> Option<u64> {
        self.identity.lock().as_ref().map(|(identity, _)| identity.member)
    }

    /// Whether an operation has failed since the process started.
    pub(crate) fn has_failed(&self) -> bool {
        self.log.failures() + self.snapshots.failures() + self.read_errors.failures() > 0
    }

    /// Whether it works, and its member may vote.
    pub(crate) fn is_healthy(&self) -> bool {
        let may_vote = matches!(self.bootstrap_state(), Ok(BootstrapState::Complete | BootstrapState::Alone));
        let is_full = self.full.load(Ordering::Relaxed);
        may_vote && !is_full && self.log.failures() == 0 && !self.read_errors.are_pending()
    }

    /// Makes the disk full, or frees its space.
    pub(crate) fn set_full(&self, full: bool) {
        self.full.store(full, Ordering::Relaxed);
        self.volume.set_full(full);
    }

    /// Flips a bit of the latest snapshot. Returns its name.
    pub(crate) fn damage_newest_snapshot(&self, random: &mut Random) -> Option<String> {
        let names = self.snapshots.list().ok()?;
        let newest = names.into_iter().filter(|name| name.ends_with(".snapshot")).max()?;
        let size = self.snapshots.bytes(&newest).len() as u64;
        self.snapshots.flip(&newest, usize::try_from(random.below(size.max(1))).ok()?);
        Some(newest)
    }

    /// Flips a bit of the state. Returns false if there is none.
    pub(crate) fn damage_state(&self, random: &mut Random) -> bool {
        let Some(disk) = self.volume.newest() else { return false };
        let mut done = false;
        disk.damage(|map| {
            let index = usize::try_from(random.below((map.len() as u64).max(1))).unwrap_or_default();
            if let Some(value) = map.values_mut().nth(index).filter(|value| !value.is_empty()) {
                let at = usize::try_from(random.below(value.len() as u64)).unwrap_or_default();
                value[at] ^= 0x10;
                done = true;
            }
        });
        done
    }

    /// Unmounts the disk of the log. Returns whether the node must detect this.
    pub(crate) fn unmount_log(&mut self) -> bool {
        let must_miss = self.has_log.load(Ordering::Relaxed) && self.unmounted.is_none();
        if must_miss {
            self.unmounted = Some(std::mem::take(&mut self.log));
        }
        must_miss
    }

    /// Mounts the disk of the log again. Returns false if it was mounted.
    pub(crate) fn mount_log(&mut self) -> bool {
        let log = self.unmounted.take();
        let was_away = log.is_some();
        if let Some(log) = log {
            self.log = log;
        }
        was_away
    }

    pub(crate) fn has_all_mounted(&self) -> bool {
        self.unmounted.is_none()
    }

    /// Size of a log record that exceeds `max` although it could have been split; `None` if there is no such record.
    pub(crate) fn oversized_record(&self, max: usize) -> Option<usize> {
        let files = self.log.list().ok()?;
        files.iter().find_map(|name| oversized_record(&self.log.bytes(name), max))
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

/// Same as [`Disk::oversized_record`], for one segment. The format of records is `length | checksum | kind |
/// operations`.
fn oversized_record(mut segment: &[u8], max: usize) -> Option<usize> {
    /// Header, kind, index and checksum of an entry, and small operations that may follow it.
    const OVERHEAD: usize = 128;
    let number = |bytes: &[u8], at: usize| {
        let bytes = bytes.get(at..at + 4)?.try_into().ok()?;
        usize::try_from(u32::from_le_bytes(bytes)).ok()
    };
    loop {
        let length = number(segment, 0).filter(|length| *length > 0)?;
        let (record, rest) = segment.split_at_checked(8 + length)?;
        let first_entry = match record.get(8..10) {
            Some([2, 1]) => number(record, 22),
            // A compressed group, which is longer than a record only if it has a single entry.
            Some([2, 6]) if number(record, 14) > Some(max) => number(record, 10),
            _ => None,
        };
        let first_entry = first_entry.unwrap_or_default();
        if record.len() > max.max(first_entry) + OVERHEAD {
            return Some(record.len());
        }
        segment = rest;
    }
}
