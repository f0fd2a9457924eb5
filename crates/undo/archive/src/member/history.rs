//! Finds the history of a running member in its open data directory.
//!
//! The directory of the history comes and goes: a purge deletes it, and an operator may mount a volume there. An archiver
//! takes its key and its packs from one open [`HistoryDirectory`], so no file gets the key of another history.

use super::handle::DirectoryHandle;
use super::{HistoryDirectory, if_exists};
use parking_lot::Mutex;
use pintle_wire::pintle::history::read_response::Outcome;
use std::ffi::OsStr;
use std::fs::File;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The history of a running member, which need not exist. All methods block.
#[derive(Debug)]
pub struct MemberHistory {
    data_dir: DirectoryHandle,
    /// For messages. Only its last part is ever looked up.
    pub(super) path: PathBuf,
    /// Its readers and writers share the index and the lock of this one.
    opened: Mutex<Option<Arc<HistoryDirectory>>>,
}

impl MemberHistory {
    /// The history at `path`, which is an entry of the open directory `data_dir`.
    pub fn new(data_dir: File, path: &Path) -> MemberHistory {
        let data_dir = DirectoryHandle::new(data_dir);
        MemberHistory { data_dir, path: path.to_owned(), opened: Mutex::default() }
    }

    /// Whether its directory is known to be missing.
    pub fn is_absent(&self) -> bool {
        matches!(self.data_dir.has(self.name()), Ok(false))
    }

    /// Lists a directory of the archive, or reads at most `limit` bytes of a file. `None` if it does not exist or is an
    /// empty directory.
    ///
    /// # Errors
    /// An I/O error.
    pub fn read(&self, name: &str, offset: u64, limit: u64) -> io::Result<Option<Outcome>> {
        let name = if name.is_empty() { "." } else { name };
        self.open()?.map_or(Ok(None), |directory| directory.read(name, offset, limit))
    }

    /// The directory that the history has now. It is the same `Arc` until that directory is replaced.
    pub(super) fn open(&self) -> io::Result<Option<Arc<HistoryDirectory>>> {
        let mut opened = self.opened.lock();
        match (if_exists(self.data_dir.subdirectory(self.name()))?, &*opened) {
            (Some(found), Some(known)) if found.is_same(&known.handle)? => {}
            (found, _) => *opened = found.map(HistoryDirectory::new).map(Arc::new),
        }
        Ok(opened.clone())
    }

    /// Like [`open`](Self::open), but creates a missing directory. That fails if the data directory was removed.
    pub(super) fn open_or_create(&self) -> io::Result<Arc<HistoryDirectory>> {
        if let Some(directory) = self.open()? {
            return Ok(directory);
        }
        self.data_dir.create_directory(self.name())?;
        self.open()?.ok_or_else(|| ErrorKind::NotFound.into())
    }

    /// Removes its directory. Of a symbolic link, the content stays.
    pub(super) fn remove(&self) -> io::Result<()> {
        match self.data_dir.remove_all(self.name()) {
            // It is a mount point, and empty now.
            Err(error) if error.kind() == ErrorKind::ResourceBusy => Ok(()),
            removed => removed,
        }
    }

    fn name(&self) -> &OsStr {
        self.path.file_name().expect("the path is that of an entry of the data directory")
    }
}
