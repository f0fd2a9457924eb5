//! Estimates of the memory that the work on one object takes, in bytes.

use pintle_meta::Value;
use pintle_meta::value::INDENTED_LEVELS_MAX;
use pintle_schema::types::OpenSchema;
use pintle_schema::{Resource, form};
use serde::de::IgnoredAny;

/// Copies of an object that a write keeps at once: as received, decoded, in a review for a webhook, encoded
/// for storage, and in the response.
pub const COPIES: usize = 6;
/// Bytes that a value of a decoded object takes besides its text, with its copies and its managed fields.
const VALUE_BYTES: usize = 128;
/// Length up to which the values of an object are not counted, in bytes.
const SMALL_OBJECT: usize = 4 * 1024;
/// Bytes of an encoded small object for each of its values.
const SMALL_OBJECT_BYTES_PER_VALUE: usize = 8;
/// Values up to which the quick count will do, although it includes the punctuation in strings.
const FEW_VALUES: usize = 16 * 1024;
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
    let Some(compiled) = version.and_then(|version| version.schema.open()).map(OpenSchema::compiled) else {
        return 0;
    };
    COPIES * compiled.structural().map_or(0, |schema| schema.defaults_size_max(count_values(stored)))
}

/// Memory for the work on the schema of a CRD, in bytes.
pub fn of_schema(schema: &OpenSchema) -> usize {
    COPIES * schema.length() + VALUE_BYTES * (schema.length() / SMALL_OBJECT_BYTES_PER_VALUE)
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
    let starts = encoded.chunks(COUNTED_AT_ONCE).map(count_value_starts).sum();
    if starts <= FEW_VALUES || serde_json::from_slice::<IgnoredAny>(encoded).is_err() {
        return starts;
    }
    count_json_values(encoded)
}

/// Counts the keys and values of valid JSON, whose strings can't hide any.
fn count_json_values(json: &[u8]) -> usize {
    let mut count = 0;
    let mut bytes = json.iter();
    while let Some(byte) = bytes.next() {
        match byte {
            b',' | b':' | b'[' | b'{' => count += 1,
            b'"' => skip_string(&mut bytes),
            _ => {}
        }
    }
    count
}

fn skip_string(bytes: &mut std::slice::Iter<'_, u8>) {
    while bytes.find(|byte| matches!(byte, b'"' | b'\\')) == Some(&b'\\') {
        bytes.next();
    }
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
    fn punctuation_counts_unless_it_is_in_a_string_of_json() {
        let text = r#"{\"a\": [1, 2], \"b\": \"\\\\\"},"#.repeat(10_000);
        let json = format!(r#"{{"data":["{text}",0]}}"#);
        assert_eq!(count_values(json.as_bytes()), 4);

        // In YAML, this quotation mark begins no string.
        let yaml = format!(r#"{{a: 'x"', b: [{}0]}}"#, "0,".repeat(50_000));
        assert!(count_values(yaml.as_bytes()) > 50_000);
    }

    #[test]
    fn many_small_values_cost_more_than_one_string() {
        const LENGTH: usize = 30_000;
        assert_eq!(of_encoded(&[b'x'; LENGTH]), COPIES * LENGTH);
        for value in [&b"{},"[..], b"0,", b"- a\n", b"\x12\x00"] {
            assert!(of_encoded(&value.repeat(LENGTH / value.len())) > 32 * LENGTH, "{value:?}");
        }
    }
}
