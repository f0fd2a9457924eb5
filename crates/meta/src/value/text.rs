//! Invalid text in JSON, which Go's decoder replaces and our parser rejects.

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
