//! In-memory files with simulated power loss and disk failures, for tests and simulation.

use super::{File, Files};
use parking_lot::Mutex;
use rustix::io::Errno;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io;
use std::sync::Arc;

/// Unit of writes: a sector is written or lost as a whole.
const SECTOR: usize = 512;
/// Number of writes to a file that can be lost afterwards.
const RECENT_WRITES: usize = 8;

/// An in-memory directory.
#[derive(Clone, Debug, Default)]
pub struct MemoryFiles(Arc<Mutex<Disk>>);

#[derive(Debug, Default)]
struct Disk {
    /// Files as a running process sees them.
    files: BTreeMap<String, Arc<Mutex<Content>>>,
    /// Files after a power loss.
    durable: BTreeMap<String, Arc<Mutex<Content>>>,
    /// Operations until the disk fails; `None` when it doesn't.
    fails_after: Option<u64>,
    /// Whether only one operation fails.
    fails_once: bool,
    /// Number of failed operations.
    failures: u64,
    full: bool,
}

#[derive(Clone, Debug, Default)]
struct Content {
    /// The page cache, which a running process reads.
    now: Vec<u8>,
    /// The content on disk.
    durable: Vec<u8>,
    /// Sectors that the next sync writes. A failed sync removes them, as on Linux: sectors that differ between `now`
    /// and `durable` then must be written again.
    unsynced: BTreeSet<usize>,
    /// Sectors that can't be read until they are written again.
    unreadable: BTreeSet<usize>,
    /// The offsets of the last writes, with the bytes that they have replaced. The newest comes first.
    replaced: VecDeque<(usize, Vec<u8>)>,
}

#[derive(Debug)]
struct MemoryFile {
    disk: MemoryFiles,
    content: Arc<Mutex<Content>>,
}

impl MemoryFiles {
    /// An empty directory.
    pub fn new() -> MemoryFiles {
        MemoryFiles::default()
    }

    /// Makes the disk fail permanently after `operations` more writes and syncs.
    pub fn fail_after(&self, operations: u64) {
        let mut disk = self.0.lock();
        disk.fails_after = Some(operations);
        disk.fails_once = false;
    }

    /// Makes one operation fail after `operations` more; later ones succeed.
    pub fn fail_once_after(&self, operations: u64) {
        let mut disk = self.0.lock();
        disk.fails_after = Some(operations);
        disk.fails_once = true;
    }

    /// Number of failed operations.
    pub fn failures(&self) -> u64 {
        self.0.lock().failures
    }

    /// Sets whether the disk is full, so that no files can be created.
    pub fn set_full(&self, full: bool) {
        self.0.lock().full = full;
    }

    /// Simulates a power loss: names and bytes that were not synced successfully may be lost. `keeps` decides for each
    /// such sector whether it reached the disk. The disk works again afterwards.
    pub fn lose_power(&self, mut keeps: impl FnMut() -> bool) {
        let mut disk = self.0.lock();
        disk.fails_after = None;
        disk.files = disk.durable.clone();

        for content in disk.files.values() {
            let mut content = content.lock();
            let Content { now, durable, unsynced, .. } = &mut *content;
            unsynced.clear();
            resize(durable, now.len().max(durable.len()));
            resize(now, durable.len());

            for (now, durable) in now.chunks_mut(SECTOR).zip(durable.chunks_mut(SECTOR)) {
                if now != durable && keeps() {
                    durable.copy_from_slice(now);
                }
            }
            now.copy_from_slice(durable);
        }
    }

    /// A copy of this directory as it would be after a power loss now, see [`lose_power`](Self::lose_power).
    /// Later writes to the original don't change it.
    pub fn after_power_loss(&self, keeps: impl FnMut() -> bool) -> MemoryFiles {
        let copy = self.after_exit();
        copy.lose_power(keeps);
        copy
    }

    /// A copy of this directory as another process finds it after this one has exited: everything that was
    /// written. Bytes that were not synced can still be lost. Later writes to the original don't change it.
    pub fn after_exit(&self) -> MemoryFiles {
        let disk = self.0.lock();

        // A file with one name in the page cache and another on disk is still one file.
        let mut copies = BTreeMap::new();
        let mut copied = |files: &BTreeMap<String, Arc<Mutex<Content>>>| {
            let copy = |(name, content): (&String, &Arc<Mutex<Content>>)| {
                let copy = copies.entry(Arc::as_ptr(content));
                let copy = copy.or_insert_with(|| Arc::new(Mutex::new(content.lock().clone())));
                (name.clone(), Arc::clone(copy))
            };
            files.iter().map(copy).collect()
        };

        let files = copied(&disk.files);
        let durable = copied(&disk.durable);
        MemoryFiles(Arc::new(Mutex::new(Disk { files, durable, ..Disk::default() })))
    }

    /// Flips a bit of a byte on disk.
    ///
    /// # Panics
    /// When the file or byte does not exist.
    pub fn flip(&self, name: &str, offset: usize) {
        self.damage(name, |bytes| bytes[offset] ^= 0x40);
    }

    /// Changes the content of a file in any way, in the page cache and on disk. Bytes that stay the same are not synced
    /// by that.
    ///
    /// # Panics
    /// When the file does not exist.
    pub fn damage(&self, name: &str, change: impl FnOnce(&mut Vec<u8>)) {
        let disk = self.0.lock();
        let mut content = disk.files[name].lock();
        let Content { now, durable, unsynced, .. } = &mut *content;
        let before = now.clone();
        change(now);

        durable.truncate(now.len());
        unsynced.retain(|sector| sector * SECTOR < now.len());
        for ((durable, now), before) in durable.iter_mut().zip(now).zip(before) {
            if *now != before {
                *durable = *now;
            }
        }
    }

    /// Undoes a recent write, where `age` 0 is the last one. Returns the bytes that were there, or `None` if the file
    /// was never written.
    ///
    /// # Panics
    /// When the file does not exist.
    pub fn lose_write(&self, name: &str, age: usize) -> Option<Vec<u8>> {
        let replaced = self.0.lock().files[name].lock().replaced.clone();
        let (offset, mut swapped) = replaced.get(age).or(replaced.back())?.clone();

        self.damage(name, |bytes| {
            bytes.iter_mut().skip(offset).zip(&mut swapped).for_each(|(now, old)| std::mem::swap(now, old));
        });
        Some(swapped)
    }

    /// Makes the sector at `offset` return an I/O error, until it is written again.
    ///
    /// # Panics
    /// When the file does not exist.
    pub fn make_unreadable(&self, name: &str, offset: usize) {
        self.0.lock().files[name].lock().unreadable.insert(offset / SECTOR);
    }

    /// Removes a file durably. It stays readable where it is open.
    pub fn delete(&self, name: &str) {
        let mut disk = self.0.lock();
        disk.files.remove(name);
        disk.durable.remove(name);
    }

    /// Whether a power loss could lose a part of a file.
    pub fn has_unsynced_bytes(&self) -> bool {
        self.0
            .lock()
            .files
            .values()
            .map(|content| content.lock())
            .any(|content| content.now != content.durable)
    }

    /// Content of a file.
    ///
    /// # Panics
    /// When the file does not exist.
    pub fn bytes(&self, name: &str) -> Vec<u8> {
        self.0.lock().files[name].lock().now.clone()
    }

    /// Counts an operation, and fails if the disk is set to.
    fn operate(&self) -> io::Result<()> {
        let mut disk = self.0.lock();
        match &mut disk.fails_after {
            None => Ok(()),
            Some(0) => {
                disk.failures += 1;
                if disk.fails_once {
                    disk.fails_after = None;
                }
                Err(io::Error::other("the disk failed"))
            }
            Some(remaining) => {
                *remaining -= 1;
                Ok(())
            }
        }
    }
}

impl Files for MemoryFiles {
    fn list(&self) -> io::Result<Vec<String>> {
        Ok(self.0.lock().files.keys().cloned().collect())
    }

    fn create(&self, name: &str, size: u64) -> io::Result<Arc<dyn File>> {
        self.operate()?;
        let mut disk = self.0.lock();
        if disk.full {
            return Err(io::ErrorKind::StorageFull.into());
        }

        let now = vec![0; usize::try_from(size).map_err(|_| io::ErrorKind::StorageFull)?];
        let content = Arc::new(Mutex::new(Content { now, ..Content::default() }));
        disk.files.insert(name.to_owned(), Arc::clone(&content));
        Ok(Arc::new(MemoryFile { disk: self.clone(), content }))
    }

    fn open(&self, name: &str) -> io::Result<Arc<dyn File>> {
        let content = self.0.lock().files.get(name).cloned().ok_or(io::ErrorKind::NotFound)?;
        Ok(Arc::new(MemoryFile { disk: self.clone(), content }))
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        self.operate()?;
        let mut disk = self.0.lock();
        let content = disk.files.remove(from).ok_or(io::ErrorKind::NotFound)?;
        disk.files.insert(to.to_owned(), content);
        Ok(())
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.operate()?;
        self.0.lock().files.remove(name).map(drop).ok_or_else(|| io::ErrorKind::NotFound.into())
    }

    fn sync(&self) -> io::Result<()> {
        self.operate()?;
        let mut disk = self.0.lock();
        disk.durable = disk.files.clone();
        Ok(())
    }
}

impl File for MemoryFile {
    fn is_deleted(&self) -> io::Result<bool> {
        Ok(!self.disk.0.lock().files.values().any(|content| Arc::ptr_eq(content, &self.content)))
    }

    fn size(&self) -> io::Result<u64> {
        Ok(self.content.lock().now.len() as u64)
    }

    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        let content = self.content.lock();
        let at = usize::try_from(offset).map_err(|_| io::ErrorKind::UnexpectedEof)?;
        let bytes = content.now.get(at..at + buffer.len()).ok_or(io::ErrorKind::UnexpectedEof)?;
        if content.unreadable.range(at / SECTOR..(at + buffer.len()).div_ceil(SECTOR)).next().is_some() {
            return Err(Errno::IO.into());
        }
        buffer.copy_from_slice(bytes);
        Ok(())
    }

    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        let outcome = self.disk.operate();
        let mut content = self.content.lock();
        let at = usize::try_from(offset).map_err(|_| io::ErrorKind::FileTooLarge)?;

        // A failed write may have written some of its sectors.
        let half = ((at + bytes.len() / 2) / SECTOR * SECTOR).saturating_sub(at);
        let bytes = if outcome.is_err() { &bytes[..half] } else { bytes };
        if content.now.len() < at + bytes.len() {
            resize(&mut content.now, at + bytes.len());
        }
        let replaced = content.now[at..at + bytes.len()].to_vec();
        content.replaced.push_front((at, replaced));
        content.replaced.truncate(RECENT_WRITES);
        content.now[at..at + bytes.len()].copy_from_slice(bytes);

        let sectors = at / SECTOR..(at + bytes.len()).div_ceil(SECTOR);
        content.unreadable.retain(|sector| !sectors.contains(sector));
        content.unsynced.extend(sectors);
        outcome
    }

    fn rewrite_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.write_at(bytes, offset)
    }

    fn sync(&self) -> io::Result<()> {
        let outcome = self.disk.operate();
        let mut content = self.content.lock();
        let Content { now, durable, unsynced, .. } = &mut *content;
        // Taken before the error is returned: as on Linux, a failed sync does not leave them for the next one.
        let unsynced = std::mem::take(unsynced);
        outcome?;

        resize(durable, now.len());
        for sector in unsynced {
            let bytes = sector * SECTOR..now.len().min((sector + 1) * SECTOR);
            durable[bytes.clone()].copy_from_slice(&now[bytes]);
        }
        Ok(())
    }
}

/// Cuts `bytes`, or appends zeros. In a debug build, `Vec::resize` would write them one at a time.
fn resize(bytes: &mut Vec<u8>, length: usize) {
    bytes.truncate(length);
    bytes.extend_from_slice(&vec![0; length - bytes.len()]);
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(files: &MemoryFiles) -> u8 {
        files.bytes("file")[600]
    }

    #[test]
    fn only_a_successful_sync_makes_written_bytes_durable() {
        let files = MemoryFiles::new();
        let file = files.create("file", 1024).unwrap();
        file.sync().unwrap();
        files.sync().unwrap();

        file.write_at(&[1], 600).unwrap();
        assert_eq!((read(&files.after_exit()), read(&files.after_power_loss(|| false))), (1, 0));
        assert_eq!(read(&files.after_exit().after_power_loss(|| false)), 0, "an exit syncs nothing");

        files.fail_once_after(0);
        file.sync().unwrap_err();
        file.sync().unwrap();
        assert_eq!((read(&files), read(&files.after_power_loss(|| false))), (1, 0));
        assert_eq!(read(&files.after_power_loss(|| true)), 1, "a failed sync may have written something");

        file.rewrite_at(&[1], 600).unwrap();
        file.sync().unwrap();
        assert_eq!(read(&files.after_power_loss(|| false)), 1);
    }
}
