//! Parses JSON, and limits its depth.

use super::{List, Map, Str, Value, replace_invalid_text};
use serde::de::{Deserialize, Deserializer, MapAccess, SeqAccess, Visitor};
use std::fmt;

/// The maximum depth of a document in a request, which is the limit of Go's decoder.
pub const DEPTH_MAX: usize = 10_000;

/// The maximum depth of a document that can be parsed. Managed fields and mutations make a stored object
/// deeper than its request, and so do the lists, events and reviews around it.
pub const STORED_DEPTH_MAX: usize = 12_000;

/// The stack size, in bytes, of threads that recurse into documents, enough for the deepest one. Unused pages of the
/// stack cost nothing.
pub const STACK_SIZE: usize = 64 * 1024 * 1024;

/// Why bytes are not a JSON document.
#[derive(Debug, thiserror::Error)]
pub enum ParseError {
    /// Too many nested containers.
    #[error("exceeded max depth")]
    TooDeep,
    /// Not JSON. The text is that of serde_json, for logs.
    #[error("{0}")]
    Syntax(#[from] serde_json::Error),
}

/// Parses one JSON document. The last of several equal keys counts. Invalid text becomes U+FFFD, as in Go.
/// To reject what Go rejects, call [`check_depth`] first.
///
/// # Errors
/// [`ParseError`] when the bytes are not a single JSON document or have more than [`STORED_DEPTH_MAX`]
/// levels.
pub fn parse(bytes: &[u8]) -> Result<Value, ParseError> {
    check_levels(bytes, STORED_DEPTH_MAX)?;
    read(bytes).or_else(|error| match replace_invalid_text(bytes) {
        Some(bytes) => Ok(read(&bytes)?),
        None => Err(error.into()),
    })
}

fn read(bytes: &[u8]) -> Result<Value, serde_json::Error> {
    let mut deserializer = serde_json::Deserializer::from_slice(bytes);
    deserializer.disable_recursion_limit();
    let value = Value::deserialize(&mut deserializer)?;
    deserializer.end()?;
    Ok(value)
}

/// Checks that `bytes` are at most [`DEPTH_MAX`] levels deep. Brackets in strings do not count.
///
/// # Errors
/// [`ParseError::TooDeep`].
pub fn check_depth(bytes: &[u8]) -> Result<(), ParseError> {
    check_levels(bytes, DEPTH_MAX)
}

fn check_levels(bytes: &[u8], levels: usize) -> Result<(), ParseError> {
    if bytes.len() <= levels {
        return Ok(());
    }
    let (mut depth, mut in_string, mut escaped) = (0usize, false, false);
    for byte in bytes {
        match byte {
            _ if escaped => escaped = false,
            b'\\' if in_string => escaped = true,
            b'"' => in_string = !in_string,
            _ if in_string => {}
            b'{' | b'[' => {
                depth += 1;
                if depth > levels {
                    return Err(ParseError::TooDeep);
                }
            }
            b'}' | b']' => depth = depth.saturating_sub(1),
            _ => {}
        }
    }
    Ok(())
}

impl<'de> Deserialize<'de> for Value {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Value, D::Error> {
        deserializer.deserialize_any(ValueVisitor)
    }
}

struct ValueVisitor;

impl<'de> Visitor<'de> for ValueVisitor {
    type Value = Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a JSON document")
    }

    fn visit_unit<E>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_bool<E>(self, flag: bool) -> Result<Value, E> {
        Ok(Value::Bool(flag))
    }

    fn visit_i64<E>(self, number: i64) -> Result<Value, E> {
        Ok(Value::Int(number))
    }

    fn visit_u64<E>(self, number: u64) -> Result<Value, E> {
        Ok(i64::try_from(number).map_or(Value::Float(number as f64), Value::Int))
    }

    fn visit_f64<E>(self, number: f64) -> Result<Value, E> {
        Ok(Value::Float(number))
    }

    fn visit_str<E>(self, text: &str) -> Result<Value, E> {
        Ok(Value::String(Str::from(text)))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut seq: A) -> Result<Value, A::Error> {
        let mut list = List::new();
        while let Some(item) = seq.next_element()? {
            list.push(item);
        }
        Ok(Value::List(list))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut access: A) -> Result<Value, A::Error> {
        let mut entries: Vec<(Str, Value)> = Vec::new();
        while let Some(entry) = access.next_entry()? {
            entries.push(entry);
        }
        Ok(Value::Map(Map::from_entries(entries, |_| {})))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn depth_is_limited() {
        let nest = |depth: usize| "[".repeat(depth) + &"]".repeat(depth);
        assert!(check_depth(nest(DEPTH_MAX).as_bytes()).is_ok());
        assert!(matches!(check_depth(nest(DEPTH_MAX + 1).as_bytes()), Err(ParseError::TooDeep)));

        let deepest = move || parse(nest(STORED_DEPTH_MAX).as_bytes()).is_ok();
        assert!(std::thread::Builder::new().stack_size(STACK_SIZE).spawn(deepest).unwrap().join().unwrap());
        assert!(matches!(parse(nest(STORED_DEPTH_MAX + 1).as_bytes()), Err(ParseError::TooDeep)));

        let quoted = format!("\"{}\"", "[".repeat(20_000));
        assert!(parse(quoted.as_bytes()).is_ok());
    }
}
