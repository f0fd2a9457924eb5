//! Decodes bytes to text: byte order marks, UTF-16 and characters that YAML does not allow.
//!
//! go-yaml decodes 512 bytes at a time and rejects the whole window for one invalid character, but only when
//! the scanner gets there. Errors before that window are reported first.

use std::borrow::Cow;

/// How many bytes go-yaml decodes at once.
const WINDOW: usize = 512;

/// Decoded text.
#[derive(Debug)]
pub(super) struct Text<'a> {
    pub(super) text: Cow<'a, str>,
    /// Error of the bytes after `text`.
    pub(super) fault: Option<&'static str>,
}

/// Decodes `bytes` up to the window that holds the first bad character.
pub(super) fn read(bytes: &[u8]) -> Text<'_> {
    if let Some(rest) = bytes.strip_prefix(b"\xff\xfe") {
        return decode(bytes, bytes.len() - rest.len(), |bytes| utf16(bytes, u16::from_le_bytes));
    }
    if let Some(rest) = bytes.strip_prefix(b"\xfe\xff") {
        return decode(bytes, bytes.len() - rest.len(), |bytes| utf16(bytes, u16::from_be_bytes));
    }

    let rest = bytes.strip_prefix(b"\xef\xbb\xbf").unwrap_or(bytes);
    match std::str::from_utf8(rest) {
        Ok(text) if text.chars().all(is_allowed) => Text { text: Cow::Borrowed(text), fault: None },
        _ => decode(bytes, bytes.len() - rest.len(), utf8),
    }
}

/// Character and its width, or an error.
type Step = Result<(char, usize), DecodeError>;

enum DecodeError {
    /// The character is cut off. The message applies if no further window follows.
    Incomplete(&'static str),
    Invalid(&'static str),
}

fn decode<'a>(bytes: &[u8], start: usize, next: impl Fn(&[u8]) -> Step) -> Text<'a> {
    let mut text = String::new();
    let mut position = start;
    let mut window_start = 0;
    loop {
        let window_end = bytes.len().min(window_start + WINDOW);
        let len_before_window = text.len();
        while position < window_end {
            let fault = match next(&bytes[position..window_end]) {
                Ok((c, width)) if is_allowed(c) => {
                    text.push(c);
                    position += width;
                    continue;
                }
                Ok(_) => "control characters are not allowed",
                Err(DecodeError::Invalid(message)) => message,
                Err(DecodeError::Incomplete(_)) if window_end < bytes.len() => break,
                Err(DecodeError::Incomplete(message)) => message,
            };
            text.truncate(len_before_window);
            return Text { text: Cow::Owned(text), fault: Some(fault) };
        }

        if position == bytes.len() {
            return Text { text: Cow::Owned(text), fault: None };
        }
        window_start = position;
    }
}

fn is_allowed(c: char) -> bool {
    matches!(c, '\t' | '\n' | '\r' | ' '..='~' | '\u{85}' | '\u{a0}'..='\u{fffd}' | '\u{10000}'..)
}

fn utf8(bytes: &[u8]) -> Step {
    let lead = bytes[0];
    let (width, bits, min_code) = match lead {
        0x00..=0x7f => return Ok((char::from(lead), 1)),
        0xc0..=0xdf => (2, lead & 0x1f, 0x80),
        0xe0..=0xef => (3, lead & 0x0f, 0x800),
        0xf0..=0xf7 => (4, lead & 0x07, 0x10000),
        _ => return Err(DecodeError::Invalid("invalid leading UTF-8 octet")),
    };
    let Some(rest) = bytes.get(1..width) else {
        return Err(DecodeError::Incomplete("incomplete UTF-8 octet sequence"));
    };

    let mut code = u32::from(bits);
    for octet in rest {
        if octet & 0xc0 != 0x80 {
            return Err(DecodeError::Invalid("invalid trailing UTF-8 octet"));
        }
        code = code << 6 | u32::from(octet & 0x3f);
    }

    if code < min_code {
        return Err(DecodeError::Invalid("invalid length of a UTF-8 sequence"));
    }
    char::from_u32(code).map(|c| (c, width)).ok_or(DecodeError::Invalid("invalid Unicode character"))
}

fn utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Step {
    let unit_at = |index: usize| bytes.get(index..index + 2).map(|pair| unit([pair[0], pair[1]]));
    let first = unit_at(0).ok_or(DecodeError::Incomplete("incomplete UTF-16 character"))?;
    match first {
        0xdc00..=0xdfff => Err(DecodeError::Invalid("unexpected low surrogate area")),
        0xd800..=0xdbff => {
            let second = unit_at(2).ok_or(DecodeError::Incomplete("incomplete UTF-16 surrogate pair"))?;
            match char::decode_utf16([first, second]).next() {
                Some(Ok(c)) => Ok((c, 4)),
                _ => Err(DecodeError::Invalid("expected low surrogate area")),
            }
        }
        _ => char::from_u32(u32::from(first))
            .map(|c| (c, 2))
            .ok_or(DecodeError::Invalid("invalid Unicode character")),
    }
}
