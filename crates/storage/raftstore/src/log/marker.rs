//! The end marker, in the last bytes of a segment. It says where the records of that segment end.
//!
//! Without it, a last record that the disk has lost or zeroed would look like space that was never written. The marker
//! is written after each record and before the sync of that record, so it needs no sync of its own.
//!
//! ```text
//! marker   synced end u64 | synced last u64 | end u64 | last u64 | crc32c u32 | zeros, up to 64 bytes
//! ```
//!
//! Releases before 0.3.0 take a marker for the rest of an interrupted write, and erase it.

use super::format::checksum;
use crate::files::File;
use bytes::{Buf, BufMut};
use std::io;

/// Length and alignment of a marker. So it lies within one sector, which a disk writes completely or not at all.
const BYTES: u64 = 64;
/// Size of a block of the file system, which damage may destroy as a whole.
const BLOCK: u64 = 4096;
/// Bytes that the checksum covers.
const CONTENT: usize = 4 * size_of::<u64>();

/// The end of the records of a segment.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct RecordsEnd {
    /// Offset of the next record.
    pub(super) offset: u64,
    /// Index of the last entry of the log, or of the last purged one if there is none.
    pub(super) last: u64,
}

/// The content of an end marker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Marker {
    /// The end before the last record. Everything up to it was durable when the marker was written.
    pub(super) synced: RecordsEnd,
    /// The end after the last record. After a power loss, the marker can be on disk without that record, so this
    /// is only an upper bound.
    pub(super) written: RecordsEnd,
}

impl Marker {
    /// The marker of records that are all durable.
    pub(super) fn at(end: RecordsEnd) -> Marker {
        Marker { synced: end, written: end }
    }

    /// Reads the marker from the bytes of a segment. Returns `None` if there is no intact one.
    pub(super) fn read(segment: u64, bytes: &[u8]) -> Option<Marker> {
        let at = offset(bytes.len() as u64);
        let (mut content, mut crc) = bytes.get(usize::try_from(at).ok()?..)?.split_at_checked(CONTENT)?;
        if crc.try_get_u32_le().ok()? != checksum(segment, at, content) {
            return None;
        }

        let synced = RecordsEnd { offset: content.get_u64_le(), last: content.get_u64_le() };
        let written = RecordsEnd { offset: content.get_u64_le(), last: content.get_u64_le() };
        Some(Marker { synced, written })
    }

    /// Writes the marker to a segment of `size` bytes, without a sync.
    pub(super) fn write(self, segment: u64, file: &dyn File, size: u64) -> io::Result<()> {
        let at = offset(size);
        let mut bytes = [0; BYTES as usize];
        let (content, mut crc) = bytes.split_at_mut(CONTENT);

        let mut unwritten = &mut *content;
        for end in [self.synced, self.written] {
            unwritten.put_u64_le(end.offset);
            unwritten.put_u64_le(end.last);
        }
        crc.put_u32_le(checksum(segment, at, content));
        file.write_at(&bytes, at)
    }
}

/// Offset of the marker in a segment of `size` bytes. The records end before it.
pub(super) fn offset(size: u64) -> u64 {
    (size / BYTES).saturating_sub(1) * BYTES
}

/// Offset of the block that has the marker.
pub(super) fn block_offset(size: u64) -> u64 {
    offset(size) / BLOCK * BLOCK
}

/// Size of the smallest segment that has space for this many bytes of records, and for its marker.
pub(super) fn segment_size(records: u64) -> u64 {
    records.next_multiple_of(BYTES) + BYTES
}
