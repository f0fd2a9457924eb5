//! Search for an intact record after an invalid one. It distinguishes damage from a record whose write was interrupted.
//!
//! Such a record can begin at any byte, and values may contain bytes that look like records. Each attempt takes
//! constant time, so the search is linear.

use super::format::{self, FRAME, RecordKind};
use bytes::Bytes;
use std::cell::LazyCell;
use std::ops::Range;
use std::time::Duration;
use tokio::time::Instant;

/// Bytes searched between two checks whether to report progress.
const REPORT_EVERY: usize = 1 << 20;

/// Interval between two messages.
const INTERVAL: Duration = Duration::from_secs(5);

/// Limits the progress messages of a long recovery to one per [`INTERVAL`]; a shorter recovery logs none.
#[derive(Debug)]
pub(super) struct Progress {
    last: Instant,
}

impl Progress {
    pub(super) fn begin() -> Progress {
        Progress { last: Instant::now() }
    }

    /// Whether a message is due. The next one is due an interval later.
    pub(super) fn is_due(&mut self) -> bool {
        let is_due = self.last.elapsed() >= INTERVAL;
        if is_due {
            self.last = Instant::now();
        }
        is_due
    }
}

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

/// Distance between two kept prefixes, in bytes.
const STEP: usize = 256;

/// Checksums of a buffer's prefixes, which give the CRC-32C of any range without reading that range again.
///
/// Checksums are kept for all prefixes whose length is a multiple of [`STEP`]. Appending `n` zero bytes to data is a
/// linear map of its checksum, so that the checksum of `start..end` follows from those of the prefixes `..start` and
/// `..end`, in constant time.
#[derive(Debug)]
struct RangeChecksum<'a> {
    bytes: &'a [u8],
    /// At `n`: the checksum of the first `n * STEP` bytes.
    prefixes: Vec<u32>,
    /// At `n`: the map for `1 << n` zero bytes.
    zeros: Vec<Map>,
}

/// A linear map of checksums: the image of each bit.
type Map = [u32; 32];

impl<'a> RangeChecksum<'a> {
    /// Computes the prefixes' checksums, reading `bytes` once.
    fn new(bytes: &'a [u8]) -> RangeChecksum<'a> {
        let mut prefixes = vec![0];
        let mut crc = 0;
        for step in bytes.chunks_exact(STEP) {
            crc = crc32c::crc32c_append(crc, step);
            prefixes.push(crc);
        }

        let one_zero: Map = std::array::from_fn(|bit| crc32c::crc32c_combine(1 << bit, 0, 1));
        let doubled = |map: &Map| Some(map.map(|crc| image(map, crc)));
        let powers = usize::BITS - bytes.len().leading_zeros();
        let zeros = std::iter::successors(Some(one_zero), doubled).take(powers as usize).collect();
        RangeChecksum { bytes, prefixes, zeros }
    }

    /// `crc32c_append(before, &bytes[start..end])`.
    ///
    /// # Panics
    /// When the range is not within the buffer.
    fn append(&self, before: u32, start: usize, end: usize) -> u32 {
        self.append_zeros(before ^ self.prefix(start), end - start) ^ self.prefix(end)
    }

    fn prefix(&self, end: usize) -> u32 {
        let steps = end / STEP;
        crc32c::crc32c_append(self.prefixes[steps], &self.bytes[steps * STEP..end])
    }

    fn append_zeros(&self, crc: u32, count: usize) -> u32 {
        let needed = self.zeros.iter().enumerate().filter(|(power, _)| (count >> power) & 1 == 1);
        needed.fold(crc, |crc, (_, map)| image(map, crc))
    }
}

fn image(map: &Map, mut crc: u32) -> u32 {
    let mut image = 0;
    while crc != 0 {
        image ^= map[crc.trailing_zeros() as usize];
        crc &= crc - 1;
    }
    image
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_range_has_the_checksum_of_its_bytes() {
        let bytes: Vec<u8> = (0..5000u32).map(|n| ((n * n) >> 3) as u8).collect();
        let checksums = RangeChecksum::new(&bytes);

        for (start, end) in
            [(0, 0), (0, 1), (0, 5000), (255, 257), (256, 512), (300, 310), (17, 4999), (5000, 5000)]
        {
            for before in [0, 0xdead_beef] {
                let expected = crc32c::crc32c_append(before, &bytes[start..end]);
                assert_eq!(checksums.append(before, start, end), expected, "{start}..{end}");
            }
        }
    }
}
