//! Search for an intact record after an invalid one. It distinguishes damage from a record whose write was interrupted.
//!
//! Such a record can begin at any byte, and values may contain bytes that look like records. Each attempt takes
//! constant time, so the search is linear.

use super::format::{self, FRAME, RecordKind};
use super::progress::Progress;
use super::range_checksum::RangeChecksum;
use bytes::Bytes;
use std::cell::LazyCell;
use std::ops::Range;

/// Bytes searched between two checks whether to report progress.
const REPORT_EVERY: usize = 1 << 20;

/// Offset of the first intact record that begins within `range` of a segment's `bytes`.
pub(super) fn find_record(
    bytes: &Bytes,
    segment: u64,
    range: Range<usize>,
    progress: &mut Progress,
) -> Option<usize> {
    let checksums = LazyCell::new(|| RangeChecksum::new(bytes));
    let first = range.start;
    let total = range.len();

    for start in range {
        if (start - first).is_multiple_of(REPORT_EVERY) && progress.is_due() {
            let searched = start - first;
            tracing::info!(segment, searched, total, "searching for intact records behind an incomplete one");
        }

        let Some((length, crc)) = frame(&bytes[start..]) else { continue };
        let body = start + FRAME..start + FRAME + length;
        let position_crc = format::position_checksum(segment, start as u64, length);
        let is_intact = checksums.append(position_crc, body.start, body.end) == crc;
        if is_intact && is_batch_or_seal(&bytes.slice(body)) {
            return Some(start);
        }
    }
    None
}

/// Length and checksum of the record that `bytes` may begin with.
fn frame(bytes: &[u8]) -> Option<(usize, u32)> {
    let (frame, rest) = bytes.split_at_checked(FRAME)?;
    let length = usize::try_from(u32::from_le_bytes(frame[..4].try_into().ok()?)).ok()?;
    let crc = u32::from_le_bytes(frame[4..].try_into().ok()?);

    let body = rest.get(..length)?;
    if format::may_be_body(body) { Some((length, crc)) } else { None }
}

fn is_batch_or_seal(body: &Bytes) -> bool {
    format::kind(body) == Some(RecordKind::Seal) || format::read_batch(body).is_some()
}
