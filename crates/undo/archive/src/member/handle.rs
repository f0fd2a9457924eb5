//! An open directory. Its files are reached through the descriptor, so a volume that is mounted over its path, or a
//! directory that is moved there, gets none of them.

use super::if_exists;
use rustix::fs::{AtFlags, Dir, Mode, OFlags, mkdirat, openat, renameat, statat, unlinkat};
use rustix::io::Errno;
use std::collections::BTreeSet;
use std::ffi::{OsStr, OsString};
use std::fs::File;
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

/// An open directory. All names are relative to it, and all methods block.
#[derive(Debug)]
pub(super) struct DirectoryHandle(File);

impl DirectoryHandle {
    pub(super) fn new(directory: File) -> DirectoryHandle {
        DirectoryHandle(directory)
    }

    /// Opens a file. Only the owner can read one that it creates.
    pub(super) fn open(&self, name: impl AsRef<Path>, flags: OFlags) -> io::Result<File> {
        Ok(openat(&self.0, name.as_ref(), flags | OFlags::CLOEXEC, Mode::RUSR | Mode::WUSR)?.into())
    }

    pub(super) fn subdirectory(&self, name: impl AsRef<Path>) -> io::Result<DirectoryHandle> {
        self.open(name, OFlags::RDONLY | OFlags::DIRECTORY).map(DirectoryHandle)
    }

    /// Whether both are the same directory. An open one keeps its inode number, also after its removal.
    pub(super) fn is_same(&self, other: &DirectoryHandle) -> io::Result<bool> {
        let own = self.0.metadata()?;
        let other = other.0.metadata()?;
        Ok((own.dev(), own.ino()) == (other.dev(), other.ino()))
    }

    /// Size of a file in bytes. `None` if it does not exist.
    pub(super) fn size(&self, name: impl AsRef<Path>) -> io::Result<Option<u64>> {
        let status = if_exists(statat(&self.0, name.as_ref(), AtFlags::empty()).map_err(io::Error::from))?;
        status.map(|status| u64::try_from(status.st_size).map_err(io::Error::other)).transpose()
    }

    pub(super) fn has(&self, name: impl AsRef<Path>) -> io::Result<bool> {
        Ok(self.size(name)?.is_some())
    }

    /// The names in a subdirectory. A missing one has none.
    pub(super) fn list(&self, name: &str) -> io::Result<BTreeSet<String>> {
        let Some(directory) = if_exists(self.subdirectory(name))? else { return Ok(BTreeSet::new()) };
        Ok(directory.entries()?.iter().map(|name| name.to_string_lossy().into_owned()).collect())
    }

    fn entries(self) -> io::Result<Vec<OsString>> {
        let mut names = Vec::new();
        for entry in Dir::new(self.0)? {
            let name = OsStr::from_bytes(entry?.file_name().to_bytes()).to_owned();
            if name != "." && name != ".." {
                names.push(name);
            }
        }
        Ok(names)
    }

    pub(super) fn create_directory(&self, name: impl AsRef<Path>) -> io::Result<()> {
        Ok(mkdirat(&self.0, name.as_ref(), Mode::RWXU)?)
    }

    pub(super) fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        Ok(renameat(&self.0, from, &self.0, to)?)
    }

    /// Removes a file, if it exists.
    pub(super) fn remove_file(&self, name: impl AsRef<Path>) -> io::Result<()> {
        self.unlink(name.as_ref(), AtFlags::empty())
    }

    /// Removes an empty directory, if it exists.
    pub(super) fn remove_directory(&self, name: impl AsRef<Path>) -> io::Result<()> {
        self.unlink(name.as_ref(), AtFlags::REMOVEDIR)
    }

    /// Removes a file, or a directory with its content, if it exists. It follows no symbolic link.
    pub(super) fn remove_all(&self, name: impl AsRef<Path>) -> io::Result<()> {
        let name = name.as_ref();
        let directory =
            match if_exists(self.open(name, OFlags::RDONLY | OFlags::DIRECTORY | OFlags::NOFOLLOW)) {
                Ok(Some(directory)) => DirectoryHandle(directory),
                Ok(None) => return Ok(()),
                Err(error) if matches!(Errno::from_io_error(&error), Some(Errno::NOTDIR | Errno::LOOP)) => {
                    return self.remove_file(name);
                }
                Err(error) => return Err(error),
            };

        for entry in DirectoryHandle(directory.0.try_clone()?).entries()? {
            directory.remove_all(entry)?;
        }
        self.remove_directory(name)
    }

    fn unlink(&self, name: &Path, flags: AtFlags) -> io::Result<()> {
        if_exists(unlinkat(&self.0, name, flags).map_err(io::Error::from)).map(drop)
    }

    /// Makes the creations and removals in this directory durable.
    pub(super) fn sync(&self) -> io::Result<()> {
        self.0.sync_all()
    }
}
