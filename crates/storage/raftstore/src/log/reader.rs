//! Reads entries from memory or disk, concurrently with the writer.

use super::format::{self, GROUP_HEAD, Group};
use super::index::{FoundEntry, Index, SegmentFile};
use super::{Entry, HardState};
use crate::files::{any_is_deleted, with_retries};
use bytes::Bytes;
use parking_lot::RwLock;
use std::io;
use std::ops::Range;
use std::sync::{Arc, OnceLock};

/// Approximate bytes that an entry takes in a segment in addition to its payload.
const ENTRY_OVERHEAD: u64 = 48;

/// Reads a log; cheap to clone.
#[derive(Clone, Debug)]
pub struct LogReader {
    pub(super) index: Arc<RwLock<Index>>,
    /// The error of the first read that has failed.
    damage: Arc<OnceLock<String>>,
}

impl LogReader {
    pub(super) fn new(index: Index) -> LogReader {
        LogReader { index: Arc::new(RwLock::new(index)), damage: Arc::default() }
    }

    /// The error of the first read that has failed, in this reader or in a clone.
    pub fn damage(&self) -> Option<&str> {
        self.damage.get().map(String::as_str)
    }

    /// Whether somebody has deleted a segment that has entries. Blocks.
    ///
    /// # Errors
    /// An I/O error.
    pub fn has_deleted_files(&self) -> io::Result<bool> {
        let files = self.index.read().files();
        any_is_deleted(&files)
    }

    /// Index of the first and of the last entry; `None` when there are none.
    pub fn range(&self) -> Option<(u64, u64)> {
        self.index.read().range()
    }

    /// The hard state as it was saved last, whether it is durable or not.
    pub fn state(&self) -> HardState {
        self.index.read().state().clone()
    }

    /// Approximate bytes that the existing entries of `range` take without compression. Reads nothing.
    pub fn size_of(&self, range: Range<u64>) -> u64 {
        let index = self.index.read();
        let Some((first, _)) = index.range() else { return 0 };
        let lengths = (range.start.max(first)..range.end).map_while(|at| index.length(at));
        lengths.map(|length| length as u64 + ENTRY_OVERHEAD).sum()
    }

    /// The last entry that can be purged if about `bytes` of the entries up to `last` are to stay. Reads nothing.
    pub fn purgeable(&self, last: u64, bytes: u64) -> u64 {
        let index = self.index.read();
        let mut purgeable = last;
        let mut kept = 0;

        while kept < bytes
            && purgeable > 0
            && let Some(length) = index.length(purgeable)
        {
            kept += length as u64 + ENTRY_OVERHEAD;
            purgeable -= 1;
        }
        purgeable
    }

    /// Whether a read from this entry on needs the disk. Only the newest entries are in memory.
    pub fn needs_disk(&self, from: u64) -> bool {
        matches!(self.index.read().find(from), Some(FoundEntry::OnDisk(..)))
    }

    /// Reads the existing entries of `range` in order, up to about `bytes_max` bytes of payload, but at least one.
    ///
    /// # Errors
    /// An I/O error, or `InvalidData` for a damaged entry.
    pub fn read(&self, range: Range<u64>, bytes_max: usize) -> io::Result<Vec<Entry>> {
        let mut found = Vec::new();
        {
            let index = self.index.read();
            let Some((first, last)) = index.range() else { return Ok(Vec::new()) };

            let mut bytes = 0;
            for at in range.start.max(first)..range.end.min(last + 1) {
                let Some(entry) = index.find(at) else { break };
                let length = entry.len();
                if bytes > 0 && bytes + length > bytes_max {
                    break;
                }
                bytes += length.max(1);
                found.push((at, entry));
            }
        }

        // The disk is read without the lock. A segment that is purged meanwhile stays readable, because it is open.
        let mut fetcher = Fetcher::default();
        let fetch = |(index, found)| Ok(Entry { index, payload: fetcher.fetch(index, found)? });
        let entries: io::Result<Vec<Entry>> = found.into_iter().map(fetch).collect();
        entries.inspect_err(|error| {
            self.damage.get_or_init(|| error.to_string());
        })
    }
}

/// Reads the payloads of consecutive entries.
#[derive(Default)]
struct Fetcher {
    /// The group that was read last, with its segment and offset.
    group: Option<((u64, u64), Group)>,
}

impl Fetcher {
    fn fetch(&mut self, index: u64, found: FoundEntry) -> io::Result<Bytes> {
        let (segment, position) = match found {
            FoundEntry::Cached(bytes) => return Ok(bytes),
            FoundEntry::OnDisk(segment, position) => (segment, position),
        };

        let payload = match position.group() {
            Some(offset) => {
                self.group(&segment, offset)?.and_then(|group| group.payload(index, position.crc))
            }
            None => {
                let payload = read(&segment, position.offset, position.length as usize)?;
                if crc32c::crc32c(&payload) == position.crc { Some(payload.into()) } else { None }
            }
        };

        payload.ok_or_else(|| {
            let offset = position.group().unwrap_or(position.offset);
            let text = format!("entry {index} is damaged in segment {} at byte {offset}", segment.number);
            io::Error::new(io::ErrorKind::InvalidData, text)
        })
    }

    /// The group at `offset`; `None` when it is damaged.
    fn group(&mut self, segment: &SegmentFile, offset: u64) -> io::Result<Option<&Group>> {
        let location = (segment.number, offset);
        if self.group.as_ref().is_none_or(|(last, _)| *last != location) {
            let mut head = [0; GROUP_HEAD];
            with_retries(|| segment.file.read_at(&mut head, offset))?;
            let Some(length) = format::read_group_head(head) else { return Ok(None) };

            let compressed = read(segment, offset + GROUP_HEAD as u64, length)?;
            self.group = Group::read(&compressed).map(|group| (location, group));
        }
        Ok(self.group.as_ref().map(|(_, group)| group))
    }
}

fn read(segment: &SegmentFile, offset: u64, length: usize) -> io::Result<Vec<u8>> {
    let mut bytes = vec![0; length];
    with_retries(|| segment.file.read_at(&mut bytes, offset))?;
    Ok(bytes)
}
