//! Encoding of records in the state database. Small records are combined into blocks, because reading a value of 15 KB
//! costs as much as one of 100 bytes. Numbers in keys are big-endian, so that keys sort by them; numbers in values are
//! little-endian.
//!
//! ```text
//! "b" | ChangeId of the first record | piece u16   block: length u32 (in the first piece), content; in pieces if long
//! "d" | ChangeId of the first record               removed records of the block: ChangeIds | crc32c u32
//! "l", "c"                                         leases, see lease_set.rs
//! "m"                                              metadata, with counts and checksums of everything else
//! "u"                                              marks an incomplete disk, which has no "m" yet
//! content  frames; compressed if the highest bit of the length is set
//! frame    revision u64 | sub u32 | length u32 | record, with its own checksum
//! ```

use crate::compression;
use crate::disk::VALUE_MAX;
use crate::key_index::{ChangeId, Record};
use bytes::{Buf, BufMut, Bytes};
use std::ops::Range;

/// Size at which a block is complete. A block of several records is always one piece.
pub(super) const BLOCK_BYTES: usize = 15 << 10;
/// The same for records that compression makes fit into one piece. Longer blocks compress better, and there are fewer
/// of them: an Event keeps its block, and an entry in the index of blocks, for an hour. The price is that
/// the read of a single record decompresses more.
pub(super) const COMPRESSIBLE_BLOCK_BYTES: usize = 4 * BLOCK_BYTES;
// A block is written again when less than half of it is left, and may then no longer shrink.
const _: () =
    assert!(4 + COMPRESSIBLE_BLOCK_BYTES / 2 <= VALUE_MAX, "a block of several records is one piece");

const FRAME: usize = 8 + 4 + 4;
/// Bit of a block's length that marks compressed content.
const COMPRESSED: u32 = 1 << 31;

/// Key of the metadata.
pub(super) const META_KEY: &[u8] = b"m";
/// Key of the users, roles and tenants. It is missing if there have never been any.
pub(super) const RIGHTS_KEY: &[u8] = b"a";
/// Key that marks a disk that was not completed.
pub(super) const UNFINISHED_KEY: &[u8] = b"u";
/// Keys of blocks.
pub(super) const BLOCK_KEYS: Range<&[u8]> = b"b".as_slice()..b"c".as_slice();
/// Keys of the lists of removed records.
pub(super) const DEAD_KEYS: Range<&[u8]> = b"d".as_slice()..b"e".as_slice();

pub(super) fn block_key(first: ChangeId, piece: u16) -> Vec<u8> {
    let mut key = change_key(b'b', first);
    key.put_u16(piece);
    key
}

pub(super) fn dead_key(first: ChangeId) -> Vec<u8> {
    change_key(b'd', first)
}

fn change_key(kind: u8, at: ChangeId) -> Vec<u8> {
    let mut key = Vec::with_capacity(15);
    key.put_u8(kind);
    key.put_u64(at.revision);
    key.put_u32(at.sub);
    key
}

/// First record of the block, and number of the piece, from the key of a piece.
pub(super) fn read_block_key(key: &[u8]) -> Option<(ChangeId, u16)> {
    let at = read_change_key(b'b', key.get(..13)?)?;
    let mut piece = key.get(13..)?;
    let number = piece.try_get_u16().ok()?;
    if piece.is_empty() { Some((at, number)) } else { None }
}

/// First record of the block, from the key of a list of removed records.
pub(super) fn read_dead_key(key: &[u8]) -> Option<ChangeId> {
    read_change_key(b'd', key)
}

fn read_change_key(kind: u8, key: &[u8]) -> Option<ChangeId> {
    let mut numbers = key.strip_prefix(&[kind])?;
    let at = ChangeId { revision: numbers.try_get_u64().ok()?, sub: numbers.try_get_u32().ok()? };
    if numbers.is_empty() { Some(at) } else { None }
}

pub(super) fn dead_value(dead: &[ChangeId]) -> Vec<u8> {
    let mut value = Vec::with_capacity(dead.len() * 12 + 4);
    for at in dead {
        value.put_u64_le(at.revision);
        value.put_u32_le(at.sub);
    }

    let crc = crc32c::crc32c(&value);
    value.put_u32_le(crc);
    value
}

/// List of removed records; `None` when it is damaged.
pub(super) fn read_dead_value(value: &[u8]) -> Option<Vec<ChangeId>> {
    let (content, mut crc) = value.split_at_checked(value.len().checked_sub(4)?)?;
    if content.len() % 12 != 0 || crc32c::crc32c(content) != crc.get_u32_le() {
        return None;
    }

    let change_id =
        |mut numbers: &[u8]| ChangeId { revision: numbers.get_u64_le(), sub: numbers.get_u32_le() };
    Some(content.chunks_exact(12).map(change_id).collect())
}

/// A block that is being filled.
#[derive(Debug)]
pub(super) struct Block {
    pub(super) first: ChangeId,
    pub(super) last: ChangeId,
    pub(super) count: u32,
    frames: Vec<u8>,
}

impl Block {
    /// An empty block whose key is `first`.
    pub(super) fn new(first: ChangeId) -> Block {
        // Space for the length, which `finish` sets.
        let mut frames = Vec::with_capacity(4 + BLOCK_BYTES);
        frames.extend_from_slice(&[0; 4]);
        Block { first, last: first, count: 0, frames }
    }

    /// Whether a record of this length would make the block longer than `limit`.
    pub(super) fn is_full_for(&self, record: usize, limit: usize) -> bool {
        self.count > 0 && self.frames.len() + FRAME + record > limit
    }

    /// Adds a record.
    pub(super) fn push(&mut self, record: &Record) {
        let length = record.encoded_len();
        self.frames.reserve(FRAME + length);
        self.begin_frame(record.version.at, length);
        record.encode_into(&mut self.frames);
    }

    /// Adds an encoded record.
    pub(super) fn push_encoded(&mut self, at: ChangeId, record: &[u8]) {
        self.begin_frame(at, record.len());
        self.frames.put_slice(record);
    }

    fn begin_frame(&mut self, at: ChangeId, length: usize) {
        self.frames.put_u64_le(at.revision);
        self.frames.put_u32_le(at.sub);
        self.frames.put_u32_le(u32::try_from(length).expect("records are bounded by a request's size"));
        self.count += 1;
        self.last = at;
    }

    /// Length of the frames in bytes.
    pub(super) fn bytes(&self) -> u64 {
        self.content().len() as u64
    }

    /// The frames, before compression.
    pub(super) fn content(&self) -> &[u8] {
        &self.frames[4..]
    }

    /// Distributes the records to blocks that are one piece even without compression.
    pub(super) fn split(self) -> Vec<Block> {
        let mut blocks: Vec<Block> = Vec::new();
        for (at, record) in Frames(Bytes::from(self.frames).slice(4..)).flatten() {
            if blocks.last().is_none_or(|block| block.is_full_for(record.len(), BLOCK_BYTES)) {
                blocks.push(Block::new(at));
            }
            blocks.last_mut().expect("one was just added").push_encoded(at, &record);
        }
        blocks
    }

    /// Returns the length of the content, and the values of the block in the order of their pieces.
    pub(super) fn finish(self, compressed: Option<Vec<u8>>) -> (u64, Vec<Vec<u8>>) {
        let (mut value, flag) = match compressed {
            Some(content) => ([&[0; 4], content.as_slice()].concat(), COMPRESSED),
            None => (self.frames, 0),
        };

        let length = u32::try_from(value.len() - 4).ok().filter(|length| length & COMPRESSED == 0);
        let length = length.expect("a block is a few records, or one");
        value[..4].copy_from_slice(&(length | flag).to_le_bytes());

        let pieces = if value.len() <= VALUE_MAX {
            vec![value]
        } else {
            value.chunks(VALUE_MAX).map(<[u8]>::to_vec).collect()
        };
        (length.into(), pieces)
    }
}

/// Length of the frame of a record with `record_bytes`.
pub(super) fn frame_len(record_bytes: u32) -> u64 {
    FRAME as u64 + u64::from(record_bytes)
}

/// Number of pieces of a block with `bytes` of content.
pub(super) fn pieces(bytes: u64) -> u16 {
    u16::try_from((bytes + 4).div_ceil(VALUE_MAX as u64)).unwrap_or(u16::MAX)
}

/// Description of a block's content.
#[derive(Clone, Copy, Debug)]
pub(super) struct BlockHead {
    /// Length of the content of all pieces.
    pub(super) length: usize,
    is_compressed: bool,
}

impl BlockHead {
    /// The frames in the content of all pieces; `None` when it is damaged.
    pub(super) fn frames(&self, content: Bytes) -> Option<Frames> {
        if content.len() != self.length {
            return None;
        }
        if self.is_compressed { compression::decompress(&content).map(Frames) } else { Some(Frames(content)) }
    }
}

/// Head of a block, and the content in its first piece; `None` when the piece is damaged.
pub(super) fn read_first_piece(mut piece: Bytes) -> Option<(BlockHead, Bytes)> {
    let tagged_length = piece.try_get_u32_le().ok()?;
    let head = BlockHead {
        length: usize::try_from(tagged_length & !COMPRESSED).ok()?,
        is_compressed: tagged_length & COMPRESSED != 0,
    };

    let expected_length = head.length.min(VALUE_MAX - 4);
    if piece.len() == expected_length { Some((head, piece)) } else { None }
}

/// The encoded records of a block.
pub(super) struct Frames(pub(super) Bytes);

impl Iterator for Frames {
    /// A record, or `None` for a damaged frame, which ends the iteration.
    type Item = Option<(ChangeId, Bytes)>;

    fn next(&mut self) -> Option<Option<(ChangeId, Bytes)>> {
        if self.0.is_empty() {
            return None;
        }

        let frame = self.frame();
        if frame.is_none() {
            self.0.clear();
        }
        Some(frame)
    }
}

impl Frames {
    fn frame(&mut self) -> Option<(ChangeId, Bytes)> {
        let at = ChangeId { revision: self.0.try_get_u64_le().ok()?, sub: self.0.try_get_u32_le().ok()? };
        let length = usize::try_from(self.0.try_get_u32_le().ok()?).ok()?;
        if length <= self.0.len() { Some((at, self.0.split_to(length))) } else { None }
    }
}
