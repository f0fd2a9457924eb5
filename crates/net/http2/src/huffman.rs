//! Huffman code of HPACK (RFC 7541, appendix B). It is canonical: the code lengths determine the codes.

use crate::Malformed;
use std::sync::LazyLock;

/// Code length of each symbol, in bits. The last symbol is EOS (end of string).
const LENGTHS: [u8; 257] = [
    13, 23, 28, 28, 28, 28, 28, 28, 28, 24, 30, 28, 28, 30, 28, 28, //
    28, 28, 28, 28, 28, 28, 30, 28, 28, 28, 28, 28, 28, 28, 28, 28, //
    6, 10, 10, 12, 13, 6, 8, 11, 10, 10, 8, 11, 8, 6, 6, 6, //
    5, 5, 5, 6, 6, 6, 6, 6, 6, 6, 7, 8, 15, 6, 12, 10, //
    13, 6, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, //
    7, 7, 7, 7, 7, 7, 7, 7, 8, 7, 8, 13, 19, 13, 14, 6, //
    15, 5, 6, 5, 6, 5, 6, 6, 6, 5, 7, 7, 6, 6, 6, 5, //
    6, 7, 6, 5, 5, 6, 7, 7, 7, 7, 7, 15, 11, 14, 13, 28, //
    20, 22, 20, 20, 22, 22, 22, 23, 22, 23, 23, 23, 23, 23, 24, 23, //
    24, 24, 22, 23, 24, 23, 23, 23, 23, 21, 22, 23, 22, 23, 23, 24, //
    22, 21, 20, 22, 22, 23, 23, 21, 23, 22, 22, 24, 21, 22, 23, 23, //
    21, 21, 22, 21, 23, 22, 23, 23, 20, 22, 22, 22, 23, 22, 22, 23, //
    26, 26, 20, 19, 22, 23, 22, 25, 26, 26, 26, 27, 27, 26, 24, 25, //
    19, 21, 26, 27, 27, 26, 27, 24, 21, 21, 26, 26, 28, 27, 27, 27, //
    20, 24, 20, 21, 22, 21, 21, 23, 22, 22, 25, 25, 24, 24, 26, 23, //
    26, 27, 26, 26, 27, 27, 27, 27, 27, 28, 27, 27, 27, 27, 27, 26, //
    30,
];
/// EOS symbol. A valid string does not contain it.
const END: u16 = 256;

/// Codes of one length.
struct Row {
    /// Code length, in bits.
    length: u8,
    /// First code after this row, left-aligned in 32 bits.
    above: u64,
    /// First code of this row, left-aligned in 32 bits.
    first: u64,
    /// Symbols of the codes, in order.
    symbols: Vec<u16>,
}

static ROWS: LazyLock<Vec<Row>> = LazyLock::new(|| {
    let mut rows = Vec::new();
    let mut next = 0_u64;
    for length in 5..=30_u8 {
        let symbols: Vec<u16> = (0..=END).filter(|symbol| LENGTHS[usize::from(*symbol)] == length).collect();
        if !symbols.is_empty() {
            // Left-aligned codes of all lengths are contiguous.
            let above = next + ((symbols.len() as u64) << (32 - length));
            rows.push(Row { length, above, first: next, symbols });
            next = above;
        }
    }
    rows
});

/// Lookup table from the next [`SHORT_MAX`] bits to a symbol and its code length; the length is 0 for longer codes.
static SHORT: LazyLock<[(u8, u8); 1 << SHORT_MAX]> = LazyLock::new(|| {
    let mut short = [(0, 0); 1 << SHORT_MAX];
    for row in ROWS.iter().filter(|row| row.length <= SHORT_MAX) {
        let width = 1 << (SHORT_MAX - row.length);
        let first = (row.first >> (32 - SHORT_MAX)) as usize;
        for (at, symbol) in row.symbols.iter().enumerate() {
            short[first + at * width..][..width].fill((*symbol as u8, row.length));
        }
    }
    short
});
/// Longest code in the lookup table, in bits. It covers letters, digits and most other characters of a URL.
const SHORT_MAX: u8 = 8;
/// Number of short codes that are decoded from one load of eight bytes, which has at least 57 new bits.
const RUN: usize = 7;

/// Decodes a string.
///
/// # Errors
/// [`Malformed`], when the string contains EOS or its padding is not a prefix of EOS.
pub(crate) fn decode(bytes: &[u8]) -> Result<Vec<u8>, Malformed> {
    // The shortest code has five bits.
    let mut text = Vec::with_capacity(bytes.len() * 8 / 5);
    let short = &*SHORT;
    let end = 8 * bytes.len();
    let mut position = 0;

    loop {
        let mut bits = bits_at(bytes, position);
        let mut run = [0; RUN];
        let mut count = 0;
        while count < RUN {
            let (symbol, length) = short[(bits >> (64 - SHORT_MAX)) as usize];
            if length == 0 {
                break;
            }
            run[count] = symbol;
            count += 1;
            bits <<= length;
            position += usize::from(length);
        }

        if position > end {
            return Err(Malformed);
        }
        if count == RUN {
            text.extend_from_slice(&run);
            continue;
        }
        text.extend_from_slice(&run[..count]);

        // Valid padding is shorter than a byte and all ones.
        let bits = bits_at(bytes, position);
        if end - position < 8 {
            return if bits >> 56 == 0xff { Ok(text) } else { Err(Malformed) };
        }

        let (symbol, length) = long_code(bits >> 32)?;
        text.push(symbol);
        position += usize::from(length);
    }
}

/// Returns at least 57 bits from the bit at `position`, left-aligned. Ones follow the end, as in padding.
fn bits_at(bytes: &[u8], position: usize) -> u64 {
    let rest = bytes.get(position / 8..).unwrap_or_default();
    let word = rest.first_chunk().copied().unwrap_or_else(|| {
        let mut padded = [0xff; 8];
        padded[..rest.len()].copy_from_slice(rest);
        padded
    });
    u64::from_be_bytes(word) << (position % 8)
}

/// Returns the symbol and the length of the code that is left-aligned in 32 bits.
fn long_code(code: u64) -> Result<(u8, u8), Malformed> {
    let row = ROWS.iter().find(|row| code < row.above).ok_or(Malformed)?;
    let symbol = row.symbols[((code - row.first) >> (32 - row.length)) as usize];
    if symbol == END {
        return Err(Malformed);
    }
    Ok((symbol as u8, row.length))
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::rngs::StdRng;
    use rand::{Rng, SeedableRng};

    /// Decodes bit by bit.
    fn decode_slowly(bytes: &[u8]) -> Result<Vec<u8>, Malformed> {
        let mut text = Vec::new();
        let mut code = 0_u64;
        let mut length = 0;
        for at in 0..8 * bytes.len() {
            code = code << 1 | u64::from(bytes[at / 8] >> (7 - at % 8) & 1);
            length += 1;

            let aligned = code << (32 - length);
            if ROWS.iter().any(|row| row.length == length && (row.first..row.above).contains(&aligned)) {
                text.push(long_code(aligned)?.0);
                code = 0;
                length = 0;
            }
        }
        if length < 8 && code + 1 == 1 << length { Ok(text) } else { Err(Malformed) }
    }

    #[test]
    fn random_strings_decode_as_bit_by_bit() {
        let mut random = StdRng::seed_from_u64(1);
        for _ in 0..10_000 {
            let length = random.random_range(0..24);
            let byte = |_| if random.random_ratio(1, 6) { 0xff } else { random.random() };
            let bytes: Vec<u8> = (0..length).map(byte).collect();
            assert_eq!(decode(&bytes), decode_slowly(&bytes), "{bytes:x?}");
        }
    }

    /// Examples of RFC 7541, appendix C.
    #[test]
    fn strings_are_decoded_and_invalid_padding_is_rejected() {
        let host = [0xf1, 0xe3, 0xc2, 0xe5, 0xf2, 0x3a, 0x6b, 0xa0, 0xab, 0x90, 0xf4, 0xff];
        assert_eq!(decode(&host).unwrap(), b"www.example.com");
        assert_eq!(decode(&[0xa8, 0xeb, 0x10, 0x64, 0x9c, 0xbf]).unwrap(), b"no-cache");
        assert_eq!(decode(&[0x64, 0x02]).unwrap(), b"302");
        assert_eq!(decode(&[]).unwrap(), b"");
        assert_eq!(decode(&[0xff, 0xff, 0xff, 0xff]), Err(Malformed), "EOS in the string");
        assert_eq!(decode(&[0x64, 0x02, 0xff]), Err(Malformed), "a byte of padding");
        assert_eq!(decode(&[0xa8, 0xeb, 0x10, 0x64, 0x9c, 0xbe]), Err(Malformed), "padding with a zero bit");
    }

    #[test]
    fn rejects_padding_of_zeros_or_a_whole_byte() {
        assert_eq!(decode(&[0x00]), Err(Malformed));
        assert_eq!(decode(&[0xff]), Err(Malformed));
        assert_eq!(decode(&[0x07]).unwrap(), b"0");
    }

    #[test]
    fn decodes_every_byte() {
        for byte in 0..=u8::MAX {
            let row = ROWS.iter().find(|row| row.length == LENGTHS[usize::from(byte)]).unwrap();
            let at = row.symbols.iter().position(|symbol| *symbol == u16::from(byte)).unwrap();
            let padded = (row.first as u32 + ((at as u32) << (32 - row.length))) | (u32::MAX >> row.length);
            assert_eq!(decode(&padded.to_be_bytes()[..usize::from(row.length.div_ceil(8))]), Ok(vec![byte]));
        }
    }
}
