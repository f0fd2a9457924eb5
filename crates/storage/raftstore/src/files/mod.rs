//! File system access of the log and of snapshots, as traits, so that tests can simulate power loss, incomplete writes
//! and errors.

pub(crate) mod expendable;
mod memory;
pub(crate) mod permissions;
pub(crate) mod removal;
pub(crate) mod reserve;
mod room;

pub use expendable::{Expendable, RoomMade};
pub use memory::MemoryFiles;
pub(crate) use room::INODES_MIN;
pub use room::Room;

use rustix::fs::FallocateFlags;
use rustix::io::Errno;
use std::fmt::Debug;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fs, io};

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

/// Tells an open file from all others, whatever their names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Inode {
    device: u64,
    number: u64,
}

/// A file.
pub trait File: Debug + Send + Sync {
    /// Its inode, if the file system reports one.
    fn inode(&self) -> Option<Inode> {
        None
    }

    /// Whether the file has no links left, so that closing it destroys its content.
    ///
    /// # Errors
    /// An I/O error.
    fn is_deleted(&self) -> io::Result<bool>;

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

    /// Like [`read_at`](Self::read_at), but reads the disk instead of the page cache where that is possible, and leaves
    /// nothing in the cache.
    ///
    /// # Errors
    /// As [`read_at`](Self::read_at).
    fn read_uncached_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        self.read_at(buffer, offset)
    }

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

/// Number of attempts before a part of a file counts as unreadable.
const READ_ATTEMPTS: usize = 4;
/// Size in bytes above which a file that should be small is damaged.
const SMALL_FILE_MAX: u64 = 1 << 20;

/// Whether the disk or the file system can't return the data. Other errors, such as a missing permission, say nothing
/// about the content of a file.
pub(crate) fn is_media_error(error: &io::Error) -> bool {
    let errno = Errno::from_io_error(error);
    // XFS and ext4 report a damaged inode in this way.
    #[cfg(target_os = "linux")]
    if errno == Some(Errno::UCLEAN) {
        return true;
    }
    matches!(errno, Some(Errno::IO | Errno::BADMSG))
}

/// Whether a write has failed for lack of space.
pub(crate) fn is_disk_full(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
}

/// Repeats a read a few times if the disk reports an error, so that a single failure is not taken for damage.
pub(crate) fn with_retries<T>(mut read: impl FnMut() -> io::Result<T>) -> io::Result<T> {
    for _ in 1..READ_ATTEMPTS {
        match read() {
            Err(error) if is_media_error(&error) => {}
            outcome => return outcome,
        }
    }
    read()
}

/// Whether one of these open files has no links left.
pub(crate) fn any_is_deleted(files: &[Arc<dyn File>]) -> io::Result<bool> {
    files.iter().try_fold(false, |is_deleted, file| Ok(is_deleted || file.is_deleted()?))
}

/// Removes a file that is no longer needed. It does not matter if it was lost before.
pub(crate) fn remove_if_exists(files: &dyn Files, name: &str) -> io::Result<()> {
    match files.remove(name) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        outcome => outcome,
    }
}

/// Reads a whole file from the disk. The inner error says that the file is missing, or that the disk can't read it. The
/// outer one says nothing about the file.
pub(crate) fn read_small_file(files: &dyn Files, name: &str) -> io::Result<io::Result<Vec<u8>>> {
    read_whole(files, name, |file, bytes| file.read_uncached_at(bytes, 0))
}

fn read_whole(
    files: &dyn Files,
    name: &str,
    fill: fn(&dyn File, &mut [u8]) -> io::Result<()>,
) -> io::Result<io::Result<Vec<u8>>> {
    let read = with_retries(|| {
        let file = files.open(name)?;
        let mut bytes = vec![0; file.size()?.min(SMALL_FILE_MAX) as usize];
        fill(&*file, &mut bytes)?;
        Ok(bytes)
    });

    match read {
        Err(error) if error.kind() != io::ErrorKind::NotFound && !is_media_error(&error) => Err(error),
        read => Ok(read),
    }
}

/// Reads a whole file, from the page cache if it is there. The errors are those of [`read_small_file`].
pub(crate) fn peek_small_file(files: &dyn Files, name: &str) -> io::Result<io::Result<Vec<u8>>> {
    read_whole(files, name, |file, bytes| file.read_at(bytes, 0))
}

/// A directory of a real file system.
#[derive(Debug)]
pub struct SystemFiles {
    directory: PathBuf,
}

#[derive(Debug)]
struct SystemFile(fs::File);

impl SystemFiles {
    /// Opens the directory at `path`, or creates it durably.
    ///
    /// # Errors
    /// An I/O error.
    pub fn open(path: &Path) -> io::Result<SystemFiles> {
        permissions::create_directory(path)?;
        // The name of a new directory is durable only when its parent is synced.
        if let Some(parent) = path.parent().filter(|parent| !parent.as_os_str().is_empty()) {
            fs::File::open(parent)?.sync_all()?;
        }
        Ok(SystemFiles::existing(path))
    }

    /// Uses the directory at `path`, which must exist.
    pub fn existing(path: &Path) -> SystemFiles {
        SystemFiles { directory: path.to_owned() }
    }
}

impl Files for SystemFiles {
    fn list(&self) -> io::Result<Vec<String>> {
        let names =
            fs::read_dir(&self.directory)?.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned()));
        names.collect()
    }

    fn create(&self, name: &str, size: u64) -> io::Result<Arc<dyn File>> {
        let path = self.directory.join(name);
        let mut options = permissions::file_options();
        let file = options.read(true).write(true).create(true).truncate(true).open(&path)?;
        removal::protect(&file)?;
        if size == 0 {
            return Ok(Arc::new(SystemFile(file)));
        }

        // Space is allocated in advance, so that a later write neither fails for lack of it nor changes the file's
        // size.
        match rustix::fs::fallocate(&file, FallocateFlags::empty(), 0, size) {
            Ok(()) => {}
            // tmpfs gives up at a signal, and a CPU profile would interrupt each retry, too.
            Err(Errno::OPNOTSUPP | Errno::INTR) => file.set_len(size)?,
            Err(error) => {
                // The failed call may have allocated all the remaining space.
                fs::remove_file(path)?;
                return Err(error.into());
            }
        }
        Ok(Arc::new(SystemFile(file)))
    }

    fn open(&self, name: &str) -> io::Result<Arc<dyn File>> {
        let file = fs::File::options().read(true).write(true).open(self.directory.join(name))?;
        removal::protect(&file)?;
        Ok(Arc::new(SystemFile(file)))
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        fs::rename(self.directory.join(from), self.directory.join(to))
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        removal::remove_file(&self.directory.join(name))
    }

    fn sync(&self) -> io::Result<()> {
        fs::File::open(&self.directory)?.sync_all()
    }
}

impl File for SystemFile {
    fn inode(&self) -> Option<Inode> {
        self.0.metadata().ok().map(|metadata| Inode { device: metadata.dev(), number: metadata.ino() })
    }

    fn is_deleted(&self) -> io::Result<bool> {
        Ok(self.0.metadata()?.nlink() == 0)
    }

    fn size(&self) -> io::Result<u64> {
        Ok(self.0.metadata()?.len())
    }

    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        self.0.read_exact_at(buffer, offset)
    }

    #[cfg(target_os = "linux")]
    fn read_uncached_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        // Linux keeps each folio that the range covers only in part. A folio is aligned to its size, which is at most
        // this with pages of 4 KiB.
        const FOLIO_MAX: u64 = 2 << 20;
        let start = offset - offset % FOLIO_MAX;
        let end = (offset + buffer.len() as u64).next_multiple_of(FOLIO_MAX);
        let length = std::num::NonZero::new(end - start);

        // Only advice: where the file system rejects it, the bytes come from the cache.
        let evict = || {
            let _ = rustix::fs::fadvise(&self.0, start, length, rustix::fs::Advice::DontNeed);
        };

        evict();
        self.read_at(buffer, offset)?;
        evict();
        Ok(())
    }

    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.0.write_all_at(bytes, offset)
    }

    fn rewrite_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.write_at(bytes, offset)
    }

    fn sync(&self) -> io::Result<()> {
        // fdatasync: it includes the size of the file, but not its times.
        self.0.sync_data()
    }
}
