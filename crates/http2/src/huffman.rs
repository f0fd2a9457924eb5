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
static SHORT: LazyLock<Vec<(u8, u8)>> = LazyLock::new(|| {
    let mut short = vec![(0, 0); 1 << SHORT_MAX];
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

/// Decodes a string.
///
/// # Errors
/// [`Malformed`], when the string contains EOS or its padding is not a prefix of EOS.
pub(crate) fn decode(bytes: &[u8]) -> Result<Vec<u8>, Malformed> {
    // The shortest code has five bits.
    let mut text = Vec::with_capacity(bytes.len() * 8 / 5);
    let (rows, short) = (&*ROWS, &*SHORT);
    let (mut bits, mut count, mut bytes) = (0_u64, 0_u8, bytes.iter());
    loop {
        while count <= 32
            && let Some(byte) = bytes.next()
        {
            bits |= u64::from(*byte) << (56 - count);
            count += 8;
        }
        let (symbol, length) = short[(bits >> (64 - SHORT_MAX)) as usize];
        if length > 0 && length <= count {
            text.push(symbol);
            bits <<= length;
            count -= length;
            continue;
        }
        let code = bits >> 32;
        let Some(row) = rows.iter().find(|row| code < row.above) else { break };
        if row.length > count {
            break;
        }
        let symbol = row.symbols[((code - row.first) >> (32 - row.length)) as usize];
        if symbol == END {
            return Err(Malformed);
        }
        text.push(symbol as u8);
        bits <<= row.length;
        count -= row.length;
    }
    // Valid padding is shorter than a byte and all ones.
    let is_padding = count < 8 && bits == !(u64::MAX >> count);
    if is_padding { Ok(text) } else { Err(Malformed) }
}

#[cfg(test)]
mod tests {
    use super::*;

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
