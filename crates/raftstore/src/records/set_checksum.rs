//! Checksum of a set, independent of the order: the number of elements and the sum of their hashes. It detects lost and
//! extra elements; the content of each has a checksum of its own.

use crate::key_index::ChangeId;

/// Number of elements, and sum of their hashes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct SetChecksum {
    pub(crate) count: u64,
    pub(crate) sum: u128,
}

impl SetChecksum {
    pub(crate) fn add(&mut self, hash: u128) {
        self.count += 1;
        self.sum = self.sum.wrapping_add(hash);
    }

    pub(crate) fn remove(&mut self, hash: u128) {
        self.count = self.count.wrapping_sub(1);
        self.sum = self.sum.wrapping_sub(hash);
    }
}

/// Hash of a record's change id.
pub(crate) fn record_hash(at: ChangeId) -> u128 {
    mix(at.revision, u64::from(at.sub))
}

/// Hashes two numbers to 128 bits (splitmix64, twice).
pub(crate) fn mix(a: u64, b: u64) -> u128 {
    let low = spread(spread(a ^ 0x9E37_79B9_7F4A_7C15) ^ b);
    let high = spread(spread(b ^ 0xD1B5_4A32_D192_ED03).wrapping_add(a));
    u128::from(high) << 64 | u128::from(low)
}

fn spread(mut number: u64) -> u64 {
    number = number.wrapping_add(0x9E37_79B9_7F4A_7C15);
    number = (number ^ (number >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
    number = (number ^ (number >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
    number ^ (number >> 31)
}
