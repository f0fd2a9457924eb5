//! In-memory index of the blocks on disk: which block contains a record, and which of its records are removed.

use super::block;
use crate::key_index::ChangeId;
use std::collections::BTreeMap;
use std::ops::Bound;

/// All blocks by their first record.
#[derive(Debug, Default)]
pub(super) struct BlockIndex {
    blocks: BTreeMap<ChangeId, BlockEntry>,
    in_use: u64,
    stored: u64,
}

/// Description of a block.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct BlockEntry {
    /// Its last record.
    pub(super) last: ChangeId,
    /// Number of records, including removed ones.
    pub(super) count: u32,
    /// Length of its frames in bytes.
    pub(super) bytes: u64,
    /// Length of the frames that are not removed.
    pub(super) live_bytes: u64,
    /// Length of its content on disk, which may be compressed.
    pub(super) stored_bytes: u64,
    /// Its removed records, in order.
    pub(super) dead: Vec<ChangeId>,
}

impl BlockEntry {
    /// Keys of its pieces.
    pub(super) fn keys(&self, first: ChangeId) -> impl Iterator<Item = Vec<u8>> + use<> {
        (0..block::pieces(self.stored_bytes)).map(move |piece| block::block_key(first, piece))
    }

    /// Bytes of its content on disk that frames of this length account for.
    pub(super) fn stored_share(&self, bytes: u64) -> u64 {
        self.stored_bytes * bytes / self.bytes.max(1)
    }
}

impl BlockIndex {
    /// The block that may contain the record: its first record, and its description.
    pub(super) fn holding(&self, at: ChangeId) -> Option<(ChangeId, &BlockEntry)> {
        let block = self.blocks.range(..=at).next_back().map(|(first, entry)| (*first, entry));
        block.filter(|(_, entry)| at <= entry.last)
    }

    /// Up to `limit` blocks, from the one that may contain `from` to those that begin before `to`.
    pub(super) fn between(&self, from: ChangeId, to: ChangeId, limit: usize) -> Vec<(ChangeId, BlockEntry)> {
        let start = self.holding(from).map_or(from, |(first, _)| first);
        if start >= to {
            return Vec::new();
        }

        let blocks = self.blocks.range((Bound::Included(start), Bound::Excluded(to)));
        blocks.take(limit).map(|(first, entry)| (*first, entry.clone())).collect()
    }

    /// Adds a block or replaces its description.
    pub(super) fn set(&mut self, first: ChangeId, entry: BlockEntry) {
        self.in_use += entry.live_bytes;
        self.stored += entry.stored_share(entry.live_bytes);
        if let Some(before) = self.blocks.insert(first, entry) {
            self.subtract(&before);
        }
    }

    pub(super) fn remove(&mut self, first: ChangeId) {
        if let Some(before) = self.blocks.remove(&first) {
            self.subtract(&before);
        }
    }

    fn subtract(&mut self, entry: &BlockEntry) {
        self.in_use -= entry.live_bytes;
        self.stored -= entry.stored_share(entry.live_bytes);
    }

    /// Number of bytes of all records that are not removed, before compression.
    pub(super) fn in_use(&self) -> u64 {
        self.in_use
    }

    /// Number of bytes that they take on disk.
    pub(super) fn stored(&self) -> u64 {
        self.stored
    }
}
