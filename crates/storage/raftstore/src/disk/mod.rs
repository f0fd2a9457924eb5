//! The state database: an ordered map of small values, written in atomic batches. It can be rebuilt from a
//! snapshot and the log, so it need not be durable; but damage and loss must be detected, which every start does
//! (`records/load.rs`).
//!
//! ```text
//! Volume   location of disks: the newest one is in use, a damaged one is set aside
//!   Disk   key -> value; batches are atomic, and durable some time after a flush
//!
//! BufferedDisk --> SeparatedDisk -+-> SledDisk     keys, small values, and positions of the large ones
//!                                 '-> ValueFiles   large values
//! ```
//!
//! A full file system or an I/O error is not damage: the files are not changed. While there is no space, `BufferedDisk`
//! keeps changes in memory.

mod buffered;
mod memory;
mod separated;
mod sled;

pub(crate) use buffered::BufferedDisk;
pub(crate) use buffered::FREE_MIN;
pub use memory::{MemoryDisk, MemoryVolume};
pub use sled::SledVolume;
pub(crate) use sled::database_number;

use std::fmt::Debug;
use std::io;
use std::ops::ControlFlow;
use std::sync::Arc;

/// Maximum length of a value, in bytes.
pub const VALUE_MAX: usize = 32 << 10;

/// Called with each key and value; `Break` ends the scan.
pub type Visit<'a> = &'a mut dyn FnMut(&[u8], &[u8]) -> ControlFlow<()>;

/// Error of a disk.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the disk {doing}: {reason}")]
pub struct DiskError {
    /// The failed operation, as in "can't be read".
    pub doing: &'static str,
    /// The cause.
    pub reason: String,
    /// Whether the content is damaged.
    pub cause: Cause,
}

/// The cause of a [`DiskError`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// An error of the operating system: no space, no permission, an I/O error. The content may be intact.
    System,
    /// The content is damaged.
    Damage,
}

impl DiskError {
    /// Creates an error of the operating system.
    pub fn system(doing: &'static str, reason: impl Into<String>) -> DiskError {
        DiskError { doing, reason: reason.into(), cause: Cause::System }
    }

    /// Whether a read has failed.
    pub fn is_read(&self) -> bool {
        self.doing == "can't be read"
    }

    /// Creates an error for damaged content.
    pub fn damage(doing: &'static str, reason: impl Into<String>) -> DiskError {
        DiskError { doing, reason: reason.into(), cause: Cause::Damage }
    }
}

/// Atomic batch of writes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Batch {
    /// Keys with their new values, or `None` for removed ones, in order.
    pub changes: Vec<(Vec<u8>, Option<Vec<u8>>)>,
    /// Whether large values may be stored in files of their own.
    pub separates_values: bool,
    /// Whether a start ignores the disk until a later batch is written. A power loss may then damage this one.
    pub is_provisional: bool,
}

impl Batch {
    /// Sets a value of 1 to [`VALUE_MAX`] bytes.
    pub fn put(&mut self, key: Vec<u8>, value: Vec<u8>) {
        debug_assert!(!value.is_empty(), "an empty value would pass for none");
        debug_assert!(value.len() <= VALUE_MAX, "{} bytes are too many for one value", value.len());
        self.changes.push((key, Some(value)));
    }

    /// Removes a key, which need not exist.
    pub fn remove(&mut self, key: Vec<u8>) {
        self.changes.push((key, None));
    }
}

/// An ordered key-value database.
pub trait Disk: Debug + Send + Sync {
    /// The value of a key.
    ///
    /// # Errors
    /// [`DiskError`].
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, DiskError>;

    /// Visits the keys from `from` to `to`, exclusive, in order.
    ///
    /// # Errors
    /// [`DiskError`].
    fn scan(&self, from: &[u8], to: &[u8], visit: Visit<'_>) -> Result<(), DiskError>;

    /// Checks that the next start could read the value of a key: its file still has its name, and the disk returns it.
    /// The next [`get`](Self::get) then does not come from the page cache.
    ///
    /// # Errors
    /// [`DiskError`].
    fn verify(&self, _key: &[u8]) -> Result<(), DiskError> {
        Ok(())
    }

    /// Writes a batch atomically.
    ///
    /// # Errors
    /// [`DiskError`]; nothing may be written afterwards.
    fn write(&self, batch: Batch) -> Result<(), DiskError>;

    /// Flushes written batches to the operating system, except for those that wait in memory for disk space.
    ///
    /// # Errors
    /// [`DiskError`].
    fn flush(&self) -> Result<(), DiskError>;

    /// Makes written batches durable.
    ///
    /// # Errors
    /// [`DiskError`], also if batches wait in memory for disk space.
    fn sync(&self) -> Result<(), DiskError> {
        self.flush()
    }

    /// Size on disk in bytes.
    ///
    /// # Errors
    /// [`DiskError`].
    fn size(&self) -> Result<u64, DiskError>;

    /// Whether somebody has deleted one of its open files.
    ///
    /// # Errors
    /// An I/O error.
    fn has_deleted_files(&self) -> io::Result<bool> {
        Ok(false)
    }

    /// Whether the content is only in memory and lost when the process ends.
    fn is_temporary(&self) -> bool {
        false
    }
}

/// A set of disks, of which the newest is in use.
pub trait Volume: Debug + Send + Sync {
    /// Opens the newest disk but `skipped` ones; `None` when there is none.
    ///
    /// # Errors
    /// [`DiskError`] when it can't be opened.
    fn open(&self, skipped: usize) -> Result<Option<Arc<dyn Disk>>, DiskError>;

    /// Creates an empty disk, which becomes the newest. The others remain until [`Volume::retire`].
    ///
    /// # Errors
    /// [`DiskError`].
    fn create(&self) -> Result<Arc<dyn Disk>, DiskError>;

    /// Removes the newest disk, which was never completed. The one before it becomes the newest.
    ///
    /// # Errors
    /// [`DiskError`].
    fn remove_newest(&self) -> Result<(), DiskError>;

    /// Free bytes; `None` when unlimited.
    ///
    /// # Errors
    /// [`DiskError`].
    fn free(&self) -> Result<Option<u64>, DiskError> {
        Ok(None)
    }

    /// Removes all disks but the newest and the one that was set aside last.
    ///
    /// # Errors
    /// [`DiskError`].
    fn retire(&self) -> Result<(), DiskError>;

    /// Renames the newest disk, so that it is no longer used but can be examined; replaces one that was set aside
    /// before. Returns its new path.
    ///
    /// # Errors
    /// [`DiskError`].
    fn set_aside(&self) -> Result<String, DiskError>;
}
