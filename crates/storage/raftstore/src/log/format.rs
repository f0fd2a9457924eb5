//! Layout of records in a segment, and of operations in a record. All numbers are little-endian.
//!
//! ```text
//! record   length u32 (of the body) | crc32c u32 | body: kind u8, content
//! header   "PNTLLOG1" | segment u64 | operations: the hard state when the segment began
//! batch    operations            seal   nothing
//! operation  1 entry: index u64, crc32c u32, length u32, payload     2 vote, 3 committed: length u32, payload
//!            4 truncate: from u64                                    5 purge: index u64, length u32, id
//!            6 group: length u32, operations 1 in compressed form
//! ```
//!
//! A record's checksum covers its segment number and offset, so that bytes left from an earlier file are never taken
//! for a record. Each entry has a checksum of its own, because it is read alone.

use super::index::Position;
use super::{Entry, HardState, Purged};
use crate::compression::{self, Compressor};
use bytes::Bytes;

/// Bytes before the body of a record: length and checksum.
pub(super) const FRAME: usize = 8;
/// Bytes of a body's kind, and of an entry without its payload: tag, index, checksum, length.
const KIND: usize = 1;
const ENTRY: usize = 1 + 8 + 4 + 4;
/// Bytes of a group before its compressed entries: tag and length.
pub(super) const GROUP_HEAD: usize = 1 + 4;
/// Upper bound for log indexes: a million entries a second reach it after nine years.
const INDEX_MAX: u64 = 1 << 48;
const MAGIC: &[u8; 8] = b"PNTLLOG1";
/// Bytes of a header's body before its operations: kind, magic, segment number.
const HEADER: usize = KIND + MAGIC.len() + 8;

// First byte of an operation.
const TAG_ENTRY: u8 = 1;
const TAG_VOTE: u8 = 2;
const TAG_COMMITTED: u8 = 3;
const TAG_TRUNCATE: u8 = 4;
const TAG_PURGE: u8 = 5;
const TAG_GROUP: u8 = 6;

/// Kind of a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(super) enum RecordKind {
    /// First record of each segment.
    Header = 1,
    /// Operations that are synced together.
    Batch = 2,
    /// Last record of each segment but the newest.
    Seal = 3,
}

/// One operation on the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Operation {
    Entry { index: u64, position: Position },
    Vote(Bytes),
    Committed(Bytes),
    Truncate(u64),
    Purge(Purged),
}

/// A record that is being built.
#[derive(Debug, Default)]
pub(super) struct RecordBuilder {
    bytes: Vec<u8>,
    /// Bytes that compression has saved.
    saved: usize,
}

impl RecordBuilder {
    pub(super) fn new(kind: RecordKind) -> RecordBuilder {
        let mut bytes = vec![0; FRAME];
        bytes.push(kind as u8);
        RecordBuilder { bytes, saved: 0 }
    }

    /// Builds the first record of a segment, which holds the hard state.
    pub(super) fn header(segment: u64, state: &HardState) -> RecordBuilder {
        let mut builder = RecordBuilder::new(RecordKind::Header);
        builder.bytes.extend_from_slice(MAGIC);
        builder.bytes.extend_from_slice(&segment.to_le_bytes());

        if let Some(vote) = &state.vote {
            builder.vote(vote);
        }
        if let Some(committed) = &state.committed {
            builder.committed(committed);
        }
        if let Some(purged) = &state.purged {
            builder.purge(purged);
        }
        builder
    }

    /// Allocates memory for this many more bytes.
    pub(super) fn reserve(&mut self, bytes: usize) {
        self.bytes.reserve(bytes);
    }

    /// Adds an entry. Returns its position in the record.
    pub(super) fn entry(&mut self, entry: &Entry) -> Position {
        let crc = crc32c::crc32c(&entry.payload);
        self.bytes.push(TAG_ENTRY);
        self.bytes.extend_from_slice(&entry.index.to_le_bytes());
        self.bytes.extend_from_slice(&crc.to_le_bytes());
        self.blob(&entry.payload);

        let offset = self.bytes.len() - entry.payload.len();
        Position::new(offset as u64, &entry.payload, crc)
    }

    /// Replaces the operations from offset `from` on, which must all be entries, by a compressed group. Returns its
    /// offset in the record, or `None` if they stay as they are.
    pub(super) fn compress(&mut self, from: usize, compressor: &mut Compressor) -> Option<u64> {
        let compressed = compressor.compress(&self.bytes[from..])?;
        let length_before = self.bytes.len();

        self.bytes.truncate(from);
        self.bytes.push(TAG_GROUP);
        self.blob(&compressed);
        self.saved += length_before - self.bytes.len();
        Some(from as u64)
    }

    pub(super) fn vote(&mut self, vote: &[u8]) {
        self.bytes.push(TAG_VOTE);
        self.blob(vote);
    }

    pub(super) fn committed(&mut self, committed: &[u8]) {
        self.bytes.push(TAG_COMMITTED);
        self.blob(committed);
    }

    pub(super) fn truncate(&mut self, from: u64) {
        self.bytes.push(TAG_TRUNCATE);
        self.bytes.extend_from_slice(&from.to_le_bytes());
    }

    pub(super) fn purge(&mut self, purged: &Purged) {
        self.bytes.push(TAG_PURGE);
        self.bytes.extend_from_slice(&purged.index.to_le_bytes());
        self.blob(&purged.id);
    }

    /// Bytes that [`entry`](Self::entry) adds to the record.
    pub(super) fn entry_len(entry: &Entry) -> usize {
        ENTRY + entry.payload.len()
    }

    /// Whether the record has no operations.
    pub(super) fn is_empty(&self) -> bool {
        self.bytes.len() == FRAME + KIND
    }

    /// Length of the record so far, in bytes.
    pub(super) fn len(&self) -> usize {
        self.bytes.len()
    }

    /// The same without compression.
    pub(super) fn plain_len(&self) -> usize {
        self.bytes.len() + self.saved
    }

    /// Encodes the record for `offset` in `segment`.
    pub(super) fn finish(mut self, segment: u64, offset: u64) -> Vec<u8> {
        let length = u32::try_from(self.bytes.len() - FRAME).expect("batches are bounded far below 4 GiB");
        self.bytes[..4].copy_from_slice(&length.to_le_bytes());

        let crc = checksum(segment, offset, &self.bytes[FRAME..]);
        self.bytes[4..FRAME].copy_from_slice(&crc.to_le_bytes());
        self.bytes
    }

    fn blob(&mut self, bytes: &[u8]) {
        let length = u32::try_from(bytes.len()).expect("entries are bounded far below 4 GiB");
        self.bytes.extend_from_slice(&length.to_le_bytes());
        self.bytes.extend_from_slice(bytes);
    }
}

/// Checksum of a body at this offset.
pub(super) fn checksum(segment: u64, offset: u64, body: &[u8]) -> u32 {
    crc32c::crc32c_append(position_checksum(segment, offset, body.len()), body)
}

/// Body of the record that `bytes` begin with, if it is intact and was written for `offset` in `segment`.
pub(super) fn intact_body(segment: u64, offset: u64, bytes: &[u8]) -> Option<&[u8]> {
    let (frame, rest) = bytes.split_at_checked(FRAME)?;
    let length = usize::try_from(u32::from_le_bytes(frame[..4].try_into().ok()?)).ok()?;
    let crc = u32::from_le_bytes(frame[4..].try_into().ok()?);

    // The unused part of a segment is zeros, which have no kind.
    let body = rest.get(..length)?;
    kind(body)?;
    if checksum(segment, offset, body) == crc { Some(body) } else { None }
}

/// Checksum of segment, offset and length, which the checksum of the body continues.
pub(super) fn position_checksum(segment: u64, offset: u64, length: usize) -> u32 {
    let mut position = [0; 24];
    position[..8].copy_from_slice(&segment.to_le_bytes());
    position[8..16].copy_from_slice(&offset.to_le_bytes());
    position[16..].copy_from_slice(&(length as u64).to_le_bytes());
    crc32c::crc32c(&position)
}

/// Whether these bytes can be the body of a batch or a seal, judging by the fixed part of the first operation. True for
/// every body that was written, false for nearly all other bytes.
pub(super) fn may_be_body(body: &[u8]) -> bool {
    let number = |at: usize| Some(u64::from_le_bytes(body.get(at..at + 8)?.try_into().ok()?));
    let fits = |length_at: usize| {
        let length = body.get(length_at..length_at + 4).and_then(|bytes| bytes.try_into().ok());
        length.is_some_and(|length| u32::from_le_bytes(length) as usize <= body.len() - length_at - 4)
    };
    let is_index = |at| number(at).is_some_and(|index| index < INDEX_MAX);

    match (kind(body), body.get(KIND).copied()) {
        (Some(RecordKind::Seal), None) | (Some(RecordKind::Batch), None) => true,
        (Some(RecordKind::Batch), Some(TAG_ENTRY)) => is_index(KIND + 1) && fits(KIND + 13),
        (Some(RecordKind::Batch), Some(TAG_VOTE | TAG_COMMITTED | TAG_GROUP)) => fits(KIND + 1),
        (Some(RecordKind::Batch), Some(TAG_TRUNCATE)) => is_index(KIND + 1),
        (Some(RecordKind::Batch), Some(TAG_PURGE)) => is_index(KIND + 1) && fits(KIND + 9),
        _ => false,
    }
}

/// Kind of a body; `None` for an unknown one.
pub(super) fn kind(body: &[u8]) -> Option<RecordKind> {
    match body.first()? {
        1 => Some(RecordKind::Header),
        2 => Some(RecordKind::Batch),
        3 => Some(RecordKind::Seal),
        _ => None,
    }
}

/// Operations in the header of `segment`; `None` when the body is not one.
pub(super) fn read_header(body: &Bytes, segment: u64) -> Option<Vec<Operation>> {
    let (magic, number) = body.get(KIND..HEADER)?.split_at(MAGIC.len());
    let number = u64::from_le_bytes(number.try_into().ok()?);
    if magic != MAGIC || number != segment {
        return None;
    }

    read_operations(body, HEADER)
}

/// Operations of a batch; `None` when they can't be decoded. Offsets count from the start of `body`.
pub(super) fn read_batch(body: &Bytes) -> Option<Vec<Operation>> {
    read_operations(body, KIND)
}

fn read_operations(body: &Bytes, from: usize) -> Option<Vec<Operation>> {
    let mut reader = Reader { body, at: from };
    let mut operations = Vec::new();
    while reader.at < body.len() {
        if body[reader.at] == TAG_GROUP {
            operations.extend(reader.group()?);
        } else {
            operations.push(reader.operation()?);
        }
    }
    Some(operations)
}

/// Length of the compressed bytes that follow the head of a group; `None` when the head is damaged.
pub(super) fn read_group_head(head: [u8; GROUP_HEAD]) -> Option<usize> {
    let [TAG_GROUP, length @ ..] = head else { return None };
    usize::try_from(u32::from_le_bytes(length)).ok().filter(|length| *length <= compression::PLAIN_MAX)
}

/// A group after decompression.
pub(super) struct Group {
    plain: Bytes,
    /// Log indexes, and positions in `plain`.
    entries: Vec<(u64, Position)>,
}

impl Group {
    /// Decompresses and verifies a group; `None` when it is damaged.
    pub(super) fn read(compressed: &[u8]) -> Option<Group> {
        let plain = compression::decompress(compressed)?;

        let mut reader = Reader { body: &plain, at: 0 };
        let mut entries = Vec::new();
        while reader.at < plain.len() {
            let Operation::Entry { index, position } = reader.operation()? else { return None };
            entries.push((index, position));
        }
        Some(Group { plain, entries })
    }

    /// Payload of the entry with this log index and checksum.
    pub(super) fn payload(&self, index: u64, crc: u32) -> Option<Bytes> {
        let (first, _) = self.entries.first()?;
        let from_first = usize::try_from(index.checked_sub(*first)?).ok()?;
        let (found, position) = self.entries.get(from_first)?;
        if *found != index || position.crc != crc {
            return None;
        }

        let start = usize::try_from(position.offset).ok()?;
        Some(self.plain.slice(start..start + position.length as usize))
    }
}

struct Reader<'a> {
    body: &'a Bytes,
    at: usize,
}

impl Reader<'_> {
    /// The entries of a group.
    fn group(&mut self) -> Option<Vec<Operation>> {
        let offset = self.at as u64;
        self.take::<1>()?;
        let group = Group::read(&self.blob()?)?;

        let entry = |(index, position): (u64, Position)| Operation::Entry {
            index,
            position: position.in_group(offset),
        };
        Some(group.entries.into_iter().map(entry).collect())
    }

    fn operation(&mut self) -> Option<Operation> {
        let tag = self.take::<1>()?[0];
        Some(match tag {
            TAG_ENTRY => {
                let index = u64::from_le_bytes(self.take()?);
                let crc = u32::from_le_bytes(self.take()?);
                let payload = self.blob()?;
                if crc32c::crc32c(&payload) != crc {
                    return None;
                }

                let offset = (self.at - payload.len()) as u64;
                Operation::Entry { index, position: Position::new(offset, &payload, crc) }
            }
            TAG_VOTE => Operation::Vote(self.blob()?),
            TAG_COMMITTED => Operation::Committed(self.blob()?),
            TAG_TRUNCATE => Operation::Truncate(u64::from_le_bytes(self.take()?)),
            TAG_PURGE => {
                let index = u64::from_le_bytes(self.take()?);
                Operation::Purge(Purged { index, id: self.blob()? })
            }
            _ => return None,
        })
    }

    fn take<const N: usize>(&mut self) -> Option<[u8; N]> {
        let bytes = self.body.get(self.at..self.at.checked_add(N)?)?;
        self.at += N;
        bytes.try_into().ok()
    }

    fn blob(&mut self) -> Option<Bytes> {
        let length = usize::try_from(u32::from_le_bytes(self.take()?)).ok()?;
        let end = self.at.checked_add(length)?;
        if end > self.body.len() {
            return None;
        }

        let blob = self.body.slice(self.at..end);
        self.at = end;
        Some(blob)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn operations_round_trip_and_the_checksum_covers_their_offset() {
        let entry = Entry { index: 7, payload: Bytes::from_static(b"seven") };
        let purged = Purged { index: 3, id: Bytes::from_static(b"t1-3") };

        let mut builder = RecordBuilder::new(RecordKind::Batch);
        let position = builder.entry(&entry);
        let offset = position.offset as usize;
        builder.vote(b"v");
        builder.committed(b"c");
        builder.truncate(9);
        builder.purge(&purged);
        let record = builder.finish(1, 64);

        let body = Bytes::copy_from_slice(&record[FRAME..]);
        assert_eq!(record[4..8], checksum(1, 64, &body).to_le_bytes());
        assert_ne!(record[4..8], checksum(1, 65, &body).to_le_bytes());
        assert_eq!(&record[offset..offset + 5], b"seven");

        let read = read_batch(&body).unwrap();
        let expected = [
            Operation::Entry { index: 7, position: Position { offset: (offset - FRAME) as u64, ..position } },
            Operation::Vote(Bytes::from_static(b"v")),
            Operation::Committed(Bytes::from_static(b"c")),
            Operation::Truncate(9),
            Operation::Purge(purged),
        ];
        assert_eq!(read, expected);

        for end in 1..body.len() {
            // A truncated body decodes to a prefix of its operations or to nothing.
            if let Some(prefix) = read_batch(&body.slice(..end)) {
                assert!(expected.starts_with(&prefix));
            }
        }
    }
}
