//! Reads neighbouring blocks in one scan. Where sled holds the blocks itself, it stores several together, and reads all
//! of them for each single lookup.

use super::Shared;
use super::block::{Frames, block_key, pieces, read_block_key, read_first_piece};
use super::block_index::BlockEntry;
use super::read::damaged;
use crate::key_index::{ChangeId, Damaged};
use bytes::Bytes;
use std::ops::ControlFlow;

impl Shared {
    /// Reads the encoded records of blocks, given in order and close to each other; `None` for one that was removed
    /// meanwhile.
    pub(super) fn read_blocks(
        &self,
        blocks: &[(ChangeId, BlockEntry)],
    ) -> Result<Vec<Option<Frames>>, Damaged> {
        // A scan would also read the many pieces of a large record.
        let are_single_pieces = blocks.iter().all(|(_, entry)| pieces(entry.stored_bytes) == 1);
        match blocks {
            [(first, _), .., (last, _)] if are_single_pieces => self.scan_blocks(*first, *last, blocks),
            _ => blocks.iter().map(|(first, entry)| self.read_block_if_there(*first, entry)).collect(),
        }
    }

    fn scan_blocks(
        &self,
        first: ChangeId,
        last: ChangeId,
        blocks: &[(ChangeId, BlockEntry)],
    ) -> Result<Vec<Option<Frames>>, Damaged> {
        let mut found = Vec::with_capacity(blocks.len());
        found.resize_with(blocks.len(), || None);
        let mut damaged_at = None;
        let mut index = 0;

        let mut visit = |key: &[u8], value: &[u8]| {
            let Some((at, 0)) = read_block_key(key) else { return ControlFlow::Continue(()) };
            while blocks.get(index).is_some_and(|(first, _)| *first < at) {
                index += 1;
            }
            if blocks.get(index).is_none_or(|(first, _)| *first != at) {
                return ControlFlow::Continue(());
            }

            let piece = read_first_piece(Bytes::copy_from_slice(value));
            found[index] = piece.and_then(|(head, content)| head.frames(content));
            if found[index].is_none() {
                damaged_at = Some(at);
                return ControlFlow::Break(());
            }
            ControlFlow::Continue(())
        };

        let scanned = self.disk.scan(&block_key(first, 0), &block_key(last, 1), &mut visit);
        scanned.map_err(|error| damaged(first, &error.to_string()))?;

        match damaged_at {
            Some(at) => Err(damaged(at, "its block is damaged")),
            None => Ok(found),
        }
    }
}
