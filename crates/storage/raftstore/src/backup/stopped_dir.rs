//! The data directory of a stopped member, for tools that must not change it. sled can't open a database without writing
//! to it, so the state database is a copy.

use super::read_only::ReadOnlyFiles;
use super::{BackupError, Progress, Stage};
use crate::disk::{SledVolume, Volume, database_number};
use crate::files::permissions::{self, file_options};
use crate::files::{Expendable, Files, Room, RoomMade, is_media_error};
use crate::node::directory::local_data_dir::LocalDataDir;
use crate::node::directory::restore_guard::{self, PARTS};
use crate::node::{DataDir, DataDirError, MEMBER_COPY, MEMBER_FILE, Part};
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tempfile::TempDir;

/// Depth of the directories in a state database.
const DEPTH_MAX: usize = 3;

/// A locked data directory. Changes of its files have no effect.
#[derive(Debug)]
pub(super) struct StoppedDataDir {
    directory: Arc<LocalDataDir>,
    state_copy: TempDir,
    /// The state databases that the disk could not return, each with its error.
    pub(super) unreadable_databases: Vec<String>,
}

/// Locks the data directory of a stopped member. Creates nothing.
pub(super) fn lock(path: &Path) -> Result<Arc<LocalDataDir>, BackupError> {
    if ![MEMBER_FILE, MEMBER_COPY].iter().chain(&PARTS).any(|name| path.join(name).exists()) {
        return Err(BackupError::NotADataDir(path.to_owned()));
    }
    Ok(Arc::new(LocalDataDir::lock_existing(path)?))
}

impl StoppedDataDir {
    /// Copies the state databases to a new directory in `scratch`. Blocks.
    pub(super) fn open(
        directory: Arc<LocalDataDir>,
        scratch: &Path,
        progress: Progress<'_>,
    ) -> Result<StoppedDataDir, BackupError> {
        let state = directory.state();
        let state_copy = TempDir::with_prefix_in("state-", scratch).map_err(failed(scratch))?;
        let mut names = restore_guard::names(&state).map_err(failed(&state))?;
        names.retain(|name| database_number(name).is_some());

        // The total is only shown. The copy reports the error.
        let total = names.iter().filter_map(|name| size(&state.join(name), DEPTH_MAX).ok()).sum();
        let mut copied = 0;
        let mut report = |bytes| {
            copied += bytes;
            progress(Stage::Copying, copied, total);
        };

        let mut unreadable_databases = Vec::new();
        for name in names {
            let (original, copy) = (state.join(&name), state_copy.path().join(&name));
            match copy_directory(&original, &copy, DEPTH_MAX, &mut report) {
                Ok(()) => {}
                Err(error) if is_media_error(&error) => {
                    fs::remove_dir_all(&copy).map_err(failed(&copy))?;
                    unreadable_databases.push(format!("{name} can't be read: {error}"));
                }
                Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {
                    return Err(failed(&original)(error));
                }
                Err(error) => return Err(failed(&copy)(error)),
            }
        }
        Ok(StoppedDataDir { directory, state_copy, unreadable_databases })
    }
}

impl DataDir for StoppedDataDir {
    fn path(&self) -> PathBuf {
        self.directory.path()
    }

    fn files(&self) -> Arc<dyn Files> {
        Arc::new(ReadOnlyFiles::new(self.directory.own_path()))
    }

    fn names(&self, part: Part) -> Result<Vec<String>, DataDirError> {
        self.directory.names(part)
    }

    fn log_files(&self) -> Result<Arc<dyn Files>, DataDirError> {
        Ok(Arc::new(ReadOnlyFiles::new(&self.directory.log())))
    }

    fn snapshot_files(&self) -> Result<Arc<dyn Files>, DataDirError> {
        Ok(Arc::new(ReadOnlyFiles::new(&self.directory.snapshots())))
    }

    fn volume(&self, cache_bytes: u64) -> Result<Arc<dyn Volume>, DataDirError> {
        let path = self.state_copy.path();
        match SledVolume::open_in(path, cache_bytes) {
            Ok(volume) => Ok(Arc::new(volume)),
            Err(source) => Err(DataDirError::Io { path: path.to_owned(), source }),
        }
    }

    fn free(&self) -> io::Result<Room> {
        self.directory.free()
    }

    fn make_room(&self, _: Room, _: Expendable) -> io::Result<RoomMade> {
        Err(io::ErrorKind::ReadOnlyFilesystem.into())
    }
}

fn failed(path: &Path) -> impl FnOnce(io::Error) -> BackupError {
    move |source| BackupError::Io { path: path.to_owned(), source }
}

fn size(directory: &Path, depth: usize) -> io::Result<u64> {
    let mut total = 0;
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        total += match entry.file_type()? {
            kind if kind.is_dir() && depth > 0 => size(&entry.path(), depth - 1)?,
            kind if kind.is_file() => entry.metadata()?.len(),
            _ => 0,
        };
    }
    Ok(total)
}

/// Only the owner can read the copy, regardless of the umask: the state contains Secrets.
fn copy_directory(from: &Path, to: &Path, depth: usize, on_copied: &mut dyn FnMut(u64)) -> io::Result<()> {
    permissions::create_directory(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let target = to.join(entry.file_name());
        match entry.file_type()? {
            kind if kind.is_dir() && depth > 0 => {
                copy_directory(&entry.path(), &target, depth - 1, on_copied)?
            }
            kind if kind.is_file() => {
                let mut target = file_options().write(true).create_new(true).open(target)?;
                on_copied(io::copy(&mut fs::File::open(entry.path())?, &mut target)?);
            }
            _ => {}
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::PermissionsExt;

    #[test]
    fn only_the_owner_can_read_copies() {
        let scratch = TempDir::new().unwrap();
        let (from, copy) = (scratch.path().join("from"), scratch.path().join("copy"));
        let mode = |path: &Path| fs::metadata(path).unwrap().permissions().mode() & 0o777;
        fs::create_dir_all(from.join("sub")).unwrap();
        fs::write(from.join("sub/db"), "secret").unwrap();
        fs::set_permissions(from.join("sub/db"), fs::Permissions::from_mode(0o644)).unwrap();

        copy_directory(&from, &copy, DEPTH_MAX, &mut |_| ()).unwrap();

        assert_eq!(fs::read(copy.join("sub/db")).unwrap(), b"secret");
        assert_eq!([mode(&copy), mode(&copy.join("sub")), mode(&copy.join("sub/db"))], [0o700, 0o700, 0o600]);
    }
}
