//! Random numbers for tests. Unlike with `rand`'s `StdRng`, a seed has the same numbers after an upgrade.

use bytes::Bytes;
use std::ops::Range;

/// Xorshift generator.
#[derive(Debug)]
pub struct Rng(u64);

impl Rng {
    /// Any seed will do, also 0.
    pub fn new(seed: u64) -> Rng {
        // The factor spreads small seeds over all bits. A state of zero would stay zero.
        Rng(seed.wrapping_mul(0x9E37_79B9_7F4A_7C15) | 1)
    }

    /// Any number but 0.
    pub fn next_u64(&mut self) -> u64 {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        self.0
    }

    /// Number in `0..bound`.
    pub fn below(&mut self, bound: u64) -> u64 {
        (self.next_u64() >> 8) % bound
    }

    /// Number in a range that is not empty.
    pub fn range(&mut self, range: Range<u64>) -> u64 {
        range.start + self.below(range.end - range.start)
    }

    /// True with a probability of `1 / count`.
    pub fn one_in(&mut self, count: u64) -> bool {
        self.below(count) == 0
    }

    /// One of the items.
    pub fn choose<T: Copy>(&mut self, items: &[T]) -> T {
        items[self.below(items.len() as u64) as usize]
    }

    /// Bytes that can't be compressed.
    pub fn bytes(&mut self, length: usize) -> Bytes {
        let mut bytes = Vec::with_capacity(length + 8);
        while bytes.len() < length {
            bytes.extend_from_slice(&self.next_u64().to_le_bytes());
        }
        bytes.truncate(length);
        bytes.into()
    }
}
