//! Buffers writes in memory while the file system is full. After one failed write sled can't even be read, so it must
//! not write without free space.

use super::{Batch, Disk, DiskError, Visit};
use parking_lot::RwLock;
use std::collections::BTreeMap;
use std::fmt;
use std::io;
use std::ops::ControlFlow;
use std::sync::atomic::{AtomicBool, Ordering};

/// Free bytes that a write needs in addition to its content, and that opening a disk needs.
pub(crate) const FREE_MIN: u64 = 16 << 20;
/// Free bytes that a write needs per byte of its content: sled writes values more than once.
const FREE_PER_BYTE: u64 = 4;
/// Pending bytes from which on a write is attempted even on a full disk. Normally the log, which needs space for the
/// same changes, stops them before.
const PENDING_MAX: u64 = 64 << 20;

/// Measures the free bytes of the file system.
pub(crate) type Free = Box<dyn Fn() -> io::Result<u64> + Send + Sync>;

/// A disk with its pending changes.
pub(crate) struct BufferedDisk {
    /// `None` keeps everything in memory.
    disk: Option<(Box<dyn Disk>, Free)>,
    pending: RwLock<Pending>,
    /// Whether nothing is pending. Readers need no lock then.
    is_written: AtomicBool,
}

/// Changes that are only in memory: new values, or `None` for removed keys.
#[derive(Debug, Default)]
struct Pending {
    changes: BTreeMap<Vec<u8>, Option<Vec<u8>>>,
    bytes: u64,
}

impl BufferedDisk {
    /// Writes to `disk` while the file system has space.
    pub(crate) fn new(disk: Box<dyn Disk>, free: Free) -> BufferedDisk {
        BufferedDisk {
            disk: Some((disk, free)),
            pending: RwLock::default(),
            is_written: AtomicBool::new(true),
        }
    }

    /// An empty in-memory disk, for a state that can't be written.
    pub(crate) fn in_memory() -> BufferedDisk {
        BufferedDisk { disk: None, pending: RwLock::default(), is_written: AtomicBool::new(false) }
    }

    /// Writes the pending changes and `batch` as one batch, or adds `batch` to the pending changes when there is no
    /// space.
    fn write_or_keep(&self, batch: Batch) -> Result<(), DiskError> {
        let mut pending = self.pending.write();
        let Some((disk, free)) = &self.disk else {
            pending.add(batch, false);
            return Ok(());
        };

        let bytes = pending.bytes + size(&batch);
        let free = free().map_err(|error| DiskError::system("can't be measured", error.to_string()))?;
        if free < FREE_MIN + FREE_PER_BYTE * bytes && bytes <= PENDING_MAX {
            if self.is_written.swap(false, Ordering::AcqRel) {
                tracing::warn!(
                    free,
                    "disk full: changes of the state database are kept in memory until there is space"
                );
            }
            pending.add(batch, true);
            return Ok(());
        }

        if self.is_written.load(Ordering::Acquire) {
            return disk.write(batch);
        }

        // One batch, so that the disk never has a later change without the pending ones. The lock is held until it is
        // written, so that readers find each change in one of the two places.
        let changes = std::mem::take(&mut pending.changes).into_iter().chain(batch.changes).collect();
        pending.bytes = 0;
        disk.write(Batch { changes, ..batch })?;
        self.is_written.store(true, Ordering::Release);
        tracing::info!(free, "disk space is available again; pending changes of the state database written");
        Ok(())
    }

    fn disk(&self) -> Option<&dyn Disk> {
        self.disk.as_ref().map(|(disk, _)| &**disk)
    }

    /// Copies the pending changes in a key range, so that a visitor may use the disk.
    fn pending_in(&self, from: &[u8], to: &[u8]) -> Vec<(Vec<u8>, Option<Vec<u8>>)> {
        if self.is_written.load(Ordering::Acquire) {
            return Vec::new();
        }
        let pending = self.pending.read();
        let range = pending.changes.range(from.to_vec()..to.to_vec());
        range.map(|(key, value)| (key.clone(), value.clone())).collect()
    }
}

impl Pending {
    /// Adds changes. Removed keys are kept only if there is a disk that may contain them.
    fn add(&mut self, batch: Batch, has_disk: bool) {
        for (key, value) in batch.changes {
            let before = if has_disk || value.is_some() {
                self.bytes += entry_size(&key, value.as_ref());
                self.changes.insert(key.clone(), value).map(|before| (key, before))
            } else {
                self.changes.remove_entry(&key)
            };
            self.bytes -= before.map_or(0, |(key, value)| entry_size(&key, value.as_ref()));
        }
    }
}

impl Disk for BufferedDisk {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, DiskError> {
        if !self.is_written.load(Ordering::Acquire)
            && let Some(changed) = self.pending.read().changes.get(key)
        {
            return Ok(changed.clone());
        }
        self.disk().map_or(Ok(None), |disk| disk.get(key))
    }

    fn scan(&self, from: &[u8], to: &[u8], visit: Visit<'_>) -> Result<(), DiskError> {
        if from >= to {
            return Ok(());
        }

        let mut pending = self.pending_in(from, to).into_iter().peekable();
        let mut ended = false;
        if let Some(disk) = self.disk() {
            disk.scan(from, to, &mut |key, value| {
                while let Some((changed_key, change)) =
                    pending.next_if(|(changed, _)| changed.as_slice() < key)
                {
                    if change.is_some_and(|value| visit(&changed_key, &value).is_break()) {
                        ended = true;
                        return ControlFlow::Break(());
                    }
                }

                let visited = match pending.next_if(|(changed, _)| changed.as_slice() == key) {
                    Some((_, Some(value))) => visit(key, &value),
                    Some((_, None)) => ControlFlow::Continue(()),
                    None => visit(key, value),
                };
                ended = visited.is_break();
                visited
            })?;
        }

        if !ended {
            for (key, value) in pending {
                if value.is_some_and(|value| visit(&key, &value).is_break()) {
                    break;
                }
            }
        }
        Ok(())
    }

    fn verify(&self, key: &[u8]) -> Result<(), DiskError> {
        self.disk().map_or(Ok(()), |disk| disk.verify(key))
    }

    fn has_deleted_files(&self) -> io::Result<bool> {
        self.disk().map_or(Ok(false), Disk::has_deleted_files)
    }

    fn write(&self, batch: Batch) -> Result<(), DiskError> {
        self.write_or_keep(batch)
    }

    fn flush(&self) -> Result<(), DiskError> {
        if !self.is_written.load(Ordering::Acquire) {
            self.write_or_keep(Batch::default())?;
        }
        // A flush needs space, too. After a crash the pending changes are applied again from the log.
        match self.disk() {
            Some(disk) if self.is_written.load(Ordering::Acquire) => disk.flush(),
            _ => Ok(()),
        }
    }

    fn sync(&self) -> Result<(), DiskError> {
        self.flush()?;
        match self.disk() {
            Some(disk) if self.is_written.load(Ordering::Acquire) => disk.sync(),
            _ => Err(DiskError::system("can't be synced", "no space: changes are only in memory")),
        }
    }

    fn size(&self) -> Result<u64, DiskError> {
        self.disk().map_or_else(|| Ok(self.pending.read().bytes), Disk::size)
    }

    fn is_temporary(&self) -> bool {
        self.disk.is_none()
    }
}

impl fmt::Debug for BufferedDisk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("BufferedDisk").field("disk", &self.disk()).finish_non_exhaustive()
    }
}

fn size(batch: &Batch) -> u64 {
    batch.changes.iter().map(|(key, value)| entry_size(key, value.as_ref())).sum()
}

fn entry_size(key: &[u8], value: Option<&Vec<u8>>) -> u64 {
    (key.len() + value.map_or(0, Vec::len)) as u64
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::MemoryDisk;
    use std::sync::Arc;
    use std::sync::atomic::AtomicU64;

    fn batch(changes: &[(&str, Option<&str>)]) -> Batch {
        let change = |(key, value): &(&str, Option<&str>)| {
            (key.as_bytes().to_vec(), value.map(|value| value.as_bytes().to_vec()))
        };
        Batch { changes: changes.iter().map(change).collect(), ..Batch::default() }
    }

    fn content(disk: &dyn Disk, limit: usize) -> String {
        let mut found = Vec::new();
        disk.scan(b"a", b"z", &mut |key, value| {
            let text = |bytes: &[u8]| String::from_utf8(bytes.to_vec()).unwrap();
            assert_eq!(disk.get(key).unwrap().as_deref(), Some(value));
            found.push(format!("{}={}", text(key), text(value)));
            if found.len() == limit { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        })
        .unwrap();
        found.join(" ")
    }

    #[test]
    fn pending_changes_are_readable_and_written_once_there_is_space() {
        let inner_disk = MemoryDisk::default();
        let free = Arc::new(AtomicU64::new(u64::MAX >> 1));
        let measured = Arc::clone(&free);
        let disk = BufferedDisk::new(
            Box::new(inner_disk.clone()),
            Box::new(move || Ok(measured.load(Ordering::Relaxed))),
        );
        disk.write(batch(&[("b", Some("1")), ("d", Some("1")), ("f", Some("1"))])).unwrap();

        free.store(FREE_MIN - 1, Ordering::Relaxed);
        disk.write(batch(&[("a", Some("2")), ("b", None), ("d", Some("2")), ("g", Some("2"))])).unwrap();
        disk.write(batch(&[("g", None), ("e", Some("3"))])).unwrap();
        disk.flush().unwrap();
        assert!(disk.sync().is_err(), "the changes are not durable");

        assert_eq!(content(&disk, 9), "a=2 d=2 e=3 f=1");
        assert_eq!((content(&disk, 1), content(&disk, 3)), ("a=2".to_owned(), "a=2 d=2 e=3".to_owned()));
        assert_eq!(disk.get(b"b").unwrap(), None);
        assert_eq!(content(&inner_disk, 9), "b=1 d=1 f=1", "nothing is written to a full disk");

        free.store(u64::MAX >> 1, Ordering::Relaxed);
        disk.write(batch(&[("h", Some("4"))])).unwrap();
        for disk in [&disk as &dyn Disk, &inner_disk] {
            assert_eq!(content(disk, 9), "a=2 d=2 e=3 f=1 h=4");
        }
    }

    #[test]
    fn an_in_memory_disk_keeps_no_removed_keys() {
        let disk = BufferedDisk::in_memory();
        disk.write(batch(&[("b", Some("1")), ("c", Some("12"))])).unwrap();

        disk.write(batch(&[("b", None), ("c", Some("1"))])).unwrap();
        assert_eq!((content(&disk, 9), disk.size().unwrap()), ("c=1".to_owned(), 2));
        assert!(disk.is_temporary());
    }
}
