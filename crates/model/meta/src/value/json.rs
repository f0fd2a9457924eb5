//! Parses JSON, and limits its depth. Invalid text, which Go's decoder replaces and our parser rejects, can be replaced
//! first.

use super::{JsonReader, List, Map, Str, Value};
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
    match parse_regular(bytes) {
        Some(document) => Ok(document),
        None => parse_any(bytes),
    }
}

/// [`parse`] for nearly all documents. `None` for invalid JSON, invalid text, duplicate keys and unusual depth.
pub fn parse_regular(bytes: &[u8]) -> Option<Value> {
    let mut reader = JsonReader::new(bytes)?;
    let document = reader.value()?;
    reader.end()?;
    Some(document)
}

/// Parses text that is known to be a JSON object, of any depth.
pub(super) fn read_object(bytes: &[u8]) -> Map {
    let regular = JsonReader::new(bytes).and_then(|mut reader| reader.parsed_value());
    let Some(Value::Map(map)) = regular.or_else(|| read(bytes).ok()) else {
        unreachable!("the text was printed or checked as a JSON object")
    };
    map
}

fn parse_any(bytes: &[u8]) -> Result<Value, ParseError> {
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

pub(super) fn check_levels(bytes: &[u8], levels: usize) -> Result<(), ParseError> {
    // Each level takes an opening bracket. Counting those is many times as fast as following the strings.
    if bytes.len() <= levels || count_opening_brackets(bytes) <= levels {
        return Ok(());
    }

    let mut depth = 0usize;
    let mut in_string = false;
    let mut escaped = false;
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

/// Includes those in strings.
fn count_opening_brackets(bytes: &[u8]) -> usize {
    // Sums of single bytes without branches, so that the compiler uses vector instructions.
    let count =
        |chunk: &[u8]| chunk.iter().map(|byte| u8::from((*byte == b'{') | (*byte == b'['))).sum::<u8>();
    bytes.chunks(128).map(|chunk| usize::from(count(chunk))).sum()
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

/// U+FFFD in UTF-8.
const REPLACEMENT: &[u8] = "\u{fffd}".as_bytes();

/// Replaces invalid text as Go's encoding/json does: in strings, each byte that is not UTF-8 and each `\u` escape that
/// is half of a surrogate pair becomes U+FFFD. Returns `None` when there is nothing to replace.
///
/// JavaScript produces such escapes when it cuts a text inside an emoji.
pub fn replace_invalid_text(json: &[u8]) -> Option<Vec<u8>> {
    let mut repaired: Option<Vec<u8>> = None;
    let mut at = 0;
    let mut copied = 0;
    let mut in_string = false;

    while let Some(byte) = json.get(at) {
        let (length, is_valid) = match byte {
            b'"' => {
                in_string = !in_string;
                (1, true)
            }
            b'\\' if in_string => escape(&json[at..]),
            0x80.. if in_string => character(&json[at..]),
            _ => (1, true),
        };
        if !is_valid {
            let repaired = repaired.get_or_insert_with(|| Vec::with_capacity(json.len()));
            repaired.extend_from_slice(&json[copied..at]);
            repaired.extend_from_slice(REPLACEMENT);
            copied = at + length;
        }
        at += length;
    }

    let mut repaired = repaired?;
    repaired.extend_from_slice(&json[copied.min(json.len())..]);
    Some(repaired)
}

/// The length of the escape sequence at the start of `json`, and whether it is a valid character.
fn escape(json: &[u8]) -> (usize, bool) {
    match unit(json) {
        None => (2, true),
        Some(0xd800..=0xdbff) if matches!(unit(&json[6..]), Some(0xdc00..=0xdfff)) => (12, true),
        Some(0xd800..=0xdfff) => (6, false),
        Some(_) => (6, true),
    }
}

/// The UTF-16 code unit of a `\u` escape.
fn unit(json: &[u8]) -> Option<u32> {
    let digits = json.strip_prefix(br"\u")?.get(..4)?;
    digits.iter().try_fold(0, |unit, digit| Some(unit << 4 | char::from(*digit).to_digit(16)?))
}

/// The length of the character at the start of `json`. An invalid character has the length of one byte.
fn character(json: &[u8]) -> (usize, bool) {
    let first = json[..json.len().min(4)].utf8_chunks().next();
    match first.and_then(|chunk| chunk.valid().chars().next()) {
        Some(character) => (character.len_utf8(), true),
        None => (1, false),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::value::{parse, to_json};
    use pintle_testkit::random::Rng;

    /// Seeded variants of `json`, each with up to three pieces inserted or removed.
    fn variants(json: &str) -> impl Iterator<Item = Vec<u8>> {
        let pieces: Vec<&str> =
            r#"" \ \" \\ \n \u00e9 \ud83d é < , : { } {} [ ] 0 - . e 9 a b null "a":{}, "#.split(' ').collect();
        let mut rng = Rng::new(1);
        let mut below = move |limit: usize| rng.below(limit as u64) as usize;

        (0..20_000).map(move |_| {
            let mut bytes = json.as_bytes().to_vec();
            for _ in 0..below(4) {
                let start = below(bytes.len());
                let end = bytes.len().min(start + below(2));
                bytes.splice(start..end, pieces[below(pieces.len())].bytes());
            }
            bytes
        })
    }

    #[test]
    fn regular_documents_are_parsed_like_all_others() {
        let json = r#" {"a":[0,-1,123456789012345678,1.5e3, true,false,null],
            "b":{"a":"x\"y","ab":"long enough\tfor two words"},"fieldsV1":{"b":{},"a":{".":{}}}} "#;
        assert!(parse_regular(json.as_bytes()).is_some());
        assert!(parse_regular(br#"{"a":1,"a":2}"#).is_none());

        for bytes in variants(json) {
            let Some(regular) = parse_regular(&bytes) else { continue };
            let expected = parse_any(&bytes).unwrap();
            assert_eq!(to_json(&regular), to_json(&expected), "{}", bytes.escape_ascii());
            assert_eq!(format!("{regular:?}"), format!("{expected:?}"));
        }
    }

    #[test]
    fn key_trees_behave_like_parsed_maps() {
        fn is_sorted(map: &Map) -> bool {
            map.keys().is_sorted() && map.values().filter_map(Value::as_map).all(is_sorted)
        }
        let json = r#"{"a":{".":{},"k\"":{},"k0":{"a":{},"ab":{}}},"b":{}}"#;
        let original = Value::Map(Map::from_key_tree(json.as_bytes()).unwrap());

        for bytes in variants(json) {
            let Some(mut tree) = Map::from_key_tree(&bytes) else { continue };
            let parsed = parse_any(&bytes).unwrap();
            assert_eq!(to_json(&parsed), bytes);
            assert_eq!(tree.is_sorted_json(), is_sorted(parsed.as_map().unwrap()));
            assert!((0..6).all(|levels| tree.nests_within(levels) == parsed.nests_within(levels)));
            assert_eq!(Value::Map(tree.clone()) == original, parsed == original);

            tree.insert("new", 1);
            assert!(to_json(&Value::Map(tree)).ends_with(br#","new":1}"#));
        }

        assert_eq!(Map::from_key_tree(br#"{"a":{},"b":{}}"#), Map::from_key_tree(br#"{"b":{},"a":{}}"#));
        let large: Vec<String> = (0..100).map(|number| format!(r#""{number}":{{}}"#)).collect();
        assert!(
            Map::from_key_tree(format!("{{{}}}", large.join(",")).as_bytes()).is_none(),
            "it gets sorted"
        );
    }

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

    #[test]
    fn invalid_characters_become_the_replacement_character() {
        for (json, expected) in [
            (&br#""cut \ud83d""#[..], "cut \u{fffd}"),
            (br#""\ud83d\ud83d\ude00\udc00x""#, "\u{fffd}\u{1f600}\u{fffd}x"),
            (br#""\uD83D\n\\ud83d""#, "\u{fffd}\n\\ud83d"),
            (b"\"a\xffb\xe2\x82\"", "a\u{fffd}b\u{fffd}\u{fffd}"),
            (b"\"\xed\xa0\x80\xc3\xa9\xf0\x9f\x98\x80\"", "\u{fffd}\u{fffd}\u{fffd}\u{e9}\u{1f600}"),
        ] {
            assert_eq!(parse(json).unwrap().as_str(), Some(expected));
        }

        let object = parse(br#"{"\ud83d":["\ud83d"],"b":1}"#).unwrap();
        assert_eq!(to_json(&object), "{\"\u{fffd}\":[\"\u{fffd}\"],\"b\":1}".as_bytes());
    }

    #[test]
    fn valid_documents_are_not_changed() {
        for json in [
            &br#"{"a":"\ud83d\ude00\u00e9\\","b":[1]}"#[..],
            b"\"\xc3\xa9\"",
            b"\xff",
            br#""\u12"#,
            b"\"\\",
            b"",
        ] {
            assert_eq!(replace_invalid_text(json), None, "{}", json.escape_ascii());
        }
        assert!(parse(b"{\xff}").is_err() && parse(b"\"\xff").is_err() && parse(br#""\ud83"#).is_err());
    }
}
