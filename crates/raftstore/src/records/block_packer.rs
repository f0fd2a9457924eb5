//! Packs records into blocks.

use super::block::{Block, block_key};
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
}

impl BlockPacker {
    /// Begins an empty batch.
    pub(super) fn new(compresses: bool) -> BlockPacker {
        let compressor = compresses.then(Compressor::default);
        BlockPacker { batch: Batch::default(), blocks: Vec::new(), bytes: 0, open: None, compressor }
    }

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
        let Block { first, last, count, .. } = block;
        let bytes = block.bytes();
        let (stored_bytes, pieces) = block.finish(self.compressor.as_mut());

        self.bytes += usize::try_from(bytes).expect("it is in memory");
        self.blocks.push((
            first,
            BlockEntry { last, count, bytes, live_bytes: bytes, stored_bytes, dead: Vec::new() },
        ));
        for (piece, value) in (0..).zip(pieces) {
            self.batch.put(block_key(first, piece), value);
        }
    }
}
