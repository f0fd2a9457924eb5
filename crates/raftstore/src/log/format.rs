//! Layout of records in a segment, and of operations in a record. All numbers are little-endian.
//!
//! ```text
//! record   length u32 (of the body) | crc32c u32 | body: kind u8, content
//! header   "PNTLLOG1" | segment u64 | operations: the hard state when the segment began
//! batch    operations            seal   nothing
//! operation  1 entry: index u64, crc32c u32, length u32, payload     2 vote, 3 committed: length u32, payload
//!            4 truncate: from u64                                    5 purge: index u64, length u32, id
//! ```
//!
//! A record's checksum covers its segment number and offset, so that bytes left from an earlier file are never taken
//! for a record. Each entry has a checksum of its own, because it is read alone.

use super::{Entry, HardState, Purged};
use bytes::Bytes;

/// Bytes before the body of a record: length and checksum.
pub(super) const FRAME: usize = 8;
/// Bytes of a body's kind, and of an entry without its payload: tag, index, checksum, length.
const KIND: usize = 1;
const ENTRY: usize = 1 + 8 + 4 + 4;
/// Upper bound for log indexes: a million entries a second reach it after nine years.
const INDEX_MAX: u64 = 1 << 48;
const MAGIC: &[u8; 8] = b"PNTLLOG1";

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
    Entry { index: u64, payload: Bytes, offset: usize, crc: u32 },
    Vote(Bytes),
    Committed(Bytes),
    Truncate(u64),
    Purge(Purged),
}

/// A record that is being built.
#[derive(Debug, Default)]
pub(super) struct RecordBuilder {
    bytes: Vec<u8>,
}

impl RecordBuilder {
    pub(super) fn new(kind: RecordKind) -> RecordBuilder {
        let mut bytes = vec![0; FRAME];
        bytes.push(kind as u8);
        RecordBuilder { bytes }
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

    /// Adds an entry. Returns the offset of its payload in the record, and the payload's checksum.
    pub(super) fn entry(&mut self, entry: &Entry) -> (usize, u32) {
        let crc = crc32c::crc32c(&entry.payload);
        self.bytes.push(1);
        self.bytes.extend_from_slice(&entry.index.to_le_bytes());
        self.bytes.extend_from_slice(&crc.to_le_bytes());
        self.blob(&entry.payload);
        (self.bytes.len() - entry.payload.len(), crc)
    }

    pub(super) fn vote(&mut self, vote: &[u8]) {
        self.bytes.push(2);
        self.blob(vote);
    }

    pub(super) fn committed(&mut self, committed: &[u8]) {
        self.bytes.push(3);
        self.blob(committed);
    }

    pub(super) fn truncate(&mut self, from: u64) {
        self.bytes.push(4);
        self.bytes.extend_from_slice(&from.to_le_bytes());
    }

    pub(super) fn purge(&mut self, purged: &Purged) {
        self.bytes.push(5);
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
    match (kind(body), body.get(KIND)) {
        (Some(RecordKind::Seal), None) | (Some(RecordKind::Batch), None) => true,
        (Some(RecordKind::Batch), Some(1)) => is_index(KIND + 1) && fits(KIND + 13),
        (Some(RecordKind::Batch), Some(2 | 3)) => fits(KIND + 1),
        (Some(RecordKind::Batch), Some(4)) => is_index(KIND + 1),
        (Some(RecordKind::Batch), Some(5)) => is_index(KIND + 1) && fits(KIND + 9),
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
    let content = body.get(1..17)?;
    let length = u64::from_le_bytes(content[8..].try_into().ok()?);
    if &content[..8] != MAGIC || length != segment {
        return None;
    }
    read_operations(body, 17)
}

/// Operations of a batch; `None` when they can't be decoded. Offsets count from the start of `body`.
pub(super) fn read_batch(body: &Bytes) -> Option<Vec<Operation>> {
    read_operations(body, 1)
}

fn read_operations(body: &Bytes, from: usize) -> Option<Vec<Operation>> {
    let mut reader = Reader { body, at: from };
    let mut operations = Vec::new();
    while reader.at < body.len() {
        operations.push(reader.operation()?);
    }
    Some(operations)
}

struct Reader<'a> {
    body: &'a Bytes,
    at: usize,
}

impl Reader<'_> {
    fn operation(&mut self) -> Option<Operation> {
        let tag = self.take::<1>()?[0];
        Some(match tag {
            1 => {
                let index = u64::from_le_bytes(self.take()?);
                let crc = u32::from_le_bytes(self.take()?);
                let payload = self.blob()?;
                if crc32c::crc32c(&payload) != crc {
                    return None;
                }
                Operation::Entry { index, offset: self.at - payload.len(), payload, crc }
            }
            2 => Operation::Vote(self.blob()?),
            3 => Operation::Committed(self.blob()?),
            4 => Operation::Truncate(u64::from_le_bytes(self.take()?)),
            5 => {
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
        let (offset, crc) = builder.entry(&entry);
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
        let wanted = [
            Operation::Entry { index: 7, payload: entry.payload, offset: offset - FRAME, crc },
            Operation::Vote(Bytes::from_static(b"v")),
            Operation::Committed(Bytes::from_static(b"c")),
            Operation::Truncate(9),
            Operation::Purge(purged),
        ];
        assert_eq!(read, wanted);
        for end in 1..body.len() {
            // A truncated body decodes to a prefix of its operations or to nothing.
            if let Some(fewer) = read_batch(&body.slice(..end)) {
                assert!(wanted.starts_with(&fewer));
            }
        }
    }
}
