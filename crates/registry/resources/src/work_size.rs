//! Estimates of the memory that the work on one object takes, in bytes.

use pintle_meta::Value;
use pintle_meta::value::INDENTED_LEVELS_MAX;
use pintle_schema::{Resource, form};

/// Copies of an object that a write keeps at once: as received, decoded, in a review for a webhook, encoded
/// for storage, and in the response.
pub const COPIES: usize = 6;
/// Bytes that a value of a decoded object takes besides its text, with its copies and its managed fields.
const VALUE_BYTES: usize = 128;
/// Length up to which the values of an object are not counted, in bytes.
const SMALL_OBJECT: usize = 4 * 1024;
/// Bytes of an encoded small object for each of its values.
const SMALL_OBJECT_BYTES_PER_VALUE: usize = 8;
/// Bytes whose values are counted together. Their number fits in a `u8`.
const COUNTED_AT_ONCE: usize = 128;

/// Memory for the work on a stored object, with its defaults.
pub fn of_stored(resource: &Resource, stored: &[u8]) -> usize {
    of_encoded(stored) + of_defaults(resource, stored)
}

/// Most memory for the defaults that the CRD may have got since the object was stored. They can turn a few kilobytes
/// into 32 MiB.
pub fn of_defaults(resource: &Resource, stored: &[u8]) -> usize {
    let version = if resource.is_custom() { form::custom_version(resource, stored) } else { None };
    let schema = version.and_then(|version| version.schema.open()?.structural());
    COPIES * schema.map_or(0, |schema| schema.defaults_size_max(count_values(stored)))
}

/// Memory for the work on an encoded object, in bytes.
pub fn of_encoded(encoded: &[u8]) -> usize {
    let is_small = encoded.len() <= SMALL_OBJECT;
    let values = if is_small { encoded.len() / SMALL_OBJECT_BYTES_PER_VALUE } else { count_values(encoded) };
    COPIES * encoded.len() + VALUE_BYTES * values
}

/// A megabyte may be one string or half a million values, so the bytes that can begin a value are counted: punctuation in
/// JSON and YAML, tags and lengths in protobuf.
fn count_values(encoded: &[u8]) -> usize {
    encoded.chunks(COUNTED_AT_ONCE).map(count_value_starts).sum()
}

fn count_value_starts(chunk: &[u8]) -> usize {
    // Without branches, so that the compiler uses vector instructions.
    let is_start =
        |byte: u8| (byte < b' ') | (byte == b',') | (byte == b':') | (byte == b'[') | (byte == b'{');
    let count: u8 = chunk.iter().map(|byte| u8::from(is_start(*byte))).sum();
    count.into()
}

/// Like [`of_encoded`], for an object that is decoded.
pub fn of_document(value: &Value) -> usize {
    let contents = match value {
        Value::String(text) | Value::Number(text) => COPIES * text.len(),
        Value::Lossy(lossy) => COPIES * lossy.text().len(),
        Value::List(items) => items.iter().map(of_document).sum(),
        Value::Map(members) if let Some(json) = members.as_json().or(members.raw_json()) => of_encoded(json),
        Value::Map(members) => {
            members.iter().map(|(name, member)| COPIES * name.len() + of_document(member)).sum()
        }
        Value::Null | Value::Bool(_) | Value::Int(_) | Value::Float(_) => 0,
    };
    VALUE_BYTES + contents
}

/// Most memory that indentation adds in YAML and pretty JSON: two spaces for each level, in a text that grows by doubling.
pub fn of_indentation(stored: &[u8]) -> usize {
    4 * INDENTED_LEVELS_MAX * count_values(stored)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_small_values_cost_more_than_one_string() {
        const LENGTH: usize = 30_000;
        assert_eq!(of_encoded(&[b'x'; LENGTH]), COPIES * LENGTH);
        for value in [&b"{},"[..], b"0,", b"- a\n", b"\x12\x00"] {
            assert!(of_encoded(&value.repeat(LENGTH / value.len())) > 32 * LENGTH, "{value:?}");
        }
    }
}
