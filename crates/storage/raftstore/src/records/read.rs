//! Reads single records and many at once.
//!
//! Neighbouring blocks are read in one scan. Where sled holds the blocks itself, it stores several together, and reads
//! all of them for each single lookup.

use super::block::{Frames, block_key, pieces, read_block_key, read_first_piece};
use super::block_index::BlockEntry;
use super::{Records, Shared};
use crate::key_index::{ChangeId, Damaged, Record, RecordReader};
use bytes::Bytes;
use std::ops::ControlFlow;
use std::sync::atomic::Ordering;

/// Records looked up per lock.
const AT_ONCE: usize = 256;
/// Blocks read in one scan.
const BLOCKS_AT_ONCE: usize = 32;

impl Records {
    /// Reads a record; `None` when it does not exist or was removed.
    pub(crate) fn find(&self, at: ChangeId) -> Result<Option<Record>, Damaged> {
        Ok(self.find_all(&[at])?.pop().flatten())
    }

    /// Returns a record if it is in memory.
    pub(crate) fn find_in_memory(&self, at: ChangeId) -> Option<Record> {
        let recent = self.shared.recent.read().get(at);
        recent.or_else(|| self.shared.cache.lock().get(at))
    }

    /// Reads records in the given order.
    pub(crate) fn find_all(&self, ids: &[ChangeId]) -> Result<Vec<Option<Record>>, Damaged> {
        // Large reads are not cached: they would evict records that are used repeatedly.
        self.read(ids, AT_ONCE)
    }

    /// The same for a pass over all records, which must not fill the cache.
    pub(crate) fn find_all_once(&self, ids: &[ChangeId]) -> Result<Vec<Option<Record>>, Damaged> {
        self.read(ids, 0)
    }

    /// Caches the records that are read from disk, unless they are more than `cached_max`.
    fn read(&self, ids: &[ChangeId], cached_max: usize) -> Result<Vec<Option<Record>>, Damaged> {
        // Memory comes first. A revision leaves it only after the block index has its records, so a record that moves
        // meanwhile is still found.
        let mut found = Vec::with_capacity(ids.len());
        for chunk in ids.chunks(AT_ONCE) {
            let start = found.len();
            {
                let recent = self.shared.recent.read();
                found.extend(chunk.iter().map(|at| recent.get(*at)));
            }
            let found = &mut found[start..];
            if found.iter().any(Option::is_none) {
                self.shared.find_cached(chunk, found);
            }
        }

        if found.iter().any(Option::is_none) {
            let read = self.shared.find_on_disk(ids, &mut found, cached_max);
            read.inspect_err(|damaged| self.shared.note_failed_read(damaged.at))?;
            if let Some(missing) = found.iter().position(Option::is_none) {
                self.shared.note_failed_read(ids[missing]);
            }
        }
        Ok(found)
    }
}

impl RecordReader for Records {
    fn get(&self, at: ChangeId) -> Result<Record, Damaged> {
        self.find(at)?.ok_or_else(|| missing_record(at))
    }
}

impl Shared {
    /// Has the block of this record verified.
    pub(super) fn note_failed_read(&self, at: ChangeId) {
        *self.failed_read.lock() = Some(at);
    }

    fn find_cached(&self, ids: &[ChangeId], found: &mut [Option<Record>]) {
        let mut cache = self.cache.lock();
        for (at, found) in ids.iter().zip(found).filter(|(_, found)| found.is_none()) {
            *found = cache.get(*at);
        }
    }

    /// Reads each block once, for all records in it.
    fn find_on_disk(
        &self,
        ids: &[ChangeId],
        found: &mut [Option<Record>],
        cached_max: usize,
    ) -> Result<(), Damaged> {
        let mut missing: Vec<(ChangeId, usize)> = ids.iter().copied().zip(0..).collect();
        missing.retain(|(_, position)| found[*position].is_none());
        missing.sort_unstable();
        self.counters.read_from_disk.fetch_add(missing.len() as u64, Ordering::Relaxed);

        let mut rest = missing.as_slice();
        while !rest.is_empty() {
            let (blocks, counts): (Vec<_>, Vec<_>) = self.find_blocks(rest).into_iter().unzip();
            for (frames, count) in self.read_blocks(&blocks)?.into_iter().zip(&counts) {
                let (in_block, later) = rest.split_at(*count);
                rest = later;
                if let Some(frames) = frames {
                    decode_wanted(frames, in_block, found)?;
                }
            }

            // No block has the first record: it was removed.
            if blocks.is_empty() {
                rest = &rest[1..];
            }
        }

        if missing.len() <= cached_max {
            let mut cache = self.cache.lock();
            for record in missing.iter().filter_map(|(_, position)| found[*position].as_ref()) {
                cache.insert(record.clone());
            }
        }
        Ok(())
    }

    /// The block that may contain the first of these records, and neighbouring blocks as long as at least every second
    /// one is needed; with the number of records in each. Empty when no block contains the first record.
    fn find_blocks(&self, sorted: &[(ChangeId, usize)]) -> Vec<((ChangeId, BlockEntry), usize)> {
        let [(from, _), .., (last, _)] = sorted else {
            let [(at, _)] = sorted else { return Vec::new() };
            let block_index = self.block_index.read();
            let Some((first, entry)) = block_index.holding(*at) else { return Vec::new() };
            return vec![((first, entry.clone()), 1)];
        };

        let end = ChangeId { revision: last.revision + 1, sub: 0 };
        let neighbours = self.block_index.read().between(*from, end, BLOCKS_AT_ONCE.min(2 * sorted.len()));

        let mut wanted = Vec::new();
        let mut rest = sorted;
        for (index, (first, entry)) in neighbours.into_iter().enumerate() {
            let count = rest.iter().take_while(|(at, _)| *at <= entry.last).count();
            if index > 2 * wanted.len() + 1 {
                break;
            }
            if count > 0 {
                rest = &rest[count..];
                wanted.push(((first, entry), count));
            }
        }
        wanted
    }

    /// Reads the encoded records of a block.
    pub(super) fn read_block(
        &self,
        first: ChangeId,
        entry: &BlockEntry,
    ) -> Result<Vec<Option<(ChangeId, Bytes)>>, Damaged> {
        let frames = self.read_block_if_there(first, entry)?;
        let frames = frames.ok_or_else(|| damaged(first, "its block is missing"))?;
        Ok(frames.collect())
    }

    /// Reads the encoded records of a block; `None` when it was removed meanwhile.
    fn read_block_if_there(&self, first: ChangeId, entry: &BlockEntry) -> Result<Option<Frames>, Damaged> {
        let read = |piece| {
            let value = self.disk.get(&block_key(first, piece));
            value.map_err(|error| damaged(first, &error.to_string()))
        };
        let Some(piece) = read(0)? else {
            // The index is updated after the disk, so the block was removed.
            return Ok(None);
        };

        let damaged_block = || damaged(first, "its block is damaged");
        let (head, mut content) = read_first_piece(Bytes::from(piece)).ok_or_else(damaged_block)?;

        if content.len() < head.length {
            let mut whole = Vec::from(content);
            for piece in 1..pieces(entry.stored_bytes) {
                let Some(value) = read(piece)? else { return Ok(None) };
                whole.extend_from_slice(&value);
            }
            content = whole.into();
        }
        head.frames(content).map(Some).ok_or_else(damaged_block)
    }
}

/// Decodes the wanted records of a block; both are in order.
fn decode_wanted(
    frames: Frames,
    wanted: &[(ChangeId, usize)],
    found: &mut [Option<Record>],
) -> Result<(), Damaged> {
    let mut wanted = wanted.iter().peekable();
    for frame in frames {
        let Some((next, _)) = wanted.peek() else { break };
        let (at, bytes) = frame.ok_or_else(|| damaged(*next, "its block is damaged"))?;
        while let Some((_, position)) = wanted.next_if(|(wanted, _)| *wanted == at) {
            // Copied, so that the block can be freed.
            let record = Record::decode(at, &Bytes::copy_from_slice(&bytes));
            found[*position] = Some(record.ok_or_else(|| damaged(at, "its checksum is wrong"))?);
        }

        // The block does not have these: they were removed.
        while wanted.next_if(|(wanted, _)| *wanted < at).is_some() {}
    }
    Ok(())
}

/// Verifies a frame of the block that begins at `first`. A misplaced write can put an intact block of other records
/// there.
pub(super) fn checked_frame(
    first: ChangeId,
    entry: &BlockEntry,
    frame: Option<(ChangeId, Bytes)>,
) -> Result<Record, Damaged> {
    let frame = frame.filter(|(at, _)| (first..=entry.last).contains(at));
    let (at, encoded) = frame.ok_or_else(|| damaged(first, "its block is damaged"))?;
    Record::decode(at, &encoded).ok_or_else(|| damaged(at, "its checksum is wrong"))
}

/// Error for a record that should exist.
pub(crate) fn missing_record(at: ChangeId) -> Damaged {
    damaged(at, "it is missing")
}

pub(super) fn damaged(at: ChangeId, reason: &str) -> Damaged {
    Damaged { at, reason: reason.to_owned() }
}

impl Shared {
    /// Reads the encoded records of blocks, given in order and close to each other; `None` for one that was removed
    /// meanwhile.
    pub(super) fn read_blocks(
        &self,
        blocks: &[(ChangeId, BlockEntry)],
    ) -> Result<Vec<Option<Frames>>, Damaged> {
        // A scan would also read the many pieces of a large record.
        let are_single_pieces = blocks.iter().all(|(_, entry)| pieces(entry.stored_bytes) == 1);
        if let [(first, _), .., (last, _)] = blocks
            && are_single_pieces
            && let Ok(found) = self.scan_blocks(*first, *last, blocks)
        {
            return Ok(found);
        }

        // Also after a scan has failed, so that the error names the block that is damaged.
        blocks.iter().map(|(first, entry)| self.read_block_if_there(*first, entry)).collect()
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
