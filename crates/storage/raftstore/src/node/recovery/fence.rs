//! Keeps a member from changing a directory that is no longer its own.
//!
//! A member needs a moment to notice that somebody has emptied its directory, restored a backup into it, or mounted a
//! volume over it. A new snapshot or a purge of the log in that moment would change the other files. So each operation
//! that creates, renames or removes a file first checks `member.json`.
//! Writes to open files need no check, and stay as fast as they are.

use super::Recovery;
use crate::disk::{Disk, DiskError, Volume};
use crate::files::{Expendable, File, Files, Room, RoomMade};
use crate::node::{DataDir, DataDirError, MemberFile, Part};
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

#[derive(Debug)]
struct Fenced<T: ?Sized> {
    inner: Arc<T>,
    member_file: Arc<MemberFile>,
}

impl Recovery {
    /// The data directory, for everything that the member writes after it has its `member.json`.
    pub(in crate::node) fn fenced_data_dir(&self) -> Arc<dyn DataDir> {
        Arc::new(Fenced { inner: Arc::clone(&self.data_dir), member_file: Arc::clone(&self.member_file) })
    }
}

impl<T: ?Sized> Fenced<T> {
    fn checked(&self) -> io::Result<&T> {
        self.member_file.check_owner()?;
        Ok(&self.inner)
    }
}

impl Fenced<dyn DataDir> {
    /// Opening a part of the directory creates that part, so it needs the check.
    fn checked_directory(&self) -> Result<&(dyn DataDir + 'static), DataDirError> {
        self.checked().map_err(|source| DataDirError::Io { path: self.path(), source })
    }

    fn fence<T: ?Sized>(&self, inner: Arc<T>) -> Arc<Fenced<T>> {
        Arc::new(Fenced { inner, member_file: Arc::clone(&self.member_file) })
    }
}

impl DataDir for Fenced<dyn DataDir> {
    fn path(&self) -> PathBuf {
        self.inner.path()
    }

    fn files(&self) -> Arc<dyn Files> {
        self.fence(self.inner.files())
    }

    fn names(&self, part: Part) -> Result<Vec<String>, DataDirError> {
        self.inner.names(part)
    }

    fn log_files(&self) -> Result<Arc<dyn Files>, DataDirError> {
        Ok(self.fence(self.checked_directory()?.log_files()?))
    }

    fn snapshot_files(&self) -> Result<Arc<dyn Files>, DataDirError> {
        Ok(self.fence(self.checked_directory()?.snapshot_files()?))
    }

    fn volume(&self, cache_bytes: u64) -> Result<Arc<dyn Volume>, DataDirError> {
        Ok(self.fence(self.checked_directory()?.volume(cache_bytes)?))
    }

    fn free(&self) -> io::Result<Room> {
        self.inner.free()
    }

    fn set_reserve(&self, bytes: u64) -> io::Result<u64> {
        self.checked()?.set_reserve(bytes)
    }

    fn make_room(&self, wanted: Room, expendable: Expendable) -> io::Result<RoomMade> {
        self.checked()?.make_room(wanted, expendable)
    }
}

impl Files for Fenced<dyn Files> {
    fn list(&self) -> io::Result<Vec<String>> {
        self.inner.list()
    }

    fn create(&self, name: &str, size: u64) -> io::Result<Arc<dyn File>> {
        self.checked()?.create(name, size)
    }

    fn open(&self, name: &str) -> io::Result<Arc<dyn File>> {
        self.inner.open(name)
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        self.checked()?.rename(from, to)
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.checked()?.remove(name)
    }

    fn sync(&self) -> io::Result<()> {
        self.inner.sync()
    }
}

impl Fenced<dyn Volume> {
    fn checked_volume(&self) -> Result<&(dyn Volume + 'static), DiskError> {
        self.checked().map_err(|error| unchangeable(&error))
    }
}

impl Volume for Fenced<dyn Volume> {
    fn open(&self, skipped: usize) -> Result<Option<Arc<dyn Disk>>, DiskError> {
        self.checked_volume()?.open(skipped)
    }

    fn create(&self) -> Result<Arc<dyn Disk>, DiskError> {
        self.checked_volume()?.create()
    }

    fn remove_newest(&self) -> Result<(), DiskError> {
        self.checked_volume()?.remove_newest()
    }

    fn free(&self) -> Result<Option<u64>, DiskError> {
        self.inner.free()
    }

    fn retire(&self) -> Result<(), DiskError> {
        self.checked_volume()?.retire()
    }

    fn set_aside(&self) -> Result<String, DiskError> {
        self.checked_volume()?.set_aside()
    }
}

fn unchangeable(error: &io::Error) -> DiskError {
    DiskError::system("can't be changed", error.to_string())
}
