//! Packs records into blocks.

use super::block::{BLOCK_BYTES, Block, COMPRESSIBLE_BLOCK_BYTES, block_key, pieces};
use super::block_index::BlockEntry;
use super::set_checksum::{self, SetChecksum};
use crate::compression::Compressor;
use crate::disk::Batch;
use crate::key_index::{ChangeId, Record};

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
    compressor: Option<Compressor>,
    /// Whether a long block has not shrunk enough. The next ones would be compressed twice, too.
    has_split: bool,
}

impl BlockPacker {
    /// Begins an empty batch.
    pub(super) fn new(compresses: bool) -> BlockPacker {
        let compressor = if compresses { Some(Compressor::default()) } else { None };
        // Compression and value files need the same cluster version.
        let batch = Batch { separates_values: compresses, ..Batch::default() };
        BlockPacker { batch, blocks: Vec::new(), bytes: 0, open: None, compressor, has_split: false }
    }

    /// Adds a record, also to the checksum.
    pub(super) fn add(&mut self, record: &Record, set_checksum: &mut SetChecksum) {
        let at = record.version.at;
        set_checksum.add(set_checksum::record_hash(at));

        let is_compressible = !self.has_split && self.compressor.is_some_and(Compressor::expects_gain);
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
        let compressed = self.compressor.as_mut().and_then(|compressor| compressor.compress(block.content()));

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
    fn blocks(compresses: bool, is_random: impl Fn(u64) -> bool) -> Vec<(ChangeId, BlockEntry)> {
        let mut packer = BlockPacker::new(compresses);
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
        let plain = blocks(false, |_| false);
        let compressed = blocks(true, |_| false);
        assert!(3 * compressed.len() < plain.len(), "{} blocks, not {}", compressed.len(), plain.len());

        let random = blocks(true, |_| true);
        let mostly_random = blocks(true, |revision| revision % 4 != 0);
        for blocks in [plain, compressed, random, mostly_random] {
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
