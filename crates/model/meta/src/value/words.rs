//! Comparison and search of short texts, eight bytes at a time and without a call of the C library.

/// A word with 1 in each byte.
const ONES: u64 = 0x0101_0101_0101_0101;
/// The highest bit of each byte.
const HIGH_BITS: u64 = ONES * 0x80;

/// Whether two texts are equal. For texts as short as field names, this is cheaper than `==`.
#[inline(always)]
pub fn same_text(first: &str, second: &str) -> bool {
    let first = first.as_bytes();
    let second = second.as_bytes();
    if first.len() != second.len() {
        return false;
    }

    // The last word may overlap the one before it, so no bytes remain to be compared singly.
    if first.len() >= 8 {
        let mut words = first.as_chunks::<8>().0.iter().zip(second.as_chunks::<8>().0);
        return first.last_chunk::<8>() == second.last_chunk::<8>() && words.all(|(a, b)| a == b);
    }
    if first.len() >= 4 {
        return first.first_chunk::<4>() == second.first_chunk::<4>()
            && first.last_chunk::<4>() == second.last_chunk::<4>();
    }
    first.iter().zip(second).all(|(a, b)| a == b)
}

/// Number of bytes at the start of `text` that are ASCII, and that Go's JSON encoder does not escape.
#[inline(always)]
pub(super) fn plain_len(text: &[u8]) -> usize {
    len_before(text, |word| {
        // `"` and `&` differ in one bit, and so do `<` and `>`.
        let quote_or_ampersand = equal_to(word | (ONES * 0x04), b'&');
        let angle_bracket = equal_to(word | (ONES * 0x02), b'>');
        word | control(word) | quote_or_ampersand | angle_bracket | equal_to(word, b'\\')
    })
}

/// Number of bytes at the start of `json` before a quote, a backslash or a control character.
#[inline(always)]
pub(super) fn unescaped_len(json: &[u8]) -> usize {
    len_before(json, |word| (control(word) | equal_to(word, b'"') | equal_to(word, b'\\')) & !word)
}

/// Number of bytes before the first one whose highest bit `flags` sets. Later flags may be wrong.
#[inline(always)]
fn len_before(text: &[u8], flags: impl Fn(u64) -> u64) -> usize {
    let unflagged = |word: u64| (flags(word) & HIGH_BITS).trailing_zeros() as usize / 8;

    let Some(last) = text.last_chunk::<8>() else {
        let word = text.iter().rev().fold(0, |word, byte| word << 8 | u64::from(*byte));
        return unflagged(word).min(text.len());
    };

    for (index, word) in text.as_chunks::<8>().0.iter().enumerate() {
        let length = unflagged(u64::from_le_bytes(*word));
        if length < 8 {
            return index * 8 + length;
        }
    }
    text.len() - 8 + unflagged(u64::from_le_bytes(*last))
}

/// Flags the ASCII bytes below the space.
#[inline(always)]
fn control(word: u64) -> u64 {
    word.wrapping_sub(ONES * 0x20)
}

/// Flags the ASCII bytes that equal `byte`.
#[inline(always)]
fn equal_to(word: u64, byte: u8) -> u64 {
    (word ^ (ONES * u64::from(byte))).wrapping_sub(ONES)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_byte_is_found_at_each_position() {
        for length in 1..20 {
            for position in 0..length {
                for byte in 0..=u8::MAX {
                    let mut text = vec![b'!'; length];
                    text[position] = byte;
                    let expected = |stops: bool| if stops { position } else { length };

                    let ends_string = byte < b' ' || b"\"\\".contains(&byte);
                    assert_eq!(unescaped_len(&text), expected(ends_string), "{text:?}");
                    let is_special = ends_string || !byte.is_ascii() || b"<>&".contains(&byte);
                    assert_eq!(plain_len(&text), expected(is_special), "{text:?}");
                }
            }
        }
        assert_eq!(plain_len(b""), 0);
    }

    #[test]
    fn texts_that_differ_in_one_byte_are_not_the_same() {
        for length in 0..30 {
            let text = "a".repeat(length);
            assert!(same_text(&text, &text.clone()));
            assert!(!same_text(&text, &"a".repeat(length + 1)));

            for position in 0..length {
                let mut other = text.clone();
                other.replace_range(position..=position, "b");
                assert!(!same_text(&text, &other), "{other}");
            }
        }
    }
}
