//! Lookups in stored JSON without decoding it. The scanner follows a path of members and skips everything else. It does
//! not validate, so it can be trusted only with a [valid object](is_valid_object).
//!
//! A decoder merges or replaces members that have one name, depending on the kind. No API server writes a member twice,
//! so the scanner does not imitate that: such an object is [`Unreadable`], like an invalid one.

use super::Unreadable;
use pintle_meta::Value;
use pintle_meta::value::parse;
use serde::Deserialize;
use serde::de::{DeserializeOwned, IgnoredAny};
use std::borrow::Cow;

/// Position in a JSON text.
pub(super) struct Scanner<'a> {
    bytes: &'a [u8],
    position: usize,
}

/// Raw value of the member at `path`, for members that are known to occur only once. The rest of the object is not read.
pub(super) fn find<'a>(bytes: &'a [u8], path: &[&str]) -> Option<&'a [u8]> {
    path.iter().try_fold(bytes, |object, name| Some(members_of(object).find(|(key, _)| key_is(key, name))?.1))
}

/// Finds several values in one text. Each object on their paths is scanned once.
#[derive(Default)]
pub(super) struct Lookups<'a> {
    scanned: Vec<ScannedObject<'a>>,
}

struct ScannedObject<'a> {
    text: &'a [u8],
    /// Keys and raw values.
    members: Vec<(&'a [u8], &'a [u8])>,
}

impl<'a> Lookups<'a> {
    /// Value of the member at `path`. It is null if the member is missing.
    pub(super) fn value_at(
        &mut self,
        bytes: &'a [u8],
        path: &[impl AsRef<str>],
    ) -> Result<Value, Unreadable> {
        let mut raw = bytes;
        for name in path {
            let mut named = self.scan(raw).members.iter().filter(|(key, _)| key_is(key, name.as_ref()));
            let Some((_, first)) = named.next() else { return Ok(Value::Null) };
            if named.next().is_some() {
                return Err(Unreadable);
            }
            raw = first;
        }
        parse(raw).map_err(|_| Unreadable)
    }

    fn scan(&mut self, text: &'a [u8]) -> &ScannedObject<'a> {
        if let Some(index) = self.scanned.iter().position(|object| std::ptr::eq(object.text, text)) {
            return &self.scanned[index];
        }

        self.scanned.push(ScannedObject { text, members: members_of(text).collect() });
        &self.scanned[self.scanned.len() - 1]
    }
}

/// Keys and raw values of the members. There are none if `object` is not an object.
fn members_of(object: &[u8]) -> impl Iterator<Item = (&[u8], &[u8])> {
    let mut scanner = Scanner::members(object);
    std::iter::from_fn(move || scanner.as_mut()?.next_member())
}

/// Other writers to storage may escape any character of a key.
fn key_is(raw: &[u8], name: &str) -> bool {
    if raw.contains(&b'\\') { text(raw).as_deref() == Some(name) } else { raw == name.as_bytes() }
}

/// Whether the text is a valid object, in which the metadata, its labels and its UID occur at most once.
pub(super) fn has_readable_metadata(bytes: &[u8]) -> bool {
    // A derived `Deserialize` rejects a second member with the name of a field.
    #[derive(Deserialize)]
    struct Object {
        #[serde(rename = "metadata")]
        _metadata: Option<Metadata>,
    }
    #[derive(Deserialize)]
    struct Metadata {
        #[serde(rename = "labels")]
        _labels: Option<IgnoredAny>,
        #[serde(rename = "uid")]
        _uid: Option<IgnoredAny>,
    }

    is_object_of::<Object>(bytes)
}

pub(super) fn is_valid_object(bytes: &[u8]) -> bool {
    is_object_of::<IgnoredAny>(bytes)
}

fn is_object_of<T: DeserializeOwned>(bytes: &[u8]) -> bool {
    bytes.trim_ascii_start().starts_with(b"{") && serde_json::from_slice::<T>(bytes).is_ok()
}

/// Content of a string, given without its quotes, as the decoder reads it.
pub(super) fn text(raw: &[u8]) -> Option<Cow<'_, str>> {
    if !raw.contains(&b'\\')
        && let Ok(text) = std::str::from_utf8(raw)
    {
        return Some(text.into());
    }

    let quoted = [b"\"", raw, b"\""].concat();
    Some(parse(&quoted).ok()?.as_str()?.to_owned().into())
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
    fn value_is_decoded_unless_its_member_is_repeated() {
        let mut lookups = Lookups::default();
        assert_eq!(lookups.value_at(OBJECT, &["a", "c"]), Ok(Value::from("de")));
        assert_eq!(lookups.value_at(OBJECT, &["t"]), Ok(Value::Bool(true)));
        assert_eq!(lookups.value_at(OBJECT, &["z", "x"]), Ok(Value::Null));
        assert_eq!(lookups.value_at(br#"{"a":{"b":1},"a":{}}"#, &["a", "b"]), Err(Unreadable));
    }

    #[test]
    fn truncated_json_is_not_found() {
        for end in 0..OBJECT.len() - 1 {
            let _ = find(&OBJECT[..end], &["z"]);
            assert_eq!(find(&OBJECT[..end], &["missing"]), None);
        }
    }
}
