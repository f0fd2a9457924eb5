//! In-memory disks with simulated power loss, errors and damage, for tests and simulation.

use super::separated::{SeparatedDisk, ValueFiles};
use super::{Batch, Disk, DiskError, Visit, Volume};
use crate::files::MemoryFiles;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The keys and values of a disk.
type Map = BTreeMap<Vec<u8>, Vec<u8>>;

/// A volume of in-memory disks.
#[derive(Clone, Debug, Default)]
pub struct MemoryVolume(Arc<Mutex<Disks>>);

#[derive(Debug, Default)]
struct Disks {
    /// Oldest first.
    disks: Vec<MemoryDisk>,
    aside: Option<MemoryDisk>,
    /// Whether opening and creating disks fails, as on a full file system.
    is_full: bool,
    /// Whether large values are in files, as they are beside sled.
    has_value_files: bool,
}

/// An in-memory disk.
#[derive(Clone, Debug, Default)]
pub struct MemoryDisk(Arc<Mutex<Content>>);

#[derive(Debug, Default)]
struct Content {
    now: Map,
    flushed: Map,
    /// Batches written since the last flush.
    unflushed: Vec<Batch>,
    /// Batches until writes fail; `None` when they don't.
    fails_after: Option<u64>,
    /// A key that can't be read.
    unreadable: Option<Vec<u8>>,
    value_files: MemoryFiles,
}

impl MemoryVolume {
    /// An empty volume.
    pub fn new() -> MemoryVolume {
        MemoryVolume::default()
    }

    /// An empty volume whose disks keep large values in [files](MemoryDisk::value_files).
    pub fn with_value_files() -> MemoryVolume {
        MemoryVolume(Arc::new(Mutex::new(Disks { has_value_files: true, ..Disks::default() })))
    }

    /// The newest disk.
    pub fn newest(&self) -> Option<MemoryDisk> {
        self.0.lock().disks.last().cloned()
    }

    /// The disk that was set aside last.
    pub fn aside(&self) -> Option<MemoryDisk> {
        self.0.lock().aside.clone()
    }

    /// A copy as another process finds it or, with `keep`, as it is after a power loss, see
    /// [`MemoryDisk::lose_power`]. Later writes to the original don't change it. Disks that were set aside are not
    /// copied.
    pub fn after_crash(&self, keep: Option<&mut dyn FnMut() -> bool>) -> MemoryVolume {
        let copy = |disk: &MemoryDisk| {
            let content = disk.0.lock();
            let copy = Content {
                now: content.now.clone(),
                flushed: content.flushed.clone(),
                unflushed: content.unflushed.clone(),
                fails_after: None,
                unreadable: content.unreadable.clone(),
                value_files: content.value_files.after_exit(),
            };
            MemoryDisk(Arc::new(Mutex::new(copy)))
        };

        let disks: Vec<MemoryDisk> = self.0.lock().disks.iter().map(copy).collect();
        if let Some(keeps) = keep {
            for disk in &disks {
                disk.lose_power(&mut *keeps);
            }
        }

        let Disks { is_full, has_value_files, .. } = *self.0.lock();
        MemoryVolume(Arc::new(Mutex::new(Disks { disks, aside: None, is_full, has_value_files })))
    }

    /// Makes opening and creating disks fail, as on a full file system, or work again.
    pub fn set_full(&self, is_full: bool) {
        self.0.lock().is_full = is_full;
    }

    /// Adds the value files to a disk, if it has any.
    fn assemble(&self, disk: MemoryDisk) -> Result<Arc<dyn Disk>, DiskError> {
        if !self.0.lock().has_value_files {
            return Ok(Arc::new(disk));
        }

        let values = ValueFiles::open(Arc::new(disk.value_files()));
        let values = values.map_err(|error| DiskError::system("can't be opened", error.to_string()))?;
        Ok(Arc::new(SeparatedDisk::open(Box::new(disk), Arc::new(values))?))
    }

    fn check(&self, doing: &'static str) -> Result<(), DiskError> {
        if self.0.lock().is_full { Err(DiskError::system(doing, "no space left on device")) } else { Ok(()) }
    }
}

impl MemoryDisk {
    /// Simulates a power loss. `keeps` decides for each batch since the last flush whether it is kept, in any
    /// combination: like sled, it guarantees nothing. The disk works again afterwards.
    pub fn lose_power(&self, mut keeps: impl FnMut() -> bool) {
        let mut content = self.0.lock();
        content.fails_after = None;
        content.value_files.lose_power(&mut keeps);

        let mut now = std::mem::take(&mut content.flushed);
        for batch in std::mem::take(&mut content.unflushed) {
            if keeps() {
                apply(&mut now, batch);
            }
        }

        content.flushed = now.clone();
        content.now = now;
    }

    /// Makes writes and syncs fail after `batches` more.
    pub fn fail_after(&self, batches: u64) {
        self.0.lock().fails_after = Some(batches);
    }

    /// The directory of the large values, see [`MemoryVolume::with_value_files`].
    pub fn value_files(&self) -> MemoryFiles {
        self.0.lock().value_files.clone()
    }

    /// Makes each read fail that includes this key.
    pub fn make_unreadable(&self, key: Vec<u8>) {
        self.0.lock().unreadable = Some(key);
    }

    fn check_readable(&self, is_read: impl FnOnce(&[u8]) -> bool) -> Result<(), DiskError> {
        if self.0.lock().unreadable.as_deref().is_some_and(is_read) {
            return Err(DiskError::system("can't be read", "input/output error"));
        }
        Ok(())
    }

    /// Changes the content arbitrarily, as damage does.
    pub fn damage(&self, change: impl FnOnce(&mut BTreeMap<Vec<u8>, Vec<u8>>)) {
        let mut content = self.0.lock();
        change(&mut content.now);
        content.flushed = content.now.clone();
        content.unflushed.clear();
    }
}

impl Disk for MemoryDisk {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, DiskError> {
        self.check_readable(|unreadable| unreadable == key)?;
        Ok(self.0.lock().now.get(key).cloned())
    }

    fn scan(&self, from: &[u8], to: &[u8], visit: Visit<'_>) -> Result<(), DiskError> {
        if from >= to {
            return Ok(());
        }

        self.check_readable(|unreadable| (from..to).contains(&unreadable))?;

        // Copied, so that the visitor can use the disk.
        let found: Vec<(Vec<u8>, Vec<u8>)> = {
            let content = self.0.lock();
            let range = content.now.range(from.to_vec()..to.to_vec());
            range.map(|(key, value)| (key.clone(), value.clone())).collect()
        };

        for (key, value) in found {
            if visit(&key, &value).is_break() {
                break;
            }
        }
        Ok(())
    }

    fn write(&self, batch: Batch) -> Result<(), DiskError> {
        let mut content = self.0.lock();
        match &mut content.fails_after {
            Some(0) => {
                return Err(DiskError::system("can't be written", "the disk failed"));
            }
            Some(remaining) => *remaining -= 1,
            None => {}
        }

        content.unflushed.push(batch.clone());
        apply(&mut content.now, batch);
        Ok(())
    }

    fn flush(&self) -> Result<(), DiskError> {
        let mut content = self.0.lock();
        for batch in std::mem::take(&mut content.unflushed) {
            apply(&mut content.flushed, batch);
        }
        Ok(())
    }

    fn sync(&self) -> Result<(), DiskError> {
        if self.0.lock().fails_after == Some(0) {
            return Err(DiskError::system("can't be synced", "the disk failed"));
        }
        self.flush()
    }

    fn size(&self) -> Result<u64, DiskError> {
        let content = self.0.lock();
        Ok(content.now.iter().map(|(key, value)| (key.len() + value.len()) as u64).sum())
    }
}

impl Volume for MemoryVolume {
    fn open(&self, skipped: usize) -> Result<Option<Arc<dyn Disk>>, DiskError> {
        self.check("can't be opened")?;
        let disk = self.0.lock().disks.iter().nth_back(skipped).cloned();
        disk.map(|disk| self.assemble(disk)).transpose()
    }

    fn create(&self) -> Result<Arc<dyn Disk>, DiskError> {
        self.check("can't be made")?;
        let disk = MemoryDisk::default();
        self.0.lock().disks.push(disk.clone());
        self.assemble(disk)
    }

    fn remove_newest(&self) -> Result<(), DiskError> {
        self.0.lock().disks.pop();
        Ok(())
    }

    fn free(&self) -> Result<Option<u64>, DiskError> {
        if self.0.lock().is_full { Ok(Some(0)) } else { Ok(None) }
    }

    fn retire(&self) -> Result<(), DiskError> {
        let mut volume = self.0.lock();
        let newest = volume.disks.pop();
        volume.disks = newest.into_iter().collect();
        Ok(())
    }

    fn set_aside(&self) -> Result<String, DiskError> {
        let mut volume = self.0.lock();
        volume.aside = volume.disks.pop();
        Ok("the disk in memory".to_owned())
    }
}

fn apply(map: &mut Map, batch: Batch) {
    for (key, value) in batch.changes {
        if let Some(value) = value {
            map.insert(key, value);
        } else {
            map.remove(&key);
        }
    }
}
