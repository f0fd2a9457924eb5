//! Packs records into blocks.

use super::block::{Block, block_key};
use super::block_index::BlockEntry;
use super::set_checksum::{self, SetChecksum};
use crate::disk::Batch;
use crate::key_index::{ChangeId, Record};

/// Packs records, given in order, into the blocks of one batch.
#[derive(Debug, Default)]
pub(super) struct BlockPacker {
    pub(super) batch: Batch,
    /// Blocks in the batch.
    pub(super) blocks: Vec<(ChangeId, BlockEntry)>,
    /// Length of the blocks in bytes.
    pub(super) bytes: usize,
    /// The block that is being filled.
    pub(super) open: Option<Block>,
}

impl BlockPacker {
    /// Adds a record, also to the checksum.
    pub(super) fn add(&mut self, record: &Record, set_checksum: &mut SetChecksum) {
        let at = record.version.at;
        set_checksum.add(set_checksum::of_record(at));
        if self.open.as_ref().is_some_and(|block| block.is_full_for(record.encoded_len())) {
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
        let first = block.first;
        self.bytes += usize::try_from(block.bytes()).expect("it is in memory");
        let bytes = block.bytes();
        let entry =
            BlockEntry { last: block.last, count: block.count, bytes, live_bytes: bytes, dead: Vec::new() };
        self.blocks.push((first, entry));
        for (piece, value) in block.finish() {
            self.batch.put(block_key(first, piece), value);
        }
    }
}
