//! Keeps large values in files beside sled, which then only holds their locators. sled writes a value again whenever
//! one of its neighbours changes, about four times in all, and reads all the neighbours for each lookup.
//!
//! ```text
//! index        key -> small value, or locator: marker u64 | file u64 | offset u64 | length u16, little-endian
//! values-N     large values, one after another
//! ```
//!
//! Two orders keep a power loss harmless: a value is durable before the index has its locator, and the index is durable
//! before a file is removed. A file is removed when none of its values is left. While much space is unused, batches
//! also move a few values out of the emptiest file.

mod value_files;

#[cfg(test)]
mod tests;

pub(super) use value_files::ValueFiles;

use super::{Batch, Cause, Disk, DiskError, Visit};
use crate::files::is_media_error;
use bytes::{Buf, BufMut};
use std::collections::BTreeMap;
use std::hash::{BuildHasher, RandomState};
use std::io;
use std::ops::ControlFlow;
use std::sync::Arc;
use value_files::{Extent, Writer};

/// Shorter values stay in the index: a file would cost them a sync.
const SEPARATED_MIN: usize = 1 << 10;
/// Most values, and bytes of them, that one batch moves.
const MOVED_VALUES: usize = 256;
const MOVED_BYTES: usize = 1 << 20;
/// Key of the marker, after all others.
const MARKER_KEY: &[u8] = b"\xff";
/// Length of a locator in bytes.
const LOCATOR_BYTES: usize = 8 + 8 + 8 + 2;

/// New values by key; `None` for a removed one.
type Changes = BTreeMap<Vec<u8>, Option<Vec<u8>>>;

/// An index with its value files.
#[derive(Debug)]
pub(super) struct SeparatedDisk {
    index: Box<dyn Disk>,
    values: Arc<ValueFiles>,
    /// Beginning of each locator. It is random, so that no client can store a value that passes for one.
    marker: u64,
}

impl SeparatedDisk {
    /// Finds out which files the index uses. The next write removes the others.
    pub(super) fn open(index: Box<dyn Disk>, values: Arc<ValueFiles>) -> Result<SeparatedDisk, DiskError> {
        let Some(marker) = index.get(MARKER_KEY)? else {
            let marker = crate::executor::random().unwrap_or_else(|| RandomState::new().hash_one(()));
            return Ok(SeparatedDisk { index, values, marker });
        };
        let marker =
            marker.try_into().map_err(|_| DiskError::damage("can't be opened", "its marker is damaged"))?;

        let disk = SeparatedDisk { index, values, marker: u64::from_le_bytes(marker) };
        disk.count_references()?;
        Ok(disk)
    }

    fn count_references(&self) -> Result<(), DiskError> {
        let Some(mut writer) = self.values.writer() else { return Ok(()) };
        let mut previous = Vec::new();
        let mut is_sorted = true;

        self.index.scan(&[], MARKER_KEY, &mut |key, stored| {
            // A damaged tree may have a cycle.
            is_sorted = *previous < *key;
            key.clone_into(&mut previous);

            if let Some(extent) = self.extent(stored) {
                writer.reference(key, extent);
            }
            if is_sorted { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        })?;

        if is_sorted {
            Ok(())
        } else {
            Err(DiskError::damage("can't be opened", "its keys are out of order"))
        }
    }

    /// The value for what the index had at `key`; `None` if the key was removed since.
    fn resolve(&self, key: &[u8], mut stored: Vec<u8>) -> Result<Option<Vec<u8>>, DiskError> {
        while let Some(extent) = self.extent(&stored) {
            let error = match self.values.read(extent) {
                Ok(value) => return Ok(Some(value)),
                Err(error) => error,
            };

            // The file may be gone because a write has replaced the value meanwhile.
            match self.index.get(key)? {
                None => return Ok(None),
                Some(current) if current == stored => return Err(unreadable(extent, &error)),
                Some(current) => stored = current,
            }
        }
        Ok(Some(stored))
    }

    /// Appends the large values of a batch to the files, and replaces them by their locators.
    fn separate(&self, batch: &mut Batch, writer: &mut Writer<'_>) -> io::Result<()> {
        let mut begins_file = false;
        for (key, value) in &mut batch.changes {
            let Some(value) = value.as_mut().filter(|value| value.len() >= SEPARATED_MIN) else { continue };
            let extent = match writer.append(key, value) {
                // The directory was deleted, so the value stays in the index. A failed write would stop the store, and
                // a sole member could no longer save its data.
                Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
                appended => appended?,
            };
            begins_file |= extent.offset == 0;
            *value = self.locator(extent);
        }

        // The marker is stored in the same atomic batch as the first locator, which could not be recognized without it.
        if begins_file {
            batch.put(MARKER_KEY.to_vec(), self.marker.to_le_bytes().to_vec());
        }
        Ok(())
    }

    /// Values that keep a file from being removed. Writing them again moves them.
    fn values_to_move(&self, writer: &Writer<'_>) -> Result<Changes, DiskError> {
        let missing = || DiskError::damage("can't be written", "a value is missing in the index");
        let mut moved = Changes::new();
        let mut bytes = 0;

        for key in writer.keys_to_move(MOVED_VALUES) {
            let value = self.get(&key)?.ok_or_else(missing)?;
            bytes += value.len();
            moved.insert(key.into(), Some(value));
            if bytes >= MOVED_BYTES {
                break;
            }
        }
        Ok(moved)
    }

    /// Notes the values in files that the changes replace or remove. Returns whether there are any.
    fn release_replaced(&self, changes: &Changes, writer: &mut Writer<'_>) -> Result<bool, DiskError> {
        let mut has_released = false;
        for key in changes.keys() {
            if let Some(extent) = self.index.get(key)?.and_then(|stored| self.extent(&stored)) {
                writer.release(key, extent);
                has_released = true;
            }
        }
        Ok(has_released)
    }

    fn remove_unused_files(&self, writer: &mut Writer<'_>) -> Result<(), DiskError> {
        let unused = writer.unused();
        if unused.is_empty() {
            return Ok(());
        }

        // A flush is not enough: after a power loss the index could have locators of files that are gone.
        self.index.sync()?;
        for number in unused {
            writer.remove(number).map_err(|error| unwritable(&error))?;
        }
        Ok(())
    }

    fn locator(&self, extent: Extent) -> Vec<u8> {
        let mut locator = Vec::with_capacity(LOCATOR_BYTES);
        locator.put_u64_le(self.marker);
        locator.put_u64_le(extent.file);
        locator.put_u64_le(extent.offset);
        locator.put_u16_le(extent.length);
        locator
    }

    /// `None` if `stored` is the value itself.
    fn extent(&self, mut stored: &[u8]) -> Option<Extent> {
        if stored.len() != LOCATOR_BYTES || stored.get_u64_le() != self.marker {
            return None;
        }
        Some(Extent { file: stored.get_u64_le(), offset: stored.get_u64_le(), length: stored.get_u16_le() })
    }
}

impl Disk for SeparatedDisk {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, DiskError> {
        let Some(stored) = self.index.get(key)? else { return Ok(None) };
        self.resolve(key, stored)
    }

    fn scan(&self, from: &[u8], to: &[u8], visit: Visit<'_>) -> Result<(), DiskError> {
        let mut outcome = Ok(());
        self.index.scan(from, to.min(MARKER_KEY), &mut |key, stored| {
            if self.extent(stored).is_none() {
                return visit(key, stored);
            }

            match self.resolve(key, stored.to_vec()) {
                Ok(Some(value)) => visit(key, &value),
                Ok(None) => ControlFlow::Continue(()),
                Err(error) => {
                    outcome = Err(error);
                    ControlFlow::Break(())
                }
            }
        })?;
        outcome
    }

    fn verify(&self, key: &[u8]) -> Result<(), DiskError> {
        self.index.verify(key)?;
        let Some(extent) = self.index.get(key)?.and_then(|stored| self.extent(&stored)) else {
            return Ok(());
        };
        match self.values.verify(extent).map_err(|error| (unreadable(extent, &error), error)) {
            Err((failure, error)) if failure.cause == Cause::Damage || is_media_error(&error) => Err(failure),
            // Too many open files, for example, say nothing about this one. The next pass tries again.
            Ok(()) | Err(_) => Ok(()),
        }
    }

    fn has_deleted_files(&self) -> io::Result<bool> {
        Ok(self.index.has_deleted_files()? || self.values.has_deleted_files()?)
    }

    fn write(&self, mut batch: Batch) -> Result<(), DiskError> {
        let has_files = self.values.bytes() > 0;
        if !batch.separates_values && !has_files {
            return self.index.write(batch);
        }
        let Some(mut writer) = self.values.writer() else { return self.index.write(batch) };

        // Only the last change of a key counts, also for the references.
        let mut changes: Changes = batch.changes.drain(..).collect();
        let has_released = self.release_replaced(&changes, &mut writer)?;

        // Nothing is moved by a batch that replaces or removes values: a compaction that is under way may empty the
        // file by itself. It also means that a moved value never overwrites a change of this batch.
        if batch.separates_values && !has_released {
            let moved = self.values_to_move(&writer)?;
            self.release_replaced(&moved, &mut writer)?;
            changes.extend(moved);
        }
        batch.changes.extend(changes);

        if batch.separates_values {
            self.separate(&mut batch, &mut writer).map_err(|error| unwritable(&error))?;
        }

        // The values are durable before the index has their locators, because sled may write the batch to disk at any
        // time. A crash in between only leaves bytes in a file that no locator refers to.
        if !batch.is_provisional {
            writer.sync().map_err(|error| unwritable(&error))?;
        }
        self.index.write(batch)?;

        self.remove_unused_files(&mut writer)
    }

    fn flush(&self) -> Result<(), DiskError> {
        if let Some(mut writer) = self.values.writer() {
            writer.sync().map_err(|error| unwritable(&error))?;
        }
        self.index.flush()
    }

    fn sync(&self) -> Result<(), DiskError> {
        self.flush()?;
        self.index.sync()
    }

    fn size(&self) -> Result<u64, DiskError> {
        Ok(self.index.size()? + self.values.bytes())
    }
}

fn unreadable(extent: Extent, error: &io::Error) -> DiskError {
    let cause = match error.kind() {
        io::ErrorKind::NotFound | io::ErrorKind::UnexpectedEof | io::ErrorKind::InvalidInput => Cause::Damage,
        _ => Cause::System,
    };
    DiskError {
        doing: "can't be read",
        reason: format!("{}: {error}", value_files::name(extent.file)),
        cause,
    }
}

fn unwritable(error: &io::Error) -> DiskError {
    DiskError::system("can't be written", error.to_string())
}
