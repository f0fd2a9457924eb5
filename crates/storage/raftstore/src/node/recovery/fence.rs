//! Keeps a member from changing a directory that is no longer its own.
//!
//! A member needs a moment to notice that somebody has emptied its directory, restored a backup into it, or mounted a
//! volume over it. A new snapshot or a purge of the log in that moment would change the other files. So each operation
//! that creates, renames or removes a file first checks `member.json` and the stamps.
//! Writes to open files need no check, and stay as fast as they are.

use super::Recovery;
use super::stamps::Stamps;
use crate::disk::{Disk, DiskError, Volume};
use crate::files::{File, Files};
use crate::node::{DataDir, DataDirError, MemberFile, Part};
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

#[derive(Debug)]
struct Fenced<T: ?Sized> {
    inner: Arc<T>,
    member_file: Arc<MemberFile>,
    /// `None` for the log and the small files, which have no stamps.
    stamps: Option<Arc<Stamps>>,
}

impl Recovery {
    /// The data directory, for everything that the member writes after it has its `member.json`.
    pub(in crate::node) fn fenced_data_dir(&self) -> Arc<dyn DataDir> {
        Arc::new(Fenced {
            inner: Arc::clone(&self.data_dir),
            member_file: Arc::clone(&self.member_file),
            stamps: Some(Arc::clone(&self.stamps)),
        })
    }
}

impl<T: ?Sized> Fenced<T> {
    fn checked(&self) -> io::Result<&T> {
        self.member_file.check_owner()?;
        if let Some(stamps) = &self.stamps {
            stamps.check().map_err(io::Error::other)?;
        }
        Ok(&self.inner)
    }

    /// Runs a step that can give the part a new snapshot or state database, and stamps that. The outer error is that of
    /// the fence.
    fn stamping<R>(&self, step: impl FnOnce(&T) -> R) -> io::Result<R> {
        let inner = self.checked()?;
        let Some(stamps) = &self.stamps else { return Ok(step(inner)) };

        stamps.remove_unused().map_err(io::Error::other)?;
        let outcome = step(inner);
        stamps.update();
        Ok(outcome)
    }
}

impl Fenced<dyn DataDir> {
    /// Opening a part of the directory creates that part, so it needs the check.
    fn checked_directory(&self) -> Result<&(dyn DataDir + 'static), DataDirError> {
        self.checked().map_err(|source| DataDirError::Io { path: self.path(), source })
    }

    fn fence<T: ?Sized>(&self, inner: Arc<T>, stamps: Option<Arc<Stamps>>) -> Arc<Fenced<T>> {
        Arc::new(Fenced { inner, member_file: Arc::clone(&self.member_file), stamps })
    }
}

impl DataDir for Fenced<dyn DataDir> {
    fn path(&self) -> PathBuf {
        self.inner.path()
    }

    fn files(&self) -> Arc<dyn Files> {
        self.fence(self.inner.files(), None)
    }

    fn log_files(&self) -> Result<Arc<dyn Files>, DataDirError> {
        Ok(self.fence(self.checked_directory()?.log_files()?, None))
    }

    fn snapshot_files(&self) -> Result<Arc<dyn Files>, DataDirError> {
        Ok(self.fence(self.checked_directory()?.snapshot_files()?, self.stamps.clone()))
    }

    fn volume(&self, cache_bytes: u64) -> Result<Arc<dyn Volume>, DataDirError> {
        Ok(self.fence(self.checked_directory()?.volume(cache_bytes)?, self.stamps.clone()))
    }

    fn free(&self) -> io::Result<u64> {
        self.inner.free()
    }

    fn set_reserve(&self, bytes: u64) -> io::Result<u64> {
        self.checked()?.set_reserve(bytes)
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
        self.stamping(|files| {
            if let Some(stamps) = &self.stamps {
                stamps.announce_snapshot(to);
            }
            files.rename(from, to)
        })?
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
    fn open(&self) -> Result<Option<Arc<dyn Disk>>, DiskError> {
        self.checked_volume()?.open()
    }

    fn create(&self) -> Result<Arc<dyn Disk>, DiskError> {
        if let Some(number) = self.member_file.contents().highest.get(&Part::State) {
            self.inner.continue_after(*number);
        }
        self.stamping(Volume::create).map_err(|error| unchangeable(&error))?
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

    fn remove_damaged(&self) -> Result<(), DiskError> {
        self.checked_volume()?.remove_damaged()
    }
}

fn unchangeable(error: &io::Error) -> DiskError {
    DiskError::system("can't be changed", error.to_string())
}
