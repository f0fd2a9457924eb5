//! Values that protobuf can hold and JSON can't: Go's strings are any bytes, and its times have any year.
//!
//! Each has a text, which is all that JSON, YAML, CEL and most rules see. Only the protobuf encoder writes the
//! original. It is kept beside the text and not as escapes in it, so no client can send a text that turns into bytes.

use super::{Str, Value};
use std::sync::Arc;

/// A text, and the value that can't be read back from it.
#[derive(Debug, PartialEq)]
pub struct Lossy {
    /// Always a [`Value::String`].
    plain: Value,
    original: Original,
}

/// What a [`Lossy`] stands for. A JSON patch can copy it to a field of another type, which then gets the text.
#[derive(Debug, PartialEq)]
pub enum Original {
    /// A string that is not UTF-8.
    String(Box<[u8]>),
    /// Content of a field for raw JSON that is not JSON.
    Raw(Box<[u8]>),
    /// A time before the year 0 or after 9999. Go prints it, but can't parse the result.
    Time {
        /// Seconds since 1970.
        seconds: i64,
        /// Microseconds after them.
        micros: i64,
    },
}

impl Lossy {
    /// The text.
    pub fn text(&self) -> &str {
        self.plain.as_str().unwrap_or_default()
    }
}

impl Value {
    /// A value that reads as `text`.
    pub fn lossy(text: Str, original: Original) -> Value {
        Value::Lossy(Arc::new(Lossy { plain: Value::String(text), original }))
    }

    /// A Go string.
    #[inline]
    pub fn from_bytes(bytes: &[u8]) -> Value {
        match std::str::from_utf8(bytes) {
            Ok(text) => Value::from(text),
            Err(_) => Value::lossy(lossy_text(bytes), Original::String(bytes.into())),
        }
    }

    /// The bytes that Go has, if this is a string. Limits of length count these.
    #[inline]
    pub fn as_bytes(&self) -> Option<&[u8]> {
        match self.original() {
            Some(Original::String(bytes)) => Some(bytes),
            _ => self.as_str().map(str::as_bytes),
        }
    }

    /// What this value stands for, if it is [`Value::Lossy`].
    #[inline]
    pub fn original(&self) -> Option<&Original> {
        match self {
            Value::Lossy(lossy) => Some(&lossy.original),
            _ => None,
        }
    }

    /// The text of a [`Value::Lossy`] as a [`Value::String`], and any other value as it is.
    #[inline]
    pub fn plain(&self) -> &Value {
        match self {
            Value::Lossy(lossy) => &lossy.plain,
            other => other,
        }
    }
}

/// Text with U+FFFD for each invalid byte, as in Go. Rust's conversion has only one for a truncated character.
pub fn lossy_text(bytes: &[u8]) -> Str {
    let mut text = Str::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        text.push_str(chunk.valid());
        for _ in chunk.invalid() {
            text.push(char::REPLACEMENT_CHARACTER);
        }
    }
    text
}
