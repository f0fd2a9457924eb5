//! Compression with zstd of log entries, blocks of records and snapshots. All numbers are little-endian.
//!
//! ```text
//! plain length u32 | crc32c u32 (of the frame) | zstd frame
//! ```
//!
//! Compressed and plain data are always both readable, and may be mixed in a file, so nothing is ever converted in
//! place. Checksums of entries and records, and hashes of the state, cover the plain bytes.

use bytes::{Buf, Bytes};
use std::cell::RefCell;
use zstd::zstd_safe::{CCtx, DCtx};

/// Maximum length of plain data. Longer data is not compressed, and a frame that claims more is damaged.
pub(crate) const PLAIN_MAX: usize = 16 << 20;
/// Shorter data is not worth an attempt.
const PLAIN_MIN: usize = 256;
/// Bytes before the frame.
const HEAD: usize = 8;
/// zstd's level. It is no part of the format.
const LEVEL: i32 = 1;
/// Maximum number of inputs that are skipped after those that did not shrink.
const SKIPPED_MAX: u32 = 15;

thread_local! {
    // A new context costs more than a block does.
    static COMPRESSOR: RefCell<CCtx<'static>> = RefCell::new(CCtx::create());
    static DECOMPRESSOR: RefCell<DCtx<'static>> = RefCell::new(DCtx::create());
}

/// Compresses a sequence of inputs. While they don't shrink, as encrypted values don't, it tries ever fewer of them.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Compressor {
    /// Number of consecutive attempts that failed.
    misses: u32,
    /// Number of inputs to skip before the next attempt.
    skip: u32,
}

impl Compressor {
    /// Whether the last input has shrunk, or there was none.
    pub(crate) fn expects_gain(self) -> bool {
        self.misses == 0
    }

    /// Returns the compressed form, if it saves at least an eighth.
    pub(crate) fn compress(&mut self, plain: &[u8]) -> Option<Vec<u8>> {
        if !(PLAIN_MIN..=PLAIN_MAX).contains(&plain.len()) {
            return None;
        }
        if self.skip > 0 {
            self.skip -= 1;
            return None;
        }

        let compressed = compress(plain);
        if compressed.is_some() {
            self.misses = 0;
        } else {
            self.skip = self.misses;
            self.misses = SKIPPED_MAX.min(self.misses + 1);
        }
        compressed
    }
}

fn compress(plain: &[u8]) -> Option<Vec<u8>> {
    // zstd fails if its frame does not fit.
    let mut bytes = vec![0; plain.len() - plain.len() / 8];
    let (head, frame) = bytes.split_at_mut(HEAD);
    let length = COMPRESSOR.with_borrow_mut(|context| context.compress(frame, plain, LEVEL)).ok()?;

    head[..4].copy_from_slice(&u32::try_from(plain.len()).ok()?.to_le_bytes());
    head[4..].copy_from_slice(&crc32c::crc32c(&frame[..length]).to_le_bytes());
    bytes.truncate(HEAD + length);
    Some(bytes)
}

/// Returns the plain bytes; `None` when the data is damaged.
pub(crate) fn decompress(mut compressed: &[u8]) -> Option<Bytes> {
    let length = usize::try_from(compressed.try_get_u32_le().ok()?).ok()?;
    let crc = compressed.try_get_u32_le().ok()?;
    if length > PLAIN_MAX || crc32c::crc32c(compressed) != crc {
        return None;
    }

    // zstd writes no more than the capacity.
    let mut plain = Vec::with_capacity(length);
    DECOMPRESSOR.with_borrow_mut(|context| context.decompress(&mut plain, compressed)).ok()?;
    if plain.len() == length { Some(plain.into()) } else { None }
}

/// Converts between sizes before and after compression: `bytes` times `to`, divided by `from`.
pub(crate) fn scaled(bytes: u64, to: u64, from: u64) -> u64 {
    let scaled = u128::from(bytes) * u128::from(to.max(1)) / u128::from(from.max(1));
    u64::try_from(scaled).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::records::mix;

    fn text() -> Vec<u8> {
        b"pintle ".repeat(100)
    }

    fn noise() -> Vec<u8> {
        (0..100).flat_map(|number| mix(number, 0).to_le_bytes()).collect()
    }

    /// Compressed data with a valid checksum that claims to have `length` plain bytes.
    fn claiming(length: usize, plain: &[u8]) -> Vec<u8> {
        let frame = zstd::bulk::compress(plain, LEVEL).unwrap();
        [&(length as u32).to_le_bytes(), &crc32c::crc32c(&frame).to_le_bytes(), frame.as_slice()].concat()
    }

    #[test]
    fn reads_what_cluster_version_3_has_stored() {
        let stored = b"\xbc\x02\x00\x00\x6c\xb5\xa5\x8a\
            \x28\xb5\x2f\xfd\x60\xbc\x01\x75\x00\x00\x38\x70\x69\x6e\x74\x6c\x65\x20\x01\x00\xb2\x54\x15\x23";
        assert_eq!(decompress(stored).unwrap(), text());
    }

    #[test]
    fn every_changed_or_missing_byte_is_detected() {
        let compressed = Compressor::default().compress(&text()).unwrap();
        assert_eq!(decompress(&compressed).unwrap(), text());

        for at in 0..compressed.len() {
            assert_eq!(decompress(&compressed[..at]), None, "cut at {at}");
            for bit in 0..8 {
                let mut damaged = compressed.clone();
                damaged[at] ^= 1 << bit;
                assert_eq!(decompress(&damaged), None, "bit {bit} of byte {at}");
            }
        }
    }

    #[test]
    fn nothing_expands_beyond_its_claim_or_the_limit() {
        let huge = vec![0; PLAIN_MAX + 1];
        assert_eq!(Compressor::default().compress(&huge), None);
        assert_eq!(decompress(&claiming(huge.len(), &huge)), None);
        assert_eq!(decompress(&claiming(1000, &huge)), None);

        let largest = Compressor::default().compress(&huge[1..]).unwrap();
        assert_eq!(decompress(&largest).unwrap().len(), PLAIN_MAX);
    }

    #[test]
    fn one_input_that_does_not_shrink_skips_nothing_and_many_skip_a_few() {
        let mut compressor = Compressor::default();
        assert_eq!(compressor.compress(&noise()), None);
        assert!(compressor.compress(&text()).is_some());

        for _ in 0..1000 {
            assert_eq!(compressor.compress(&noise()), None);
        }
        assert_eq!(compressor.misses, SKIPPED_MAX);
        assert!((0..=SKIPPED_MAX).any(|_| compressor.compress(&text()).is_some()));
    }
}
