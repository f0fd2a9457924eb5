//! Files to which values are only appended. They have no structure: the index knows where each value is, and a value
//! has its own checksum.

use crate::files::{File, Files, any_is_deleted, remove_if_exists};
use crate::key_index::{KeyMap, PackedKey};
use bytes::Bytes;
use parking_lot::{Mutex, MutexGuard, RwLock};
use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// Prefix of a file's name, before its number.
const PREFIX: &str = "values-";
/// A file is complete with this many bytes...
const FILE_BYTES_MIN: u64 = 8 << 20;
/// ...or with this part of all files, if that is more: each file stays open.
const FILES: u64 = 64;
/// Files are cleaned while more than one in this many of their bytes is unused.
const UNUSED_ONE_IN: u64 = 5;

/// Position of a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Extent {
    pub(super) file: u64,
    pub(super) offset: u64,
    pub(super) length: u16,
}

/// The value files of one database.
#[derive(Debug)]
pub(in crate::disk) struct ValueFiles {
    directory: Arc<dyn Files>,
    /// By number. Readers need only this, so they never wait for a sync.
    open: RwLock<BTreeMap<u64, Arc<dyn File>>>,
    /// Size of all files.
    bytes: AtomicU64,
    state: Mutex<WriterState>,
}

#[derive(Debug, Default)]
struct WriterState {
    /// By number.
    usage: BTreeMap<u64, Usage>,
    /// The file that grows. After a start it is a new one, because the end of the last may be torn.
    newest: Option<NewestFile>,
    next_number: u64,
    is_frozen: bool,
}

/// What the index has in one file.
#[derive(Debug, Default)]
struct Usage {
    file_bytes: u64,
    used_bytes: u64,
    keys: KeyMap<()>,
}

#[derive(Debug)]
struct NewestFile {
    number: u64,
    file: Arc<dyn File>,
    bytes: u64,
    synced_bytes: u64,
}

/// The permission to change the files.
pub(super) struct Writer<'a> {
    files: &'a ValueFiles,
    state: MutexGuard<'a, WriterState>,
}

impl ValueFiles {
    /// Opens the files in a directory. They count as unused until [`Writer::reference`] is called.
    pub(in crate::disk) fn open(directory: Arc<dyn Files>) -> io::Result<ValueFiles> {
        let mut open = BTreeMap::new();
        let mut usage = BTreeMap::new();
        for name in directory.list()? {
            let Some(number) = name.strip_prefix(PREFIX).and_then(|digits| digits.parse().ok()) else {
                continue;
            };
            let file = directory.open(&name)?;
            usage.insert(number, Usage { file_bytes: file.size()?, ..Usage::default() });
            open.insert(number, file);
        }

        let bytes: u64 = usage.values().map(|usage| usage.file_bytes).sum();
        let state = WriterState {
            usage,
            next_number: open.keys().next_back().map_or(0, |last: &u64| last.wrapping_add(1)),
            ..WriterState::default()
        };
        Ok(ValueFiles { directory, open: RwLock::new(open), bytes: bytes.into(), state: Mutex::new(state) })
    }

    /// Ends all changes of the directory, so that it can be removed. The values stay readable.
    pub(in crate::disk) fn freeze(&self) {
        self.state.lock().is_frozen = true;
    }

    /// Reads a value. Fails with `NotFound` if its file is removed.
    pub(super) fn read(&self, extent: Extent) -> io::Result<Vec<u8>> {
        let file = self.open.read().get(&extent.file).cloned();
        let missing = || io::Error::new(io::ErrorKind::NotFound, "the file is missing");

        let mut value = vec![0; extent.length.into()];
        file.ok_or_else(missing)?.read_at(&mut value, extent.offset)?;
        Ok(value)
    }

    /// Reads a value as the next start would: from the file with that name, and not from the page cache.
    pub(super) fn verify(&self, extent: Extent) -> io::Result<()> {
        let mut value = vec![0; extent.length.into()];
        self.directory.open(&name(extent.file))?.read_uncached_at(&mut value, extent.offset)
    }

    /// Whether somebody has deleted one of the files.
    pub(super) fn has_deleted_files(&self) -> io::Result<bool> {
        let files: Vec<_> = self.open.read().values().cloned().collect();
        any_is_deleted(&files)
    }

    /// Size of all files in bytes.
    pub(super) fn bytes(&self) -> u64 {
        self.bytes.load(Ordering::Relaxed)
    }

    /// `None` if the files are frozen.
    pub(super) fn writer(&self) -> Option<Writer<'_>> {
        let state = self.state.lock();
        if state.is_frozen { None } else { Some(Writer { files: self, state }) }
    }
}

impl Writer<'_> {
    /// Appends the value of a key.
    pub(super) fn append(&mut self, key: &[u8], value: &[u8]) -> io::Result<Extent> {
        let length = u16::try_from(value.len()).map_err(io::Error::other)?;
        let complete_bytes = FILE_BYTES_MIN.max(self.files.bytes() / FILES);
        if self.state.newest.as_ref().is_none_or(|newest| newest.bytes >= complete_bytes) {
            self.begin_file()?;
        }

        let newest = self.state.newest.as_mut().expect("one was just begun");
        let extent = Extent { file: newest.number, offset: newest.bytes, length };
        newest.file.write_at(value, newest.bytes)?;
        newest.bytes += u64::from(length);

        self.files.bytes.fetch_add(length.into(), Ordering::Relaxed);
        self.state.usage.entry(extent.file).or_default().file_bytes += u64::from(length);
        self.reference(key, extent);
        Ok(extent)
    }

    /// Makes the appended values durable.
    pub(super) fn sync(&mut self) -> io::Result<()> {
        if let Some(newest) = &mut self.state.newest
            && newest.synced_bytes < newest.bytes
        {
            newest.file.sync()?;
            newest.synced_bytes = newest.bytes;
        }
        Ok(())
    }

    /// Notes a value that the index has. If its file is missing, its read reports that.
    pub(super) fn reference(&mut self, key: &[u8], extent: Extent) {
        if let Some(usage) = self.state.usage.get_mut(&extent.file) {
            usage.used_bytes += u64::from(extent.length);
            usage.keys.insert(key, ());
        }
    }

    /// Notes a value that the index loses. Call it before the key gets another one, which may be in the same file.
    pub(super) fn release(&mut self, key: &[u8], extent: Extent) {
        if let Some(usage) = self.state.usage.get_mut(&extent.file) {
            usage.used_bytes = usage.used_bytes.saturating_sub(extent.length.into());
            usage.keys.remove(key);
        }
    }

    /// Numbers of the complete files in which the index has no value.
    pub(super) fn unused(&self) -> Vec<u64> {
        self.complete().filter(|(_, usage)| usage.keys.is_empty()).map(|(number, _)| number).collect()
    }

    /// Up to `limit` keys whose values should move, because they keep the emptiest file. A file that is half used is
    /// left alone, so no more bytes are moved than freed.
    pub(super) fn keys_to_move(&self, limit: usize) -> Vec<Bytes> {
        let used_bytes: u64 = self.state.usage.values().map(|usage| usage.used_bytes).sum();
        let unused_bytes = self.files.bytes().saturating_sub(used_bytes);
        if unused_bytes * UNUSED_ONE_IN <= self.files.bytes() {
            return Vec::new();
        }

        let files = self.complete().map(|(_, usage)| usage);
        let sparse = files.filter(|usage| 2 * usage.used_bytes < usage.file_bytes);
        let Some(emptiest) = sparse.min_by_key(|usage| usage.used_bytes * 1000 / usage.file_bytes) else {
            return Vec::new();
        };

        emptiest.keys.keys().take(limit).map(PackedKey::to_bytes).collect()
    }

    pub(super) fn remove(&mut self, number: u64) -> io::Result<()> {
        let usage = self.state.usage.remove(&number).unwrap_or_default();
        self.files.bytes.fetch_sub(usage.file_bytes, Ordering::Relaxed);

        self.files.open.write().remove(&number);
        remove_if_exists(&*self.files.directory, &name(number))
    }

    /// The files that no longer grow, with their numbers.
    fn complete(&self) -> impl Iterator<Item = (u64, &Usage)> {
        let newest = self.state.newest.as_ref().map(|newest| newest.number);
        let all = self.state.usage.iter().map(|(number, usage)| (*number, usage));
        all.filter(move |(number, _)| Some(*number) != newest)
    }

    fn begin_file(&mut self) -> io::Result<()> {
        // Later syncs cover only the newest file.
        self.sync()?;

        // The name is durable before any locator refers to the file.
        let number = self.state.next_number;
        let file = self.files.directory.create(&name(number), 0)?;
        self.files.directory.sync()?;

        self.files.open.write().insert(number, Arc::clone(&file));
        self.state.newest = Some(NewestFile { number, file, bytes: 0, synced_bytes: 0 });
        self.state.next_number = number.wrapping_add(1);
        Ok(())
    }
}

/// Name of the file with this number.
pub(super) fn name(number: u64) -> String {
    format!("{PREFIX}{number}")
}
