//! Applies the faults of a disk to its directories, files and databases.

use parking_lot::Mutex;
use pintle_raftstore::disk::{Batch, Disk, DiskError, Visit, Volume};
use pintle_raftstore::executor::Device;
use pintle_raftstore::files::{File, Files};
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread::sleep;
use std::time::Duration;

/// The error of a disk that can't read a sector.
const EIO: i32 = 5;

/// Free bytes of a disk that is not full.
pub const PLENTY: u64 = 1 << 40;

/// A directory, file, volume or database whose reads may fail, and whose writes may be slow.
#[derive(Debug)]
pub(crate) struct Faulty<T: ?Sized> {
    inner: Arc<T>,
    device: Device,
    errors: ReadErrors,
    writes: Arc<LogWrites>,
}

impl<T> Faulty<T> {
    pub(crate) fn new(disk: &crate::Disk, device: Device, inner: T) -> Faulty<T> {
        let writes = if device == Device::Log { Arc::clone(&disk.log_writes) } else { Arc::default() };
        Faulty { inner: Arc::new(inner), device, errors: disk.read_errors.clone(), writes }
    }
}

impl<T: ?Sized> Faulty<T> {
    /// Gives a file or a database the faults of the directory or volume that has it.
    fn wrap<U: ?Sized>(&self, inner: Arc<U>) -> Arc<Faulty<U>> {
        let writes = Arc::clone(&self.writes);
        Arc::new(Faulty { inner, device: self.device, errors: self.errors.clone(), writes })
    }

    fn read(&self) -> io::Result<()> {
        self.errors.before_read(self.device)
    }

    fn read_database(&self) -> Result<(), DiskError> {
        self.read().map_err(|error| DiskError::system("can't be read", error.to_string()))
    }
}

impl<T: Files> Files for Faulty<T> {
    fn list(&self) -> io::Result<Vec<String>> {
        // During an outage, the kernel still has the names in its cache.
        if !self.errors.0.lock().is_outage {
            self.read()?;
        }
        self.inner.list()
    }

    fn create(&self, name: &str, size: u64) -> io::Result<Arc<dyn File>> {
        Ok(self.wrap(self.inner.create(name, size)?))
    }

    fn open(&self, name: &str) -> io::Result<Arc<dyn File>> {
        self.read()?;
        Ok(self.wrap(self.inner.open(name)?))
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

impl File for Faulty<dyn File> {
    fn is_deleted(&self) -> io::Result<bool> {
        self.inner.is_deleted()
    }

    fn size(&self) -> io::Result<u64> {
        self.inner.size()
    }

    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        self.read()?;
        self.inner.read_at(buffer, offset)
    }

    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.writes.before_write(bytes.len() as u64);
        self.inner.write_at(bytes, offset)
    }

    fn rewrite_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.inner.rewrite_at(bytes, offset)
    }

    fn sync(&self) -> io::Result<()> {
        self.writes.before_sync();
        self.inner.sync()
    }
}

impl<T: Volume> Volume for Faulty<T> {
    fn open(&self, skipped: usize) -> Result<Option<Arc<dyn Disk>>, DiskError> {
        self.read_database()?;
        let Some(disk) = self.inner.open(skipped)? else { return Ok(None) };
        Ok(Some(self.wrap(disk)))
    }

    fn create(&self) -> Result<Arc<dyn Disk>, DiskError> {
        Ok(self.wrap(self.inner.create()?))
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

impl Disk for Faulty<dyn Disk> {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, DiskError> {
        self.read_database()?;
        self.inner.get(key)
    }

    fn scan(&self, from: &[u8], to: &[u8], visit: Visit<'_>) -> Result<(), DiskError> {
        self.read_database()?;
        self.inner.scan(from, to, visit)
    }

    fn verify(&self, key: &[u8]) -> Result<(), DiskError> {
        self.inner.verify(key)
    }

    fn has_deleted_files(&self) -> io::Result<bool> {
        self.inner.has_deleted_files()
    }

    fn write(&self, batch: Batch) -> Result<(), DiskError> {
        self.inner.write(batch)
    }

    fn flush(&self) -> Result<(), DiskError> {
        self.inner.flush()
    }

    fn sync(&self) -> Result<(), DiskError> {
        self.inner.sync()
    }

    fn size(&self) -> Result<u64, DiskError> {
        self.inner.size()
    }
}

/// Reads that fail with an I/O error, although the data is intact.
///
/// Decides which reads of a machine fail.
#[derive(Clone, Debug, Default)]
pub struct ReadErrors(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    devices: Vec<Device>,
    /// Reads that succeed first.
    after: u64,
    /// Reads that fail then.
    left: u64,
    failures: u64,
    /// Whether the errors outlast the process.
    is_outage: bool,
}

impl ReadErrors {
    /// Makes `count` reads of a device fail, after `after` more have succeeded.
    pub fn begin(&self, device: Device, after: u64, count: u64) {
        let mut state = self.0.lock();
        *state =
            State { devices: vec![device], after, left: count, failures: state.failures, is_outage: false };
    }

    /// Makes all reads of these devices fail until they are [cancelled](Self::cancel), also after a restart.
    pub fn begin_outage(&self, devices: &[Device]) {
        *self.0.lock() =
            State { devices: devices.to_vec(), left: u64::MAX, is_outage: true, ..State::default() };
    }

    /// The errors that the next process meets.
    pub(crate) fn after_restart(&self) -> ReadErrors {
        if self.0.lock().is_outage { self.clone() } else { ReadErrors::default() }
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

    /// Counts a read, and fails it if its turn has come.
    pub(crate) fn before_read(&self, device: Device) -> io::Result<()> {
        let mut state = self.0.lock();
        if !state.devices.contains(&device) || state.left == 0 {
            return Ok(());
        }
        if state.after > 0 {
            state.after -= 1;
            return Ok(());
        }

        state.left -= 1;
        state.failures += 1;
        Err(io::Error::from_raw_os_error(EIO))
    }
}

/// Space of a disk.
#[derive(Debug)]
pub struct Space {
    /// Bytes that other programs leave free.
    pub free: AtomicU64,
    /// Whether the log and the snapshots take their bytes from `free`.
    pub counts_files: AtomicBool,
    /// Whether the member gets the reserve that it asks for.
    pub can_reserve: bool,
    /// Bytes of `free` that the member has reserved.
    pub reserved: AtomicU64,
    /// Number of times that the member has asked for the free space.
    pub measurements: AtomicU64,
}

impl Default for Space {
    fn default() -> Space {
        Space {
            free: AtomicU64::new(PLENTY),
            counts_files: AtomicBool::new(false),
            can_reserve: false,
            reserved: AtomicU64::new(0),
            measurements: AtomicU64::new(0),
        }
    }
}

/// A log that is slow, or hangs. It blocks the thread of the log in real time, like a real disk; the simulation
/// uses the virtual delays of the executor instead.
///
/// Writes to the log of a disk.
#[derive(Debug, Default)]
pub struct LogWrites {
    /// Bytes per second; `None` for no limit.
    pub speed: Option<u64>,
    /// Bytes written so far.
    pub written: AtomicU64,
    /// While this is set, syncs do not return.
    pub hangs: AtomicBool,
}

impl LogWrites {
    pub(crate) fn before_write(&self, bytes: u64) {
        if let Some(speed) = self.speed {
            sleep(Duration::from_micros(bytes * 1_000_000 / speed));
        }
        self.written.fetch_add(bytes, Ordering::Relaxed);
    }

    pub(crate) fn before_sync(&self) {
        while self.hangs.load(Ordering::Relaxed) {
            sleep(Duration::from_millis(10));
        }
    }
}
