//! Recognizes field sets (`fieldsV1`) whose stored JSON is what decoding and printing would make of it.

/// Whether this is the canonical JSON of a field set: objects without white space, and names that escape only quotes
/// and backslashes.
pub(super) fn is_compact_set(json: &[u8]) -> bool {
    let (mut rest, mut open) = (json, 0usize);
    loop {
        // A value: an object begins.
        let Some(inner) = rest.strip_prefix(b"{") else { return false };
        (rest, open) = (inner, open + 1);
        let mut is_first = true;
        // Closes objects until the next name.
        let names = loop {
            match (rest, is_first) {
                ([b'"', name @ ..], true) | ([b',', b'"', name @ ..], false) => break name,
                ([b'}', after @ ..], _) => (rest, open, is_first) = (after, open - 1, false),
                _ => return false,
            }
            if open == 0 {
                return rest.is_empty();
            }
        };
        match behind_name(names) {
            Some([b':', value @ ..]) => rest = value,
            _ => return false,
        }
    }
}

/// Rest after the quote that ends a name.
fn behind_name(name: &[u8]) -> Option<&[u8]> {
    let mut rest = name;
    loop {
        let special = rest.iter().position(|byte| !PLAIN[usize::from(*byte)])?;
        rest = match &rest[special..] {
            [b'"', after @ ..] => return Some(after),
            [b'\\', b'"' | b'\\', after @ ..] => after,
            _ => return None,
        };
    }
}

/// Characters that names contain without an escape.
const PLAIN: [bool; 256] = {
    let mut table = [false; 256];
    let mut byte = 0x20;
    while byte < 0x80 {
        table[byte] = !matches!(byte as u8, b'"' | b'\\' | b'<' | b'>' | b'&');
        byte += 1;
    }
    table
};

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn copies_canonical_field_sets() {
        for set in [r#"{}"#, r#"{"f:a":{}}"#, r#"{"f:a":{".":{},"k:{\"a\\b\":1}":{}},"f:b":{}}"#] {
            assert!(is_compact_set(set.as_bytes()), "{set}");
        }
        for other in [
            "",
            "{",
            "}",
            "{}}",
            "{} ",
            "{ }",
            "[]",
            "1",
            r#"{"a"}"#,
            r#"{"a":1}"#,
            r#"{"a":{},}"#,
            r#"{,"a":{}}"#,
            r#"{"a":{}"b":{}}"#,
            r#"{"a":{}"#,
            r#"{"a<":{}}"#,
            r#"{"\u0061":{}}"#,
            "{\"\u{e9}\":{}}",
            r#"{"a":{}}{}"#,
        ] {
            assert!(!is_compact_set(other.as_bytes()), "{other}");
        }
    }
}
