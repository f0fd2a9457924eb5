//! Appends short texts and numbers to JSON.

/// Decimal digits of a number.
pub(crate) struct Decimal {
    /// They end at [`Decimal::END`]. The padding after them lets a block of fixed size be copied.
    buffer: [u8; 2 * Decimal::END],
    start: usize,
}

impl Decimal {
    /// Digits of the largest number.
    const END: usize = 20;

    #[inline]
    pub(crate) fn new(mut number: u64) -> Decimal {
        let mut decimal = Decimal { buffer: [0; 2 * Decimal::END], start: Decimal::END };
        loop {
            decimal.start -= 1;
            decimal.buffer[decimal.start] = b'0' + (number % 10) as u8;
            number /= 10;
            if number == 0 {
                return decimal;
            }
        }
    }

    pub(crate) fn as_bytes(&self) -> &[u8] {
        &self.buffer[self.start..Decimal::END]
    }
}

#[inline]
pub(super) fn put_int(number: i64, out: &mut Vec<u8>) {
    if number < 0 {
        out.push(b'-');
    }
    let decimal = Decimal::new(number.unsigned_abs());
    put_prefix::<{ Decimal::END }>(&decimal.buffer[decimal.start..], Decimal::END - decimal.start, out);
}

/// Appends the first `length` bytes of `source`. Up to `BLOCK` are copied with those after them, because a
/// copy of fixed size needs no call of `memcpy`.
#[inline(always)]
pub(super) fn put_prefix<const BLOCK: usize>(source: &[u8], length: usize, out: &mut Vec<u8>) {
    match source.first_chunk::<BLOCK>() {
        Some(block) if length <= BLOCK => {
            let end = out.len() + length;
            out.extend_from_slice(block);
            out.truncate(end);
        }
        _ => out.extend_from_slice(&source[..length]),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_print_as_with_format() {
        for number in [0, 9, 10, -1, 8080, i64::MAX, i64::MIN] {
            let mut out = b"x".to_vec();
            put_int(number, &mut out);
            assert_eq!(out, format!("x{number}").as_bytes());
        }
        assert_eq!(Decimal::new(u64::MAX).as_bytes(), u64::MAX.to_string().as_bytes());
    }
}
