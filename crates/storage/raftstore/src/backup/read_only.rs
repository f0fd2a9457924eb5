//! Read-only files. Renaming or removing one succeeds without an effect, so that a store can be opened on them.

use crate::files::{File, Files, removal};
use std::fs;
use std::io;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// A read-only directory.
#[derive(Debug)]
pub(super) struct ReadOnlyFiles {
    directory: PathBuf,
}

/// A read-only file, or the beginning of one.
#[derive(Debug)]
pub(super) struct ReadOnlyFile {
    file: fs::File,
    size: u64,
    /// End of the last read.
    position: AtomicU64,
}

impl ReadOnlyFiles {
    /// Opens the directory at `path`. A missing one is treated as empty.
    pub(super) fn new(path: &Path) -> ReadOnlyFiles {
        ReadOnlyFiles { directory: path.to_owned() }
    }
}

impl ReadOnlyFile {
    /// Opens the file at `path`.
    pub(super) fn open(path: &Path) -> io::Result<ReadOnlyFile> {
        let file = fs::File::open(path)?;
        // It may be a snapshot of a running member, which removes its older ones.
        removal::protect(&file)?;
        let size = file.metadata()?.len();
        Ok(ReadOnlyFile { file, size, position: AtomicU64::new(0) })
    }

    /// Offset of the end of the last read.
    pub(super) fn position(&self) -> u64 {
        self.position.load(Ordering::Relaxed)
    }

    /// Hides everything after the first `size` bytes.
    pub(super) fn end_at(&mut self, size: u64) {
        self.size = self.size.min(size);
    }
}

impl Files for ReadOnlyFiles {
    fn list(&self) -> io::Result<Vec<String>> {
        let entries = match fs::read_dir(&self.directory) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
            entries => entries?,
        };
        entries.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned())).collect()
    }

    fn create(&self, _: &str, _: u64) -> io::Result<Arc<dyn File>> {
        Err(io::ErrorKind::ReadOnlyFilesystem.into())
    }

    fn open(&self, name: &str) -> io::Result<Arc<dyn File>> {
        Ok(Arc::new(ReadOnlyFile::open(&self.directory.join(name))?))
    }

    fn rename(&self, _: &str, _: &str) -> io::Result<()> {
        Ok(())
    }

    fn remove(&self, _: &str) -> io::Result<()> {
        Ok(())
    }

    fn sync(&self) -> io::Result<()> {
        Ok(())
    }
}

impl File for ReadOnlyFile {
    fn is_deleted(&self) -> io::Result<bool> {
        Ok(self.file.metadata()?.nlink() == 0)
    }

    fn size(&self) -> io::Result<u64> {
        Ok(self.size)
    }

    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        if offset.checked_add(buffer.len() as u64).is_none_or(|end| end > self.size) {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }

        self.position.store(offset + buffer.len() as u64, Ordering::Relaxed);
        self.file.read_exact_at(buffer, offset)
    }

    fn write_at(&self, _: &[u8], _: u64) -> io::Result<()> {
        Err(io::ErrorKind::ReadOnlyFilesystem.into())
    }

    fn sync(&self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rustix::fs::{FlockOperation, flock};

    #[test]
    fn an_open_file_is_locked_against_truncation() {
        let path = std::env::temp_dir().join(format!("pintle-read-only-lock-{}", std::process::id()));
        fs::write(&path, b"content").unwrap();
        let _reading = ReadOnlyFile::open(&path).unwrap();

        let removed = fs::File::open(&path).unwrap();
        fs::remove_file(&path).unwrap();

        assert!(flock(&removed, FlockOperation::NonBlockingLockExclusive).is_err());
    }
}
