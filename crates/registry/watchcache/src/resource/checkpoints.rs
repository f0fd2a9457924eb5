//! Checkpoints: copies of a resource's map as of recent revisions. A list at a past revision starts from the next later
//! checkpoint and undoes the changes in between. A checkpoint is dropped together with the changes that it needs, so it
//! keeps only nodes of the map alive, not entries.

use std::collections::VecDeque;
use std::time::Duration;

use pintle_storage::Revision;
use tokio::time::Instant;

use super::entry_map::EntryMap;
use super::spare_capacity;

/// A checkpoint is made after this number of changes...
const INTERVAL_CHANGES: usize = 256;

/// ...or after this time, whichever comes first.
const INTERVAL: Duration = Duration::from_millis(100);

/// Most bytes of map nodes that one change copies, estimated.
const NODE_BYTES_PER_CHANGE: usize = 1024;

/// Bytes of map nodes per entry, estimated.
const NODE_BYTES_PER_ENTRY: usize = 40;

/// Bytes of the root node of a field's index, which a change of any value copies.
const NODE_BYTES_PER_FIELD: usize = 2048;

#[derive(Debug)]
pub(crate) struct Checkpoints {
    checkpoints: VecDeque<Checkpoint>,
    /// Changes since the last checkpoint.
    changes: usize,
    /// Writes to the index of labels up to the last checkpoint.
    label_writes: usize,
    last: Instant,
    bytes: usize,
}

#[derive(Debug)]
struct Checkpoint {
    /// The map contains every change up to this revision, and none after it.
    revision: Revision,
    map: EntryMap,
    bytes: usize,
}

impl Checkpoints {
    pub(crate) fn new() -> Checkpoints {
        Checkpoints {
            checkpoints: VecDeque::new(),
            changes: 0,
            label_writes: 0,
            last: Instant::now(),
            bytes: 0,
        }
    }

    /// Whether a checkpoint must be made before the next change.
    pub(crate) fn is_due(&self, now: Instant) -> bool {
        self.changes > 0 && (self.changes >= INTERVAL_CHANGES || now.duration_since(self.last) >= INTERVAL)
    }

    /// Counts a change.
    pub(crate) fn count_change(&mut self) {
        self.changes += 1;
    }

    /// Adds a checkpoint of the map as of `revision`.
    pub(crate) fn add(&mut self, revision: Revision, map: &EntryMap, now: Instant) {
        let labels = map.label_index_stats();
        let label_writes = labels.writes.saturating_sub(self.label_writes);
        let bytes = copied_bytes(self.changes, map.len())
            + copied_bytes(label_writes, labels.keys)
            + map.fields().len() * NODE_BYTES_PER_FIELD
            + NODE_BYTES_PER_CHANGE;

        self.checkpoints.push_back(Checkpoint { revision, map: map.clone(), bytes });
        self.bytes += bytes;
        self.changes = 0;
        self.label_writes = labels.writes;
        self.last = now;
    }

    /// The oldest checkpoint at or after `revision`.
    pub(crate) fn at_or_above(&self, revision: Revision) -> Option<(Revision, &EntryMap)> {
        let index = self.checkpoints.partition_point(|checkpoint| checkpoint.revision < revision);
        let found = self.checkpoints.get(index)?;
        Some((found.revision, &found.map))
    }

    /// Drops the checkpoints before `floor`.
    pub(crate) fn drop_below(&mut self, floor: Revision) {
        while self.checkpoints.front().is_some_and(|checkpoint| checkpoint.revision < floor) {
            self.drop_oldest();
        }
    }

    /// Drops the oldest checkpoints until `bytes` are freed.
    pub(crate) fn shrink(&mut self, bytes: usize) {
        let target = self.bytes.saturating_sub(bytes);
        while self.bytes > target {
            self.drop_oldest();
        }
    }

    pub(crate) fn clear(&mut self) {
        *self = Checkpoints::new();
    }

    fn drop_oldest(&mut self) {
        self.bytes -= self.checkpoints.pop_front().map_or(self.bytes, |checkpoint| checkpoint.bytes);
        spare_capacity::release(&mut self.checkpoints);
    }

    pub(crate) fn len(&self) -> usize {
        self.checkpoints.len()
    }

    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }
}

/// Bytes of nodes that `changes` copy in a tree with this number of entries, estimated.
fn copied_bytes(changes: usize, entries: usize) -> usize {
    (changes * NODE_BYTES_PER_CHANGE).min(entries * NODE_BYTES_PER_ENTRY)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dropped_checkpoints_release_their_slots() {
        let mut checkpoints = Checkpoints::new();
        for revision in 1..=1000 {
            checkpoints.add(Revision::new(revision), &EntryMap::default(), Instant::now());
        }

        checkpoints.drop_below(Revision::new(901));
        assert_eq!(checkpoints.len(), 100);
        assert!(checkpoints.checkpoints.capacity() <= 400, "{}", checkpoints.checkpoints.capacity());
    }
}
