//! Disks that are sled databases, one directory each. The only module that uses sled.
//!
//! sled 0.34 overwrites its file in place, orders writes with sync_file_range only and may panic on damaged files. So
//! panics in each call are caught and returned as errors.

mod cache;
mod lock;

use super::buffered::FREE_MIN;
use super::separated::{SeparatedDisk, ValueFiles};
use super::{Batch, BufferedDisk, Cause, Disk, DiskError, VALUE_MAX, Visit, Volume};
use crate::files::{Files, SystemFiles, removal};
use cache::{CacheBound, readable_in};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::time::Instant;

/// Prefix of a disk's directory, before its number.
const PREFIX: &str = "state-";
/// Directory of a disk that was set aside.
const ASIDE: &str = "damaged";
/// sled's file in the directory of a disk.
const FILE: &str = "db";
/// Longest wait for the lock of a database that was just closed.
const LOCK_TIMEOUT: Duration = Duration::from_secs(10);
/// Smallest cache in bytes. sled rejects a tiny one, and each eviction costs milliseconds.
const CACHE_MIN: u64 = 1 << 20;
/// sled writes values longer than a quarter of this to separate files, which it never syncs. It stores up to 16 values
/// together.
const SEGMENT: usize = 2 << 20;
const _: () = assert!(16 * VALUE_MAX <= SEGMENT / 4, "values that sled stores together fit into its log");
/// Length from which on a value gets a placeholder first.
const LARGE: usize = 1 << 10;
/// Placeholder of a value that is not written yet. Real values are never empty.
const PLACEHOLDER: &[u8] = &[];

/// Approximate number of values in a node that was filled in order.
const NODE_VALUES: usize = 8;
/// Approximate size of a node of blocks, in bytes.
const NODE_BYTES: usize = NODE_VALUES * VALUE_MAX / 2;

/// A directory of sled databases.
#[derive(Debug)]
pub struct SledVolume {
    directory: PathBuf,
    /// The open directory, which tells the free space even after somebody has deleted it.
    handle: Arc<fs::File>,
    cache_bytes: u64,
    /// Of the disks that were opened, by number.
    value_files: Mutex<BTreeMap<u64, Weak<ValueFiles>>>,
}

#[derive(Debug)]
struct SledDisk {
    /// `Some` until this is dropped.
    db: Option<sled::Db>,
    /// sled's file, to sync it and to wait for its lock.
    file: fs::File,
    cache: CacheBound,
}

/// The number in a name such as `state-2`.
pub(crate) fn database_number(name: &str) -> Option<u64> {
    name.strip_prefix(PREFIX)?.parse().ok()
}

impl SledVolume {
    /// Opens or creates `directory`; each disk caches up to `cache_bytes`.
    ///
    /// # Errors
    /// An I/O error.
    pub fn open_in(directory: &Path, cache_bytes: u64) -> io::Result<SledVolume> {
        fs::create_dir_all(directory)?;
        let cache_bytes = cache_bytes.max(CACHE_MIN);
        let handle = Arc::new(fs::File::open(directory)?);
        Ok(SledVolume { directory: directory.to_owned(), handle, cache_bytes, value_files: Mutex::default() })
    }

    /// Numbers of the existing disks, in order.
    fn numbers(&self) -> io::Result<Vec<u64>> {
        let mut numbers = Vec::new();
        for entry in fs::read_dir(&self.directory)? {
            let name = entry?.file_name();
            numbers.extend(name.to_str().and_then(database_number));
        }

        numbers.sort_unstable();
        Ok(numbers)
    }

    fn path(&self, number: u64) -> PathBuf {
        self.directory.join(format!("{PREFIX}{number}"))
    }

    fn open_number(&self, number: u64) -> Result<Arc<dyn Disk>, DiskError> {
        let free_bytes = free(&self.handle).map_err(|error| failed("can't be measured", &error))?;
        if free_bytes < FREE_MIN {
            // sled writes when it opens a database. Without space it leaves an empty file, which it takes for damage
            // the next time.
            let reason =
                format!("no space or no inodes: {free_bytes} bytes can be used, {FREE_MIN} are needed");
            return Err(DiskError::system("can't be opened", reason));
        }

        lock::wait_for_release(&self.path(number).join(FILE), LOCK_TIMEOUT)
            .map_err(|error| failed("can't be opened", &error))?;

        let config = sled::Config::new()
            .path(self.path(number))
            .cache_capacity(self.cache_bytes)
            .segment_size(SEGMENT)
            // Flushes are explicit; no thread flushes periodically.
            .flush_every_ms(None);
        let index = catch_panics("can't be opened", || SledDisk::open(&config, self.cache_bytes))?;

        // The sync makes the names of sled's files durable.
        let files = SystemFiles::open(&self.path(number)).and_then(|files| files.sync().map(|()| files));
        let values = files.and_then(|files| ValueFiles::open(Arc::new(files)));
        let values = Arc::new(values.map_err(|error| failed("can't be opened", &error))?);
        self.value_files.lock().insert(number, Arc::downgrade(&values));
        let disk = SeparatedDisk::open(Box::new(index), values)?;

        let handle = Arc::clone(&self.handle);
        Ok(Arc::new(BufferedDisk::new(Box::new(disk), Box::new(move || free(&handle)))))
    }

    fn remove_all(&self, keep: Option<u64>) -> io::Result<()> {
        for number in self.numbers()?.into_iter().filter(|number| Some(*number) != keep) {
            self.remove(number)?;
        }
        Ok(())
    }

    fn remove(&self, number: u64) -> io::Result<()> {
        // The writer of a replaced disk may still be at work.
        let values = self.value_files.lock().remove(&number);
        if let Some(values) = values.as_ref().and_then(Weak::upgrade) {
            values.freeze();
        }

        let directory = self.path(number);
        for entry in fs::read_dir(&directory)? {
            let file = entry?.path();
            if file.is_file() {
                removal::remove_file(&file)?;
            }
        }
        fs::remove_dir_all(directory)
    }
}

impl Volume for SledVolume {
    fn open(&self, skipped: usize) -> Result<Option<Arc<dyn Disk>>, DiskError> {
        let numbers = self.numbers().map_err(|error| failed("can't be found", &error))?;
        numbers.iter().nth_back(skipped).map(|number| self.open_number(*number)).transpose()
    }

    fn create(&self) -> Result<Arc<dyn Disk>, DiskError> {
        let numbers = self.numbers().map_err(|error| failed("can't be found", &error))?;
        let number = numbers.last().map_or(1, |newest| newest + 1);

        self.open_number(number).inspect_err(|_| {
            // Otherwise the next start would open it as the newest.
            if let Err(error) = fs::remove_dir_all(self.path(number))
                && error.kind() != io::ErrorKind::NotFound
            {
                tracing::warn!(%error, number, "can't remove an incomplete state database");
            }
        })
    }

    fn remove_newest(&self) -> Result<(), DiskError> {
        let unremovable = |error: io::Error| failed("can't be removed", &error);
        let numbers = self.numbers().map_err(unremovable)?;
        match numbers.last() {
            Some(newest) => self.remove(*newest).map_err(unremovable),
            None => Ok(()),
        }
    }

    fn free(&self) -> Result<Option<u64>, DiskError> {
        free(&self.handle).map(Some).map_err(|error| failed("can't be measured", &error))
    }

    fn retire(&self) -> Result<(), DiskError> {
        let unremovable = |error: io::Error| failed("can't be removed", &error);
        let numbers = self.numbers().map_err(unremovable)?;
        self.remove_all(numbers.last().copied()).map_err(unremovable)
    }

    fn set_aside(&self) -> Result<String, DiskError> {
        let aside = self.directory.join(ASIDE);
        let moved = self.numbers().and_then(|numbers| {
            let Some(number) = numbers.last() else { return Ok(()) };
            if aside.exists() {
                fs::remove_dir_all(&aside)?;
            }
            fs::rename(self.path(*number), &aside)
        });

        moved.map_err(|error| failed("can't be set aside", &error))?;
        Ok(aside.display().to_string())
    }
}

impl Disk for SledDisk {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, DiskError> {
        let began = Instant::now();
        let value = catch_panics("can't be read", || self.db().get(key))?;

        // sled reads the whole node, unless it has cached it. The neighbours of a value are about as long.
        let node_bytes = value.as_ref().map_or(0, |value| NODE_BYTES.min(2 * NODE_VALUES * value.len()));
        self.note_cached(node_bytes.min(readable_in(began.elapsed())))?;
        Ok(value.filter(|value| *value != PLACEHOLDER).map(|value| value.to_vec()))
    }

    fn scan(&self, from: &[u8], to: &[u8], visit: Visit<'_>) -> Result<(), DiskError> {
        if from >= to {
            return Ok(());
        }

        let mut found = self.db().range(from..to);
        while let Some((key, value)) = catch_panics("can't be read", || found.next().transpose())? {
            self.note_cached(value.len())?;
            if value != PLACEHOLDER && visit(&key, &value).is_break() {
                break;
            }
        }
        Ok(())
    }

    fn verify(&self, _: &[u8]) -> Result<(), DiskError> {
        if self.has_deleted_files().map_err(|error| failed("can't be read", &error))? {
            return Err(DiskError::damage("can't be read", "its file is missing"));
        }
        Ok(())
    }

    fn has_deleted_files(&self) -> io::Result<bool> {
        Ok(self.file.metadata()?.nlink() == 0)
    }

    fn write(&self, batch: Batch) -> Result<(), DiskError> {
        self.insert_placeholders(&batch)?;

        let mut changes = sled::Batch::default();
        let mut inserted_bytes = 0;
        let mut removed_keys = 0;
        for (key, value) in batch.changes {
            if let Some(value) = value {
                inserted_bytes += value.len();
                changes.insert(key, value);
            } else {
                removed_keys += 1;
                changes.remove(key);
            }
        }

        let began = Instant::now();
        catch_panics("can't be written", || self.db().apply_batch(changes))?;

        // To remove a key, sled reads its whole node.
        let read_bytes = (removed_keys * NODE_BYTES).min(readable_in(began.elapsed()));
        self.note_cached(inserted_bytes + read_bytes)
    }

    fn flush(&self) -> Result<(), DiskError> {
        catch_panics("can't be flushed", || self.db().flush()).map(drop)
    }

    fn sync(&self) -> Result<(), DiskError> {
        self.flush()?;
        // sled's flush uses sync_file_range, which neither empties the drive's cache nor writes the file's metadata.
        self.file.sync_data().map_err(|error| failed("can't be synced", &error))
    }

    fn size(&self) -> Result<u64, DiskError> {
        catch_panics("can't be measured", || self.db().size_on_disk())
    }
}

impl SledDisk {
    fn open(config: &sled::Config, cache_bytes: u64) -> sled::Result<SledDisk> {
        let db = config.open()?;
        let cache = CacheBound::new(&db, cache_bytes)?;
        let file = fs::File::options().write(true).open(config.path.join(FILE))?;
        Ok(SledDisk { db: Some(db), file, cache })
    }

    /// Writes placeholders for the large values of a batch. sled splits a node that has more than 16 values, and writes
    /// both halves again with all their values: when values are added in key order, three bytes are written for each.
    /// With placeholders nodes are split while they are small. Placeholders of a batch that was never written are
    /// ignored.
    fn insert_placeholders(&self, batch: &Batch) -> Result<(), DiskError> {
        let large = batch
            .changes
            .iter()
            .filter(|(_, value)| value.as_ref().is_some_and(|value| value.len() >= LARGE));
        for (key, _) in large {
            // Fails when the key exists already.
            let insert_placeholder =
                || self.db().compare_and_swap(key, None::<&[u8]>, Some(PLACEHOLDER)).map(drop);
            catch_panics("can't be written", insert_placeholder)?;
        }
        Ok(())
    }

    /// Records bytes that sled may have cached.
    fn note_cached(&self, bytes: usize) -> Result<(), DiskError> {
        catch_panics("can't be read", || self.cache.note(self.db(), bytes))
    }

    fn db(&self) -> &sled::Db {
        self.db.as_ref().expect("the database is open until the disk is dropped")
    }
}

impl Drop for SledDisk {
    fn drop(&mut self) {
        let db = self.db.take();
        let close = || {
            self.cache.close();
            drop(db);
            Ok(())
        };

        if let Err(error) = catch_panics("can't be closed", close) {
            tracing::warn!(
                %error,
                "can't flush the state database; the next start reads the entries from the log"
            );
        }

        // sled's threads write until they release the lock. That of a removed file passes to the thread that frees it.
        let released = self.has_deleted_files().and_then(|is_removed| {
            if is_removed { Ok(()) } else { lock::wait_for_release_of(&self.file, LOCK_TIMEOUT) }
        });
        if let Err(error) = released {
            tracing::warn!(%error, "the state database is not closed yet; the next start waits for it");
        }
    }
}

/// Calls sled and returns a panic as an error.
fn catch_panics<T>(doing: &'static str, call: impl FnOnce() -> sled::Result<T>) -> Result<T, DiskError> {
    let (details, reason) = match catch_unwind(AssertUnwindSafe(call)) {
        Ok(Ok(value)) => return Ok(value),
        Ok(Err(error)) => (format!("{error:?}"), error.to_string()),
        Err(panic) => {
            let text = panic.downcast_ref::<String>().map(String::as_str);
            let text = text.or_else(|| panic.downcast_ref::<&str>().copied()).unwrap_or("without a message");
            (text.to_owned(), format!("it panicked: {text}"))
        }
    };
    Err(DiskError { doing, reason, cause: cause(&details) })
}

/// Errors of the operating system that don't indicate damage: EIO, ENOMEM, EACCES, ENFILE, EMFILE, ENOSPC, EROFS and
/// EDQUOT, as printed in the text of panics and of sled's errors. Others, such as EINVAL for an impossible offset, come
/// from damaged content.
const SYSTEM_ERRORS: [&str; 8] =
    ["code: 5,", "code: 12,", "code: 13,", "code: 23,", "code: 24,", "code: 28,", "code: 30,", "code: 122,"];

fn cause(details: &str) -> Cause {
    if SYSTEM_ERRORS.iter().any(|error| details.contains(error)) { Cause::System } else { Cause::Damage }
}

/// Free bytes of the file system of `directory`; 0 if it lacks inodes.
fn free(directory: &fs::File) -> io::Result<u64> {
    Ok(crate::files::Room::free_on(&rustix::fs::fstatvfs(directory)?).usable_bytes())
}

fn failed(doing: &'static str, error: &io::Error) -> DiskError {
    DiskError::system(doing, error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::ops::ControlFlow;
    use tempfile::TempDir;

    fn disk(cache_bytes: u64) -> (Arc<SledDisk>, TempDir) {
        let directory = TempDir::new().unwrap();
        let config = sled::Config::new().path(directory.path()).segment_size(SEGMENT);
        (Arc::new(SledDisk::open(&config, cache_bytes).unwrap()), directory)
    }

    fn keys(disk: &SledDisk) -> Vec<Vec<u8>> {
        let mut keys = Vec::new();
        disk.scan(b"a", b"z", &mut |key, _| {
            keys.push(key.to_vec());
            ControlFlow::Continue(())
        })
        .unwrap();
        keys
    }

    #[test]
    fn placeholders_are_ignored_and_replace_no_value() {
        let (disk, _directory) = disk(1 << 30);
        let mut first = Batch::default();
        first.put(b"b1".to_vec(), vec![1; LARGE]);
        disk.write(first).unwrap();

        let mut second = Batch::default();
        second.put(b"b1".to_vec(), vec![2; LARGE]);
        second.put(b"b2".to_vec(), vec![2; LARGE]);

        // As if the process stopped before the batch was written.
        disk.insert_placeholders(&second).unwrap();
        assert_eq!(keys(&disk), [b"b1"]);
        assert_eq!(disk.get(b"b1").unwrap(), Some(vec![1; LARGE]));
        assert_eq!(disk.get(b"b2").unwrap(), None);

        disk.write(second).unwrap();
        assert_eq!(keys(&disk), [b"b1", b"b2"]);
        assert_eq!(disk.get(b"b1").unwrap(), Some(vec![2; LARGE]));
    }

    #[test]
    fn a_disk_opens_right_after_it_was_closed() {
        let directory = TempDir::new().unwrap();
        let volume = SledVolume::open_in(directory.path(), CACHE_MIN).unwrap();
        drop(volume.create().unwrap());

        // Like a thread of sled that has not been scheduled yet, and still holds the lock.
        let file = fs::File::open(volume.path(1).join(FILE)).unwrap();
        file.lock().unwrap();
        std::thread::spawn(move || {
            std::thread::sleep(Duration::from_millis(100));
            drop(file);
        });

        assert!(volume.open(0).unwrap().is_some());
    }

    #[test]
    fn all_values_are_readable_with_a_small_cache() {
        let (disk, _directory) = disk(256 << 10);
        for number in 0..400u32 {
            let mut batch = Batch::default();
            batch.put([b"b".as_slice(), &number.to_be_bytes()].concat(), vec![number as u8; 10_000]);
            disk.write(batch).unwrap();
        }

        // As many bytes as always cause a sweep.
        disk.note_cached(1 << 30).unwrap();

        for number in 0..400u32 {
            let value = disk.get(&[b"b".as_slice(), &number.to_be_bytes()].concat()).unwrap();
            assert_eq!(value, Some(vec![number as u8; 10_000]));
        }
        assert_eq!(keys(&disk).len(), 400);
    }
}
