//! Recognizes field sets (`fieldsV1`) whose stored JSON is what decoding and printing would make of it.

/// Whether this is the canonical JSON of a field set: objects without white space, and names that escape only quotes
/// and backslashes.
pub(super) fn is_compact_set(json: &[u8]) -> bool {
    let mut rest = json;
    let mut depth = 0;
    loop {
        let Some(members) = rest.strip_prefix(b"{") else { return false };
        rest = members;
        depth += 1;

        // An empty object ends at once, and objects around it may end with it.
        let ended = rest.iter().take_while(|byte| **byte == b'}').count();
        rest = &rest[ended..];
        if ended >= depth {
            return ended == depth && rest.is_empty();
        }
        if ended > 0 {
            let Some(next_member) = rest.strip_prefix(b",") else { return false };
            rest = next_member;
            depth -= ended;
        }

        let Some(value) = skip_name(rest) else { return false };
        rest = value;
    }
}

/// Rest of a member after its quoted name and the colon.
fn skip_name(member: &[u8]) -> Option<&[u8]> {
    let mut rest = member.strip_prefix(b"\"")?;
    loop {
        let special = rest.iter().position(|byte| !PLAIN[usize::from(*byte)])?;
        rest = match &rest[special..] {
            [b'"', b':', value @ ..] => return Some(value),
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
