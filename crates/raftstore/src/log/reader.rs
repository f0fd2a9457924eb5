//! Reads entries from memory or disk, concurrently with the writer.

use super::index::{FoundEntry, Index};
use super::{Entry, HardState};
use bytes::Bytes;
use parking_lot::RwLock;
use std::io;
use std::ops::Range;
use std::sync::Arc;

/// Approximate bytes that an entry takes in a segment in addition to its payload.
const ENTRY_OVERHEAD: u64 = 48;

/// Reads a log; cheap to clone.
#[derive(Clone, Debug)]
pub struct LogReader {
    index: Arc<RwLock<Index>>,
}

impl LogReader {
    pub(super) fn new(index: Arc<RwLock<Index>>) -> LogReader {
        LogReader { index }
    }

    /// Index of the first and of the last entry; `None` when there are none.
    pub fn range(&self) -> Option<(u64, u64)> {
        self.index.read().range()
    }

    /// The hard state as it was saved last, whether it is durable or not.
    pub fn state(&self) -> HardState {
        self.index.read().state().clone()
    }

    /// Approximate bytes that the existing entries of `range` take on disk. Reads nothing.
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
        found.into_iter().map(|(index, found)| Ok(Entry { index, payload: fetch(index, found)? })).collect()
    }
}

fn fetch(index: u64, found: FoundEntry) -> io::Result<Bytes> {
    let (segment, position) = match found {
        FoundEntry::Cached(bytes) => return Ok(bytes),
        FoundEntry::OnDisk(segment, position) => (segment, position),
    };
    let mut payload = vec![0; position.length as usize];
    segment.file.read_at(&mut payload, position.offset)?;
    if crc32c::crc32c(&payload) != position.crc {
        let text =
            format!("entry {index} is damaged in segment {} at byte {}", segment.number, position.offset);
        return Err(io::Error::new(io::ErrorKind::InvalidData, text));
    }
    Ok(Bytes::from(payload))
}
