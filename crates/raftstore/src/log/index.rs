//! In-memory index of the log entries, with the payloads of the newest.

use super::{Entry, HardState, Purged};
use crate::files::File;
use bytes::Bytes;
use std::collections::VecDeque;
use std::sync::Arc;

/// Index of all log entries.
#[derive(Debug, Default)]
pub(super) struct Index {
    state: HardState,
    /// Log index of `entries[0]`.
    first: u64,
    entries: VecDeque<IndexedEntry>,
    next_number: u64,
    cached: usize,
    cached_max: usize,
    /// Entries below this index have no cached payload.
    cached_from: u64,
}

/// One log entry.
#[derive(Debug)]
struct IndexedEntry {
    /// Distinguishes an entry from a later one at the same log index.
    number: u64,
    length: usize,
    location: Option<EntryLocation>,
    bytes: Option<Bytes>,
}

/// Location of an entry's payload on disk.
#[derive(Clone, Debug)]
pub(super) struct EntryLocation {
    pub(super) file: Arc<dyn File>,
    pub(super) segment: u64,
    pub(super) offset: u64,
    pub(super) crc: u32,
}

/// Payload of an entry, or its location on disk.
pub(super) enum FoundEntry {
    Cached(Bytes),
    OnDisk(EntryLocation, usize),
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
        let last = self.first + (self.entries.len() as u64).checked_sub(1)?;
        Some((self.first, last))
    }

    /// Adds entries. Returns the number of the first; the others follow it.
    pub(super) fn append(&mut self, entries: &[Entry]) -> u64 {
        let number = self.next_number;
        for entry in entries {
            self.push(entry.index, entry.payload.len(), None, Some(entry.payload.clone()));
        }
        number
    }

    /// Adds an entry that is already on disk.
    pub(super) fn add_written(&mut self, index: u64, length: usize, location: EntryLocation) {
        self.push(index, length, Some(location), None);
    }

    fn push(&mut self, index: u64, length: usize, location: Option<EntryLocation>, bytes: Option<Bytes>) {
        match self.range() {
            Some((_, last)) => assert!(index == last + 1, "entry {index} does not follow {last}"),
            None => {
                let purged = self.state.purged.as_ref().map(|purged| purged.index);
                assert!(
                    location.is_some() || purged.is_none_or(|purged| index == purged + 1),
                    "entry {index} leaves a gap"
                );
                self.first = index;
            }
        }
        self.cached += bytes.as_ref().map_or(0, Bytes::len);
        self.entries.push_back(IndexedEntry { number: self.next_number, length, location, bytes });
        self.next_number += 1;
    }

    /// Records the location of an entry that became durable, unless it was replaced meanwhile.
    pub(super) fn set_location(&mut self, index: u64, number: u64, location: EntryLocation) {
        if let Some(entry) = self.slot_mut(index).filter(|entry| entry.number == number) {
            entry.location = Some(location);
        }
    }

    /// Drops cached payloads of the oldest durable entries until the cache is within its limit.
    pub(super) fn trim(&mut self) {
        self.cached_from = self.cached_from.max(self.first);
        while self.cached > self.cached_max {
            let index = self.cached_from;
            let Some(entry) = self.slot_mut(index).filter(|entry| entry.location.is_some()) else { return };
            let freed = entry.bytes.take().map_or(0, |bytes| bytes.len());
            self.cached -= freed;
            self.cached_from = index + 1;
        }
    }

    /// Removes the entries from index `from` on.
    pub(super) fn truncate(&mut self, from: u64) {
        while self.range().is_some_and(|(_, last)| last >= from) {
            let gone = self.entries.pop_back();
            self.forget(gone);
        }
        self.cached_from = self.cached_from.min(from);
    }

    /// Removes the entries up to `purged`. Does nothing when more is purged already.
    pub(super) fn purge(&mut self, purged: Purged) {
        if self.state.purged.as_ref().is_some_and(|before| before.index >= purged.index) {
            return;
        }
        while self.range().is_some_and(|(first, _)| first <= purged.index) {
            let gone = self.entries.pop_front();
            self.forget(gone);
            self.first += 1;
        }
        self.state.purged = Some(purged);
    }

    fn forget(&mut self, gone: Option<IndexedEntry>) {
        self.cached -= gone.and_then(|entry| entry.bytes).map_or(0, |bytes| bytes.len());
    }

    /// Length of the payload of the entry at this log index.
    pub(super) fn length(&self, index: u64) -> Option<usize> {
        let entry = self.entries.get(usize::try_from(index.checked_sub(self.first)?).ok()?)?;
        Some(entry.length)
    }

    /// Length and payload of the entry at this log index.
    pub(super) fn find(&self, index: u64) -> Option<(usize, FoundEntry)> {
        let entry = self.entries.get(usize::try_from(index.checked_sub(self.first)?).ok()?)?;
        let found = match (&entry.bytes, &entry.location) {
            (Some(bytes), _) => FoundEntry::Cached(bytes.clone()),
            (None, Some(location)) => FoundEntry::OnDisk(location.clone(), entry.length),
            (None, None) => unreachable!("an entry is in memory until it is on disk"),
        };
        Some((entry.length, found))
    }

    fn slot_mut(&mut self, index: u64) -> Option<&mut IndexedEntry> {
        self.entries.get_mut(usize::try_from(index.checked_sub(self.first)?).ok()?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entries(range: std::ops::Range<u64>) -> Vec<Entry> {
        range.map(|index| Entry { index, payload: Bytes::from(vec![0; 10]) }).collect()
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
}
