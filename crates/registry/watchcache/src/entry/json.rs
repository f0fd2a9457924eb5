//! Lookups in stored JSON without decoding it. The scanner follows a path of members and skips everything else. It is
//! lenient, because an API server wrote the bytes: it reads valid JSON, and stops at truncated text, but does not
//! validate.

use serde::de::IgnoredAny;

/// Position in a JSON text.
pub(super) struct Scanner<'a> {
    bytes: &'a [u8],
    position: usize,
}

/// Raw value of the member at `path`, starting at the root.
pub(super) fn find<'a>(bytes: &'a [u8], path: &[impl AsRef<str>]) -> Option<&'a [u8]> {
    let mut value = bytes;
    for name in path {
        let mut members = Scanner::members(value)?;
        value = loop {
            let (key, found) = members.next_member()?;
            if key_is(key, name.as_ref()) {
                break found;
            }
        };
    }
    Some(value)
}

/// Other writers to storage may escape any character of a key.
fn key_is(raw: &[u8], name: &str) -> bool {
    if raw.contains(&b'\\') { text(raw).as_deref() == Some(name) } else { raw == name.as_bytes() }
}

/// Whether the text is a valid object. The scanner can be trusted only then.
pub(super) fn is_valid_object(bytes: &[u8]) -> bool {
    bytes.trim_ascii_start().starts_with(b"{") && serde_json::from_slice::<IgnoredAny>(bytes).is_ok()
}

/// Text of a scalar: an unescaped string, or the raw number or boolean. `None` for null, objects and arrays.
pub(super) fn scalar(raw: &[u8]) -> Option<std::borrow::Cow<'_, str>> {
    match raw.first()? {
        b'"' => text(raw.get(1..raw.len().checked_sub(1)?)?),
        b'{' | b'[' | b'n' => None,
        _ => std::str::from_utf8(raw).ok().map(Into::into),
    }
}

/// Unescaped content of a string, given without its quotes.
pub(super) fn text(raw: &[u8]) -> Option<std::borrow::Cow<'_, str>> {
    if !raw.contains(&b'\\') {
        return std::str::from_utf8(raw).ok().map(Into::into);
    }

    let quoted = [b"\"", raw, b"\""].concat();
    match pintle_meta::value::parse(&quoted) {
        Ok(pintle_meta::Value::String(text)) => Some(text.as_str().to_owned().into()),
        _ => None,
    }
}

impl<'a> Scanner<'a> {
    /// Scans the members of an object.
    pub(super) fn members(object: &'a [u8]) -> Option<Scanner<'a>> {
        let mut scanner = Scanner { bytes: object, position: 0 };
        if scanner.after_space()? != b'{' {
            return None;
        }

        scanner.position += 1;
        Some(scanner)
    }

    /// The next member: its key without quotes, and its raw value. `None` at the end.
    pub(super) fn next_member(&mut self) -> Option<(&'a [u8], &'a [u8])> {
        if self.after_space()? == b',' {
            self.position += 1;
        }

        if self.after_space()? != b'"' {
            return None;
        }
        let start = self.position;
        self.skip_string()?;
        let key = &self.bytes[start + 1..self.position - 1];

        if self.after_space()? != b':' {
            return None;
        }
        self.position += 1;
        self.after_space()?;

        let start = self.position;
        self.skip_value()?;
        Some((key, &self.bytes[start..self.position]))
    }

    /// Skips white space and returns the next byte.
    fn after_space(&mut self) -> Option<u8> {
        while let b' ' | b'\n' | b'\r' | b'\t' = self.bytes.get(self.position)? {
            self.position += 1;
        }
        Some(self.bytes[self.position])
    }

    fn skip_value(&mut self) -> Option<()> {
        match self.bytes.get(self.position)? {
            b'"' => self.skip_string(),
            b'{' | b'[' => self.skip_container(),
            _ => {
                let is_delimiter =
                    |byte: &u8| matches!(byte, b',' | b'}' | b']' | b' ' | b'\n' | b'\r' | b'\t');
                self.position +=
                    self.bytes[self.position..].iter().take_while(|byte| !is_delimiter(byte)).count();
                Some(())
            }
        }
    }

    /// Counts depth instead of recursing, as objects may nest as deeply as the API allows.
    fn skip_container(&mut self) -> Option<()> {
        let mut depth = 0usize;
        loop {
            match self.bytes.get(self.position)? {
                b'"' => {
                    self.skip_string()?;
                    continue;
                }
                b'{' | b'[' => depth += 1,
                b'}' | b']' => depth -= 1,
                _ => {}
            }
            self.position += 1;
            if depth == 0 {
                return Some(());
            }
        }
    }

    fn skip_string(&mut self) -> Option<()> {
        self.position += 1;
        loop {
            match self.bytes.get(self.position)? {
                b'"' => break,
                b'\\' => self.position += 2,
                _ => self.position += 1,
            }
        }
        self.position += 1;
        Some(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const OBJECT: &[u8] =
        br#" {"a": {"b\"}": [1, {"x": "]"}], "c" : "d\u0065"}, "n": -1.5e3 , "t":true,"z":null}"#;

    #[test]
    fn find_returns_raw_value_at_path() {
        assert_eq!(find(OBJECT, &["a", "c"]), Some(&br#""d\u0065""#[..]));
        assert_eq!(find(OBJECT, &["n"]), Some(&b"-1.5e3"[..]));
        assert_eq!(find(OBJECT, &["a", "x"]), None);
        assert_eq!(find(OBJECT, &["n", "x"]), None);
    }

    #[test]
    fn scalar_returns_text() {
        assert_eq!(scalar(br#""d\u0065""#).as_deref(), Some("de"));
        assert_eq!(scalar(b"true").as_deref(), Some("true"));
        assert_eq!(scalar(b"null"), None);
        assert_eq!(scalar(b"{}"), None);
    }

    #[test]
    fn truncated_json_is_not_found() {
        for end in 0..OBJECT.len() - 1 {
            let _ = find(&OBJECT[..end], &["z"]);
            assert_eq!(find(&OBJECT[..end], &["missing"]), None);
        }
    }
}
