//! CRC-32C of any range of a buffer without reading that range again.
//!
//! Checksums are kept for all prefixes whose length is a multiple of [`STEP`]. Appending `n` zero bytes to data is a
//! linear map of its checksum, so that the checksum of `start..end` follows from those of the prefixes `..start` and
//! `..end`, in constant time.

/// Distance between two kept prefixes, in bytes.
const STEP: usize = 256;

/// Checksums of a buffer's prefixes.
#[derive(Debug)]
pub(super) struct RangeChecksum<'a> {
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
    pub(super) fn new(bytes: &'a [u8]) -> RangeChecksum<'a> {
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
    pub(super) fn append(&self, before: u32, start: usize, end: usize) -> u32 {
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
