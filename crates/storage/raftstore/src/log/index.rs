//! In-memory index of the log entries, with the payloads of the newest.
//!
//! ```text
//! entries     first ............................ end
//! positions   |---- durable ----------|
//! payloads                   |---- cached --------|
//! ```
//!
//! Entries become durable in order, and each is cached at least until then.

use super::{Entry, HardState, Purged};
use crate::files::File;
use bytes::Bytes;
use std::collections::VecDeque;
use std::sync::Arc;

/// Bit of an offset that marks a compressed entry.
const IN_GROUP: u64 = 1 << 63;

/// Index of all log entries.
#[derive(Debug, Default)]
pub(super) struct Index {
    state: HardState,
    /// Log index of the first entry.
    first: u64,
    /// Log index after the last entry.
    end: u64,
    /// Positions on disk of the durable entries, from `first` on.
    positions: VecDeque<Position>,
    /// The segments that `positions` refer to, in order.
    segments: VecDeque<IndexedSegment>,
    /// Payloads of the newest entries, up to `end`.
    payloads: VecDeque<CachedPayload>,
    next_number: u64,
    /// Size of `payloads` in bytes.
    cached: usize,
    cached_max: usize,
}

/// Position of an entry's payload in its segment. A log has up to millions of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Position {
    /// Offset of the payload or, with [`IN_GROUP`], of the compressed group that has it.
    pub(super) offset: u64,
    pub(super) length: u32,
    pub(super) crc: u32,
}

/// A segment file.
#[derive(Clone, Debug)]
pub(super) struct SegmentFile {
    pub(super) number: u64,
    pub(super) file: Arc<dyn File>,
}

#[derive(Debug)]
struct IndexedSegment {
    /// It has the entries from this log index up to the first one of the next segment.
    first: u64,
    segment: SegmentFile,
}

#[derive(Debug)]
struct CachedPayload {
    /// Distinguishes an entry from a later one at the same log index.
    number: u64,
    bytes: Bytes,
}

/// Payload of an entry, or its location on disk.
pub(super) enum FoundEntry {
    Cached(Bytes),
    OnDisk(SegmentFile, Position),
}

impl Position {
    pub(super) fn new(offset: u64, payload: &[u8], crc: u32) -> Position {
        let length = u32::try_from(payload.len()).expect("entries are bounded far below 4 GiB");
        Position { offset, length, crc }
    }

    /// The same payload in the compressed group at `offset`.
    pub(super) fn in_group(self, offset: u64) -> Position {
        Position { offset: offset | IN_GROUP, ..self }
    }

    /// Offset of its compressed group; `None` if the payload is not compressed.
    pub(super) fn group(self) -> Option<u64> {
        if self.offset & IN_GROUP == 0 { None } else { Some(self.offset & !IN_GROUP) }
    }

    /// The position in the segment, if this one counts from `start`.
    pub(super) fn after(self, start: u64) -> Position {
        Position { offset: start + self.offset, ..self }
    }
}

impl FoundEntry {
    /// Length of the payload.
    pub(super) fn len(&self) -> usize {
        match self {
            FoundEntry::Cached(bytes) => bytes.len(),
            FoundEntry::OnDisk(_, position) => position.length as usize,
        }
    }
}

impl Index {
    pub(super) fn new(cached_max: usize) -> Index {
        Index { cached_max, ..Index::default() }
    }

    pub(super) fn state(&self) -> &HardState {
        &self.state
    }

    pub(super) fn state_mut(&mut self) -> &mut HardState {
        &mut self.state
    }

    /// First and last log index.
    pub(super) fn range(&self) -> Option<(u64, u64)> {
        if self.first < self.end { Some((self.first, self.end - 1)) } else { None }
    }

    /// Index of the last entry, or of the last purged one if there is none.
    pub(super) fn last(&self) -> Option<u64> {
        self.range().map(|(_, last)| last).or(self.state.purged.as_ref().map(|purged| purged.index))
    }

    /// Adds entries. Returns the number of the first; the others follow it.
    pub(super) fn append(&mut self, entries: &[Entry]) -> u64 {
        let first_number = self.next_number;
        for entry in entries {
            if let (None, Some(purged)) = (self.range(), &self.state.purged) {
                assert!(entry.index == purged.index + 1, "entry {} leaves a gap", entry.index);
            }
            self.extend_to(entry.index);

            self.payloads.push_back(CachedPayload { number: self.next_number, bytes: entry.payload.clone() });
            self.cached += entry.payload.len();
            self.next_number += 1;
        }
        first_number
    }

    /// Adds an entry that is already on disk, as all before it are.
    pub(super) fn add_written(&mut self, index: u64, segment: &SegmentFile, position: Position) {
        assert!(self.payloads.is_empty(), "recovery comes before the first append");
        self.extend_to(index);
        self.push_position(segment, position);
    }

    fn extend_to(&mut self, index: u64) {
        match self.range() {
            Some((_, last)) => assert!(index == last + 1, "entry {index} does not follow {last}"),
            None => self.first = index,
        }
        self.end = index + 1;
    }

    /// Records the position of an entry that became durable, unless it was removed or replaced meanwhile.
    pub(super) fn set_position(
        &mut self,
        index: u64,
        number: u64,
        segment: &SegmentFile,
        position: Position,
    ) {
        if self.payload(index).is_some_and(|payload| payload.number == number) {
            assert!(index == self.durable_end(), "entry {index} became durable out of order");
            self.push_position(segment, position);
        }
    }

    fn push_position(&mut self, segment: &SegmentFile, position: Position) {
        if self.segments.back().is_none_or(|last| last.segment.number != segment.number) {
            self.segments.push_back(IndexedSegment { first: self.durable_end(), segment: segment.clone() });
        }
        self.positions.push_back(position);
    }

    /// Drops cached payloads of the oldest durable entries until the cache is within its limit.
    pub(super) fn trim(&mut self) {
        while self.cached > self.cached_max && self.first_cached() < self.durable_end() {
            self.drop_oldest_payload();
        }
    }

    /// Removes the entries from index `from` on.
    pub(super) fn truncate(&mut self, from: u64) {
        let end = from.clamp(self.first, self.end);

        let kept = end.saturating_sub(self.first_cached()) as usize;
        for payload in self.payloads.drain(kept..) {
            self.cached -= payload.bytes.len();
        }
        self.positions.truncate((end - self.first) as usize);
        self.end = end;

        self.drop_unused_segments();
    }

    /// Removes the entries up to `purged`. Does nothing when more is purged already.
    pub(super) fn purge(&mut self, purged: Purged) {
        if self.state.purged.as_ref().is_some_and(|before| before.index >= purged.index) {
            return;
        }

        let first = purged.index.saturating_add(1).clamp(self.first, self.end);

        while self.first_cached() < first {
            self.drop_oldest_payload();
        }

        let removed = first.min(self.durable_end()) - self.first;
        self.positions.drain(..removed as usize);
        self.first = first;
        self.state.purged = Some(purged);

        self.drop_unused_segments();
    }

    fn drop_oldest_payload(&mut self) {
        if let Some(payload) = self.payloads.pop_front() {
            self.cached -= payload.bytes.len();
        }
    }

    /// An open file would keep its disk space after its removal.
    fn drop_unused_segments(&mut self) {
        if self.positions.is_empty() {
            self.segments.clear();
        }
        while self.segments.back().is_some_and(|last| last.first >= self.durable_end()) {
            self.segments.pop_back();
        }
        while self.segments.get(1).is_some_and(|second| second.first <= self.first) {
            self.segments.pop_front();
        }
    }

    /// The segments that have durable entries.
    pub(super) fn files(&self) -> Vec<Arc<dyn File>> {
        self.segments.iter().map(|indexed| Arc::clone(&indexed.segment.file)).collect()
    }

    /// Length of the payload of the entry at this log index.
    pub(super) fn length(&self, index: u64) -> Option<usize> {
        match self.position(index) {
            Some(position) => Some(position.length as usize),
            None => self.payload(index).map(|payload| payload.bytes.len()),
        }
    }

    /// Payload of the entry at this log index.
    pub(super) fn find(&self, index: u64) -> Option<FoundEntry> {
        if let Some(payload) = self.payload(index) {
            return Some(FoundEntry::Cached(payload.bytes.clone()));
        }

        let position = self.position(index)?;
        let later = self.segments.partition_point(|segment| segment.first <= index);
        Some(FoundEntry::OnDisk(self.segments[later - 1].segment.clone(), position))
    }

    fn position(&self, index: u64) -> Option<Position> {
        let from_first = usize::try_from(index.checked_sub(self.first)?).ok()?;
        self.positions.get(from_first).copied()
    }

    fn payload(&self, index: u64) -> Option<&CachedPayload> {
        let from_first_cached = usize::try_from(index.checked_sub(self.first_cached())?).ok()?;
        self.payloads.get(from_first_cached)
    }

    /// Log index after the last durable entry.
    pub(super) fn durable_end(&self) -> u64 {
        self.first + self.positions.len() as u64
    }

    fn first_cached(&self) -> u64 {
        self.end - self.payloads.len() as u64
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::files::{Files, MemoryFiles};
    use std::ops::Range;

    fn entries(range: Range<u64>) -> Vec<Entry> {
        range.map(|index| Entry { index, payload: Bytes::from(vec![0; 10]) }).collect()
    }

    /// Marks entries as durable in a segment. `first_number` is what their append has returned.
    fn write(index: &mut Index, range: Range<u64>, first_number: u64, segment: u64) {
        let segment = SegmentFile { number: segment, file: MemoryFiles::new().create("segment", 0).unwrap() };
        for (number, entry) in (first_number..).zip(range) {
            index.set_position(entry, number, &segment, Position::new(entry, &[0; 10], 0));
        }
        index.trim();
    }

    fn segment_of(index: &Index, entry: u64) -> Option<u64> {
        match index.find(entry).unwrap() {
            FoundEntry::Cached(_) => None,
            FoundEntry::OnDisk(segment, position) => {
                assert_eq!(position.offset, entry);
                Some(segment.number)
            }
        }
    }

    #[test]
    fn entries_are_truncated_and_purged() {
        let mut index = Index::new(usize::MAX);
        assert_eq!(index.range(), None);

        index.append(&entries(5..10));
        index.truncate(8);
        assert_eq!(index.range(), Some((5, 7)));

        index.append(&entries(8..12));
        index.purge(Purged { index: 6, id: Bytes::new() });
        assert_eq!((index.range(), index.cached), (Some((7, 11)), 50));
        assert!(index.find(6).is_none() && index.find(12).is_none() && index.find(7).is_some());

        index.purge(Purged { index: 20, id: Bytes::new() });
        assert_eq!((index.range(), index.cached), (None, 0));

        index.append(&entries(21..22));
        assert_eq!(index.range(), Some((21, 21)));
    }

    #[test]
    fn a_replaced_entry_stays_cached_until_it_is_durable_itself() {
        let mut index = Index::new(0);
        let old = index.append(&entries(1..5));
        write(&mut index, 1..3, old, 1);
        index.truncate(2);
        let new = index.append(&entries(2..5));

        write(&mut index, 3..5, old + 2, 2);
        assert_eq!([1, 2, 3, 4].map(|entry| segment_of(&index, entry)), [Some(1), None, None, None]);

        write(&mut index, 2..4, new, 3);
        assert_eq!([1, 2, 3, 4].map(|entry| segment_of(&index, entry)), [Some(1), Some(3), Some(3), None]);

        index.purge(Purged { index: 1, id: Bytes::new() });
        assert_eq!(index.segments.len(), 1, "the purged segment is closed");
        assert_eq!(segment_of(&index, 2), Some(3));
    }
}
