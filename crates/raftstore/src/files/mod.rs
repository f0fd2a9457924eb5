//! File system access of the log and of snapshots, as traits, so that tests can simulate power loss, incomplete writes
//! and errors.

mod memory;
pub(crate) mod permissions;
pub(crate) mod removal;
pub(crate) mod reserve;
mod system;

pub use memory::MemoryFiles;
pub use system::SystemFiles;

use std::fmt::Debug;
use std::io;
use std::sync::Arc;

/// A directory.
pub trait Files: Debug + Send + Sync {
    /// Names of the files, in no particular order.
    ///
    /// # Errors
    /// An I/O error.
    fn list(&self) -> io::Result<Vec<String>>;

    /// Creates a file of `size` zero bytes with allocated space; replaces an existing one. It is durable only after
    /// [`File::sync`] and [`Files::sync`].
    ///
    /// # Errors
    /// An I/O error; `StorageFull` when there is no space.
    fn create(&self, name: &str, size: u64) -> io::Result<Arc<dyn File>>;

    /// Opens an existing file.
    ///
    /// # Errors
    /// An I/O error.
    fn open(&self, name: &str) -> io::Result<Arc<dyn File>>;

    /// Renames a file; replaces an existing one. Durable only after [`Files::sync`].
    ///
    /// # Errors
    /// An I/O error.
    fn rename(&self, from: &str, to: &str) -> io::Result<()>;

    /// Removes a file. It stays readable where it is open.
    ///
    /// # Errors
    /// An I/O error.
    fn remove(&self, name: &str) -> io::Result<()>;

    /// Syncs the directory, so that created, renamed and removed files are durable.
    ///
    /// # Errors
    /// An I/O error.
    fn sync(&self) -> io::Result<()>;
}

/// A file.
pub trait File: Debug + Send + Sync {
    /// Size in bytes.
    ///
    /// # Errors
    /// An I/O error.
    fn size(&self) -> io::Result<u64>;

    /// Reads exactly `buffer`.
    ///
    /// # Errors
    /// An I/O error; `UnexpectedEof` past the end.
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()>;

    /// Writes all of `bytes`.
    ///
    /// # Errors
    /// An I/O error; any part may have been written.
    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()>;

    /// Writes bytes again that were read at `offset`, so that the next sync makes them durable even if an earlier one
    /// failed: Linux marks pages as clean when it could not write them. Does nothing for read-only files.
    ///
    /// # Errors
    /// An I/O error.
    fn rewrite_at(&self, _bytes: &[u8], _offset: u64) -> io::Result<()> {
        Ok(())
    }

    /// Syncs the content.
    ///
    /// # Errors
    /// An I/O error; bytes written since the last sync may or may not be durable then.
    fn sync(&self) -> io::Result<()>;
}
