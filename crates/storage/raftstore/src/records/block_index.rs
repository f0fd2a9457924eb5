//! In-memory index of the blocks on disk: which block contains a record, and which of its records are removed. Also
//! packs records into new blocks.

use super::block::{self, BLOCK_BYTES, Block, COMPRESSIBLE_BLOCK_BYTES, block_key, pieces};
use super::metadata::{self, SetChecksum};
use crate::compression::Compressor;
use crate::disk::Batch;
use crate::key_index::{ChangeId, Record};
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

/// Packs records, given in order, into the blocks of one batch.
#[derive(Debug)]
pub(super) struct BlockPacker {
    pub(super) batch: Batch,
    /// Blocks in the batch.
    pub(super) blocks: Vec<(ChangeId, BlockEntry)>,
    /// Length of the blocks in bytes, before compression.
    pub(super) bytes: usize,
    /// The block that is being filled.
    pub(super) open: Option<Block>,
    compressor: Compressor,
    /// Whether a long block has not shrunk enough. The next ones would be compressed twice, too.
    has_split: bool,
}

impl BlockPacker {
    /// Begins an empty batch.
    pub(super) fn new() -> BlockPacker {
        let batch = Batch { separates_values: true, ..Batch::default() };
        let compressor = Compressor::default();
        BlockPacker { batch, blocks: Vec::new(), bytes: 0, open: None, compressor, has_split: false }
    }

    /// Adds a record, also to the checksum.
    pub(super) fn add(&mut self, record: &Record, set_checksum: &mut SetChecksum) {
        let at = record.version.at;
        set_checksum.add(metadata::record_hash(at));

        let is_compressible = !self.has_split && self.compressor.expects_gain();
        let limit = if is_compressible { COMPRESSIBLE_BLOCK_BYTES } else { BLOCK_BYTES };
        if self.open.as_ref().is_some_and(|block| block.is_full_for(record.encoded_len(), limit)) {
            self.close();
        }

        self.open.get_or_insert_with(|| Block::new(at)).push(record);
    }

    /// Completes the last block.
    pub(super) fn close(&mut self) {
        if let Some(block) = self.open.take() {
            self.put(block);
        }
    }

    /// Adds a block.
    pub(super) fn put(&mut self, block: Block) {
        let Block { first, last, count, .. } = block;
        let bytes = block.bytes();
        let compressed = self.compressor.compress(block.content());

        // A block of several records must be one piece. It is replaced when records are removed, and a reader could
        // see pieces from before and after that.
        let length = compressed.as_ref().map_or(bytes, |content| content.len() as u64);
        if count > 1 && pieces(length) > 1 {
            self.has_split = true;
            for part in block.split() {
                self.put(part);
            }
            return;
        }

        let (stored_bytes, values) = block.finish(compressed);
        self.bytes += usize::try_from(bytes).expect("it is in memory");
        let entry = BlockEntry { last, count, bytes, live_bytes: bytes, stored_bytes, dead: Vec::new() };
        self.blocks.push((first, entry));
        for (piece, value) in (0..).zip(values) {
            self.batch.put(block_key(first, piece), value);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::key_index::Version;
    use crate::records::mix;

    const RECORDS: u64 = 300;

    /// The blocks of records of about 1 KB, of which `is_random` selects those that can't be compressed.
    fn blocks(is_random: impl Fn(u64) -> bool) -> Vec<(ChangeId, BlockEntry)> {
        let mut packer = BlockPacker::new();
        for revision in 1..=RECORDS {
            let word = |number| if is_random(revision) { mix(revision, number) } else { 0 };
            let value = (0..64).flat_map(|number| word(number).to_le_bytes()).collect();
            let version = Version { at: ChangeId { revision, sub: 0 }, created: 1, version: 1, lease: 0 };
            packer.add(&Record { key: "key".into(), value, version }, &mut SetChecksum::default());
        }
        packer.close();
        packer.blocks
    }

    #[test]
    fn blocks_are_longer_only_if_they_still_are_one_piece() {
        let compressed = blocks(|_| false);
        let random = blocks(|_| true);
        assert!(3 * compressed.len() < random.len(), "{} blocks, not {}", compressed.len(), random.len());

        let mostly_random = blocks(|revision| revision % 4 != 0);
        for blocks in [compressed, random, mostly_random] {
            let mut next = 1;
            for (first, entry) in blocks {
                assert_eq!((first.revision, entry.keys(first).count()), (next, 1));
                next += u64::from(entry.count);
                assert_eq!(entry.last.revision, next - 1);
            }
            assert_eq!(next, RECORDS + 1);
        }
    }
}
