//! Reads that fail with an I/O error, although the data is intact.

use parking_lot::Mutex;
use pintle_raftstore::disk::{Batch, Disk, DiskError, Visit, Volume};
use pintle_raftstore::executor::Device;
use pintle_raftstore::files::{File, Files};
use std::io;
use std::sync::Arc;

/// Decides which reads of a machine fail.
#[derive(Clone, Debug, Default)]
pub struct ReadErrors(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    device: Option<Device>,
    /// Reads that succeed first.
    after: u64,
    /// Reads that fail then.
    left: u64,
    failures: u64,
}

impl ReadErrors {
    /// Makes `count` reads of a device fail, after `after` more have succeeded.
    pub fn begin(&self, device: Device, after: u64, count: u64) {
        let mut state = self.0.lock();
        *state = State { device: Some(device), after, left: count, failures: state.failures };
    }

    /// Lets all further reads succeed.
    pub fn cancel(&self) {
        self.0.lock().left = 0;
    }

    /// Whether further reads will fail.
    pub(crate) fn are_pending(&self) -> bool {
        self.0.lock().left > 0
    }

    /// Number of failed reads.
    pub fn failures(&self) -> u64 {
        self.0.lock().failures
    }

    /// Subjects the reads of a directory or a volume to these errors.
    pub(crate) fn wrap<T: ?Sized>(&self, device: Device, inner: Arc<T>) -> Arc<Unreliable<T>> {
        Arc::new(Unreliable { inner, device, errors: self.clone() })
    }
}

/// A directory, file, volume or database whose reads may fail.
#[derive(Debug)]
pub(crate) struct Unreliable<T: ?Sized> {
    inner: Arc<T>,
    device: Device,
    errors: ReadErrors,
}

impl<T: ?Sized> Unreliable<T> {
    fn read(&self) -> io::Result<()> {
        let mut state = self.errors.0.lock();
        if state.device != Some(self.device) || state.left == 0 {
            return Ok(());
        }
        if state.after > 0 {
            state.after -= 1;
            return Ok(());
        }
        state.left -= 1;
        state.failures += 1;
        Err(io::Error::other("input/output error"))
    }

    fn read_database(&self) -> Result<(), DiskError> {
        self.read().map_err(|error| DiskError::system("can't be read", error.to_string()))
    }
}

impl<T: Files> Files for Unreliable<T> {
    fn list(&self) -> io::Result<Vec<String>> {
        self.read()?;
        self.inner.list()
    }

    fn create(&self, name: &str, size: u64) -> io::Result<Arc<dyn File>> {
        Ok(self.errors.wrap(self.device, self.inner.create(name, size)?))
    }

    fn open(&self, name: &str) -> io::Result<Arc<dyn File>> {
        self.read()?;
        Ok(self.errors.wrap(self.device, self.inner.open(name)?))
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        self.inner.rename(from, to)
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.inner.remove(name)
    }

    fn sync(&self) -> io::Result<()> {
        self.inner.sync()
    }
}

impl File for Unreliable<dyn File> {
    fn size(&self) -> io::Result<u64> {
        self.inner.size()
    }

    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        self.read()?;
        self.inner.read_at(buffer, offset)
    }

    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.inner.write_at(bytes, offset)
    }

    fn rewrite_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.inner.rewrite_at(bytes, offset)
    }

    fn sync(&self) -> io::Result<()> {
        self.inner.sync()
    }
}

impl<T: Volume> Volume for Unreliable<T> {
    fn open(&self) -> Result<Option<Arc<dyn Disk>>, DiskError> {
        self.read_database()?;
        let Some(disk) = self.inner.open()? else { return Ok(None) };
        Ok(Some(self.errors.wrap(self.device, disk)))
    }

    fn create(&self) -> Result<Arc<dyn Disk>, DiskError> {
        Ok(self.errors.wrap(self.device, self.inner.create()?))
    }

    fn remove_newest(&self) -> Result<(), DiskError> {
        self.inner.remove_newest()
    }

    fn free(&self) -> Result<Option<u64>, DiskError> {
        self.inner.free()
    }

    fn retire(&self) -> Result<(), DiskError> {
        self.inner.retire()
    }

    fn set_aside(&self) -> Result<String, DiskError> {
        self.inner.set_aside()
    }
}

impl Disk for Unreliable<dyn Disk> {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, DiskError> {
        self.read_database()?;
        self.inner.get(key)
    }

    fn scan(&self, from: &[u8], to: &[u8], visit: Visit<'_>) -> Result<(), DiskError> {
        self.read_database()?;
        self.inner.scan(from, to, visit)
    }

    fn write(&self, batch: Batch) -> Result<(), DiskError> {
        self.inner.write(batch)
    }

    fn flush(&self) -> Result<(), DiskError> {
        self.inner.flush()
    }

    fn size(&self) -> Result<u64, DiskError> {
        self.inner.size()
    }
}
