//! Verifies the blocks on disk, for the scrub and after a read has failed. A failed read alone proves no damage, because
//! a compaction may have removed its record meanwhile.

use super::Records;
use super::block::read_block_key;
use super::block_index::BlockEntry;
use super::read::{checked_frame, damaged};
use crate::disk::{Cause, DiskError};
use crate::key_index::{ChangeId, Damaged};

/// Blocks that are looked up at once.
const BLOCKS_AT_ONCE: usize = 32;
/// Number of attempts before a block counts as damaged.
const ATTEMPTS: usize = 4;
/// After all records.
const END: ChangeId = ChangeId { revision: u64::MAX, sub: 0 };

impl Records {
    /// Verifies about `bytes` of blocks, but at least the one that may contain `from`. Returns their size, and where the
    /// next step begins unless these were the last. Blocks.
    pub(crate) fn verify(&self, from: ChangeId, bytes: u64) -> Result<(u64, Option<ChangeId>), Damaged> {
        let blocks = self.shared.block_index.read().between(from, END, BLOCKS_AT_ONCE + 1);
        let mut verified = 0;

        for (count, (first, entry)) in blocks.into_iter().enumerate() {
            if count == BLOCKS_AT_ONCE || (count > 0 && verified >= bytes) {
                return Ok((verified, Some(first)));
            }
            self.verify_patiently(first)?;
            verified += entry.bytes;
        }
        Ok((verified, None))
    }

    /// Whether a read has failed or missed a record since the last [`take_failed_read`](Self::take_failed_read).
    pub(crate) fn has_failed_read(&self) -> bool {
        self.shared.failed_read.lock().is_some()
    }

    /// The record of the last read that has failed.
    pub(crate) fn take_failed_read(&self) -> Option<ChangeId> {
        self.shared.failed_read.lock().take()
    }

    /// The error that has stopped the writer, if it has run into damage.
    pub(crate) fn writer_damage(&self) -> Option<DiskError> {
        self.shared.queue.failure().filter(|error| error.cause == Cause::Damage || error.is_read())
    }

    /// The writer changes the disk before the block index, so a block may seem damaged while it is rewritten.
    fn verify_patiently(&self, first: ChangeId) -> Result<(), Damaged> {
        let mut attempts = 0;
        loop {
            let entry = self.shared.block_index.read().holding(first).map(|(at, entry)| (at, entry.clone()));
            let Some((_, entry)) = entry.filter(|(at, _)| *at == first) else { return Ok(()) };

            attempts += 1;
            match self.verify_block(first, &entry) {
                Err(_) if attempts < ATTEMPTS && self.flush().is_ok() => {}
                outcome => return outcome,
            }
        }
    }

    fn verify_block(&self, first: ChangeId, entry: &BlockEntry) -> Result<(), Damaged> {
        for key in entry.keys(first).filter(|key| read_block_key(key).is_some()) {
            self.shared.disk.verify(&key).map_err(|error| damaged(first, &error.to_string()))?;
        }

        let frames = self.shared.read_block(first, entry)?;
        if frames.len() != entry.count as usize {
            return Err(damaged(first, "its block has other records than were written"));
        }
        frames.into_iter().try_for_each(|frame| checked_frame(first, entry, frame).map(drop))
    }
}
