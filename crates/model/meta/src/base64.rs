//! Standard base64, as byte fields carry it in JSON.
//!
//! Decoding accepts what Go accepts: it skips line breaks and ignores unused low bits of the last digit. Errors are
//! also those of Go. Their byte offset is searched for only after the fast decoder has failed.

use ::base64::Engine;
use ::base64::alphabet::STANDARD;
use ::base64::engine::general_purpose::{GeneralPurpose, GeneralPurposeConfig};

const ENGINE: GeneralPurpose =
    GeneralPurpose::new(&STANDARD, GeneralPurposeConfig::new().with_decode_allow_trailing_bits(true));

/// The error of text that is not base64.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("illegal base64 data at input byte {offset}")]
pub struct Base64Error {
    /// Where decoding stopped, in bytes of the text.
    pub offset: usize,
}

/// `bytes` as base64 with padding.
pub fn encode(bytes: &[u8]) -> String {
    ENGINE.encode(bytes)
}

/// Decodes `text`.
///
/// # Errors
/// [`Base64Error`] when a character is not in the alphabet or the padding is wrong.
pub fn decode(text: &[u8]) -> Result<Vec<u8>, Base64Error> {
    if let Ok(bytes) = ENGINE.decode(text) {
        return Ok(bytes);
    }

    if let Some(offset) = first_error(text) {
        return Err(Base64Error { offset });
    }

    // The text is valid apart from line breaks, which the fast decoder does not skip.
    let joined: Vec<u8> = text.iter().copied().filter(|byte| !is_break(*byte)).collect();
    ENGINE.decode(joined).map_err(|_| Base64Error { offset: text.len() })
}

/// The length in bytes of the decoded `text`, computed from its length.
pub fn decoded_len(text: &str) -> usize {
    text.trim_end_matches('=').len() * 3 / 4
}

/// The offset that Go reports: that of the bad byte, of an incomplete quantum, or of data after the padding.
fn first_error(text: &[u8]) -> Option<usize> {
    let mut digits = 0;
    for (at, byte) in text.iter().copied().enumerate() {
        match byte {
            _ if is_break(byte) => {}
            b'A'..=b'Z' | b'a'..=b'z' | b'0'..=b'9' | b'+' | b'/' => digits = (digits + 1) % 4,
            b'=' if digits >= 2 => return padding_error(text, at, digits),
            _ => return Some(at),
        }
    }

    if digits == 0 { None } else { Some(text.len() - digits) }
}

/// Checks the text from the first `=` on, which is valid only after two or three digits of a quantum.
fn padding_error(text: &[u8], first: usize, digits: usize) -> Option<usize> {
    let skip_breaks = |from: usize| (from..text.len()).find(|at| !is_break(text[*at])).unwrap_or(text.len());
    let mut at = skip_breaks(first + 1);

    if digits == 2 {
        match text.get(at) {
            None => return Some(text.len()),
            Some(b'=') => at = skip_breaks(at + 1),
            Some(_) => return Some(at - 1),
        }
    }

    if at < text.len() { Some(at) } else { None }
}

fn is_break(byte: u8) -> bool {
    matches!(byte, b'\r' | b'\n')
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_testkit::random::Rng;

    #[test]
    fn encoded_bytes_decode_to_the_same_bytes() {
        for bytes in [&b""[..], b"a", b"ab", b"abc", b"\x00\xff\x7f\x80"] {
            assert_eq!(decode(encode(bytes).as_bytes()).unwrap(), bytes);
        }
    }

    #[test]
    fn decoding_accepts_what_go_accepts() {
        for (text, bytes) in
            [("YWJj\n", &b"abc"[..]), ("YW\r\nJj", b"abc"), ("YQ=\n=", b"a"), ("YR==", b"a"), ("\n", b"")]
        {
            assert_eq!(decode(text.as_bytes()).unwrap(), bytes, "{text:?}");
        }
    }

    #[test]
    fn error_offsets_match_go() {
        for (text, offset) in [
            ("!!!", 0),
            ("abc", 0),
            ("abcde", 4),
            ("not-base64", 3),
            ("YQ=", 3),
            ("YQ=a", 2),
            ("YQ==a", 4),
            ("YWI=a", 4),
            ("=", 0),
            ("Y===", 1),
            ("YWJj YWJj", 4),
            ("YWJj=", 4),
        ] {
            assert_eq!(decode(text.as_bytes()), Err(Base64Error { offset }), "{text:?}");
        }
        assert_eq!(Base64Error { offset: 3 }.to_string(), "illegal base64 data at input byte 3");
    }

    #[test]
    fn decoding_fails_when_there_is_an_error_offset() {
        let alphabet = b"AZaz09+/=\n !\xff";
        let mut rng = Rng::new(1);

        for turn in 0..20_000_usize {
            let bytes: Vec<u8> = (0..turn % 10).map(|_| rng.choose(alphabet)).collect();
            let failed = decode(&bytes).is_err();
            assert_eq!(failed, first_error(&bytes).is_some(), "{:?}", String::from_utf8_lossy(&bytes));
        }
    }
}
