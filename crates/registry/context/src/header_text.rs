//! Values of headers as text.

use std::borrow::Cow;

/// Text of a header's value, in which bytes that are not UTF-8 are replaced.
pub fn header_text(value: &[u8]) -> Cow<'_, str> {
    // The strict check takes a word at a time, the lossy one a byte.
    match str::from_utf8(value) {
        Ok(text) => Cow::Borrowed(text),
        Err(_) => String::from_utf8_lossy(value),
    }
}
