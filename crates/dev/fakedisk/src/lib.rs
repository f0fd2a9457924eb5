//! A member's data directory in memory, for the tests of `raftstore` and the simulation: it loses data that was not
//! synced, returns errors, and can be slow or full.

mod faulty;

pub use faulty::{LogWrites, PLENTY, ReadErrors, Space};

use faulty::Faulty;
use pintle_raftstore::disk::{MemoryVolume, Volume};
use pintle_raftstore::executor::Device;
use pintle_raftstore::files::{Expendable, Files, MemoryFiles, Room, RoomMade};
use pintle_raftstore::node::{DataDir, DataDirError, MemberFile, Part};
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// Disk of a member. A clone has the same contents.
#[derive(Clone, Debug)]
pub struct Disk {
    /// `member.json` with its copy, and the witness of the log.
    pub root: MemoryFiles,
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
}

impl Default for Disk {
    fn default() -> Disk {
        Disk {
            root: MemoryFiles::new(),
            log: MemoryFiles::new(),
            snapshots: MemoryFiles::new(),
            volume: MemoryVolume::with_value_files(),
            read_errors: ReadErrors::default(),
            log_writes: Arc::default(),
            space: Arc::default(),
        }
    }
}

impl Disk {
    /// Contents after the process was killed.
    pub fn after_exit(&self) -> Disk {
        Disk {
            root: self.root.after_exit(),
            log: self.log.after_exit(),
            snapshots: self.snapshots.after_exit(),
            volume: self.volume.after_crash(None),
            ..self.restarted()
        }
    }

    /// Contents after a power loss. `keeps` decides for each write that was not synced.
    pub fn after_power_loss(&self, mut keeps: impl FnMut() -> bool) -> Disk {
        Disk {
            root: self.root.after_power_loss(&mut keeps),
            log: self.log.after_power_loss(&mut keeps),
            snapshots: self.snapshots.after_power_loss(&mut keeps),
            volume: self.volume.after_crash(Some(&mut keeps)),
            ..self.restarted()
        }
    }

    /// ID of the member that it belongs to.
    pub fn member(&self) -> Option<u64> {
        Some(MemberFile::open(self).ok()?.identity()?.member)
    }

    /// Whether an operation has failed since the process started.
    pub fn has_failed(&self) -> bool {
        self.log.failures() + self.snapshots.failures() + self.read_errors.failures() > 0
    }

    /// Whether it works.
    pub fn is_healthy(&self) -> bool {
        let is_full = self.space.free.load(Ordering::Relaxed) == 0;
        !is_full && self.log.failures() == 0 && !self.read_errors.are_pending()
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

    fn free_bytes(&self) -> u64 {
        let mut used = self.space.reserved.load(Ordering::Relaxed);
        if self.space.counts_files.load(Ordering::Relaxed) {
            used += self.files_bytes();
        }
        self.space.free.load(Ordering::Relaxed).saturating_sub(used)
    }

    /// What a restart keeps besides the files and the database. Faults end with it, except for an outage of reads.
    fn restarted(&self) -> Disk {
        Disk {
            space: Arc::new(Space {
                free: self.space.free.load(Ordering::Relaxed).into(),
                ..Space::default()
            }),
            read_errors: self.read_errors.after_restart(),
            ..Disk::default()
        }
    }
}

impl DataDir for Disk {
    fn path(&self) -> PathBuf {
        PathBuf::from("memory")
    }

    fn files(&self) -> Arc<dyn Files> {
        Arc::new(self.root.clone())
    }

    fn names(&self, part: Part) -> Result<Vec<String>, DataDirError> {
        let names = match part {
            Part::Log => self.log.list(),
            Part::Snapshot => self.snapshots.list(),
            Part::State => Ok(self.volume.newest().map(|_| "state-1".to_owned()).into_iter().collect()),
            Part::Member => self.root.list(),
        };
        names.map_err(|source| DataDirError::Io { path: self.path(), source })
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

    fn free(&self) -> io::Result<Room> {
        self.space.measurements.fetch_add(1, Ordering::Relaxed);
        Ok(Room { bytes: self.free_bytes(), inodes: u64::MAX })
    }

    fn set_reserve(&self, bytes: u64) -> io::Result<u64> {
        let reserved = if self.space.can_reserve { bytes } else { 0 };
        self.space.reserved.store(reserved, Ordering::Relaxed);
        Ok(reserved)
    }

    /// This disk has no history, and of the files that are set aside, only a snapshot takes space.
    fn make_room(&self, wanted: Room, expendable: Expendable) -> io::Result<RoomMade> {
        if expendable == Expendable::All && self.free_bytes() < wanted.bytes {
            for name in self.snapshots.list()?.iter().filter(|name| name.ends_with("damaged")) {
                self.snapshots.remove(name)?;
            }
        }
        Ok(RoomMade { is_enough: self.free_bytes() >= wanted.bytes, expendable_bytes: 0 })
    }
}
