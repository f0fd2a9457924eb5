//! Strict errors of a patch before it is applied: duplicate fields, and unknown members of JSON patch operations. Reads
//! bytes that are valid JSON.

use crate::structural::push_member;
use memchr::memchr2;
use pintle_meta::field::go_quote;
use pintle_meta::value::parse;
use std::borrow::Cow;
use std::collections::HashSet;
use std::fmt::Write;
use std::hash::{BuildHasher, RandomState};

/// Errors that are reported for a patch, as in kube-apiserver.
const FINDINGS_MAX: usize = 100;
/// Members of an operation.
const OPERATION_FIELDS: [&[u8]; 4] = [b"op", b"path", b"from", b"value"];
/// Keys of a map that are compared one by one; more are hashed.
const FEW_KEYS: usize = 24;
/// Open containers for which a scan has room at its start.
const USUAL_DEPTH: usize = 12;

/// Structure of a patch.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Shape {
    /// Members of the document: merge patches.
    #[default]
    Members,
    /// A list of operations: JSON patches.
    Operations,
}

/// `duplicate field "data.k"` and others: unique, in the order of the patch, at most 100. `bytes` are JSON.
pub fn strict_errors(bytes: &[u8], shape: Shape) -> Vec<String> {
    let mut scan = Scan {
        shape,
        open: Vec::with_capacity(USUAL_DEPTH),
        keys: Vec::with_capacity(FEW_KEYS),
        ..Scan::default()
    };

    let mut offset = 0;
    while let Some(byte) = bytes.get(offset) {
        if *byte == b'"' {
            let string = Quoted::at_start(&bytes[offset..]);
            offset += string.bytes.len();
            scan.string(string);
        } else {
            offset += 1;
            scan.punctuation(*byte);
        }
    }
    scan.errors
}

/// Decoded key, in UTF-8.
type Key<'a> = Cow<'a, [u8]>;

/// String as it is written, with its quotes.
#[derive(Clone, Copy)]
struct Quoted<'a> {
    bytes: &'a [u8],
    has_escapes: bool,
}

impl<'a> Quoted<'a> {
    /// The string with which `bytes` start.
    fn at_start(bytes: &'a [u8]) -> Quoted<'a> {
        let mut has_escapes = false;
        let mut offset = 1;
        while let Some(distance) = bytes.get(offset..).and_then(|rest| memchr2(b'"', b'\\', rest)) {
            offset += distance;
            if bytes[offset] == b'"' {
                return Quoted { bytes: &bytes[..=offset], has_escapes };
            }
            has_escapes = true;
            offset += 2;
        }
        Quoted { bytes, has_escapes }
    }

    fn decode(self) -> Key<'a> {
        if let [b'"', text @ .., b'"'] = self.bytes
            && !self.has_escapes
            && text.is_ascii()
        {
            return Cow::Borrowed(text);
        }

        let parsed = parse(self.bytes).unwrap_or_default();
        Cow::Owned(parsed.as_str().unwrap_or_default().as_bytes().to_vec())
    }
}

/// A container that is open, and where in it the scan is.
struct Frame<'a> {
    /// Hash of the path of the container, once an error in it has needed that.
    path_hash: Option<u64>,
    position: Position<'a>,
}

enum Position<'a> {
    Map {
        key: Option<Key<'a>>,
        /// Index of its first key in [`Scan::keys`].
        start: usize,
        /// Its keys after the first [`FEW_KEYS`].
        more: Option<HashSet<Key<'a>>>,
    },
    List {
        index: usize,
    },
}

#[derive(Default)]
struct Scan<'a> {
    shape: Shape,
    open: Vec<Frame<'a>>,
    /// The first [`FEW_KEYS`] keys of each open map.
    keys: Vec<Key<'a>>,
    /// Depth of the unknown field that contains the current position; nothing in it is reported.
    unknown_depth: Option<usize>,
    errors: Vec<String>,
    /// Hashes of reported errors with their paths.
    reported: HashSet<u64>,
    hashes: RandomState,
}

impl<'a> Scan<'a> {
    fn punctuation(&mut self, byte: u8) {
        match byte {
            b'{' => self.enter(Position::Map { key: None, start: self.keys.len(), more: None }),
            b'[' => self.enter(Position::List { index: 0 }),
            b'}' | b']' => {
                if let Some(Frame { position: Position::Map { start, .. }, .. }) = self.open.pop() {
                    self.keys.truncate(start);
                }
                self.leave_unknown_field();
            }
            b',' => {
                match self.open.last_mut().map(|frame| &mut frame.position) {
                    Some(Position::Map { key, .. }) => *key = None,
                    Some(Position::List { index }) => *index += 1,
                    None => {}
                }
                self.leave_unknown_field();
            }
            _ => {}
        }
    }

    fn enter(&mut self, position: Position<'a>) {
        self.open.push(Frame { path_hash: None, position });
    }

    /// Resumes the reports once the scan is past the value of an unknown field.
    fn leave_unknown_field(&mut self) {
        if self.unknown_depth.is_some_and(|depth| self.open.len() <= depth) {
            self.unknown_depth = None;
        }
    }

    /// Handles a string, which can be a key.
    fn string(&mut self, string: Quoted<'a>) {
        let depth = self.open.len();
        let Some(Frame { position: Position::Map { key: key @ None, start, more }, .. }) =
            self.open.last_mut()
        else {
            return;
        };

        let name = string.decode();
        let is_operation = self.shape == Shape::Operations && depth == 2;
        let is_unknown = is_operation && !OPERATION_FIELDS.contains(&&*name);

        let first_keys = &self.keys[*start..];
        let is_duplicate = if first_keys.contains(&name) {
            true
        } else if first_keys.len() < FEW_KEYS {
            self.keys.push(name.clone());
            false
        } else {
            !more.get_or_insert_default().insert(name.clone())
        };
        *key = Some(name);

        if self.unknown_depth.is_some() {
            return;
        }
        if is_unknown {
            self.report("unknown");
            self.unknown_depth = Some(depth);
        } else if is_duplicate {
            self.report("duplicate");
        }
    }

    fn report(&mut self, error_type: &str) {
        if self.errors.len() >= FINDINGS_MAX {
            return;
        }

        let path_hash = self.path_hash();
        let is_new = self.reported.insert(self.hashes.hash_one((error_type, path_hash)));
        if is_new {
            let prefix = if self.shape == Shape::Operations { "json patch " } else { "" };
            self.errors.push(format!("{prefix}{error_type} field {}", go_quote(&self.path())));
        }
    }

    /// Hash of the current path. An error may repeat very often at a long path, so each container keeps its own.
    fn path_hash(&mut self) -> u64 {
        let deepest_known = self.open.iter().rposition(|frame| frame.path_hash.is_some()).unwrap_or(0);
        let mut hash = 0;
        for frame in &mut self.open[deepest_known..] {
            let container = *frame.path_hash.get_or_insert(hash);
            hash = match &frame.position {
                Position::Map { key, .. } => self.hashes.hash_one((container, key)),
                Position::List { index } => self.hashes.hash_one((container, index)),
            };
        }
        hash
    }

    fn path(&self) -> String {
        let mut path = String::new();
        for frame in &self.open {
            match &frame.position {
                Position::List { index } => {
                    // Writing to a String cannot fail.
                    let _ = write!(path, "[{index}]");
                }
                Position::Map { key, .. } => {
                    push_member(&mut path, &String::from_utf8_lossy(key.as_deref().unwrap_or_default()));
                }
            }
        }
        path
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reports_paths_of_duplicate_fields() {
        for (patch, want) in [
            (r#"{"a":{"b":"a","b":{"c":1,"c":2}},"a":null}"#, &["a.b", "a.b.c", "a"][..]),
            (r#"{"l":[{"x":1},{"x":1,"x":[],"x":2}],"\u006c":1}"#, &["l[1].x", "l"]),
            (r#"{"a":"{\"b\":1,\"b\":2}","b":"a\\"}"#, &[]),
            (r#"[{"x":1,"x":2}]"#, &["[0].x"]),
        ] {
            let want: Vec<String> = want.iter().map(|path| format!("duplicate field \"{path}\"")).collect();
            assert_eq!(strict_errors(patch.as_bytes(), Shape::Members), want, "{patch}");
        }
    }

    #[test]
    fn finds_duplicates_among_first_and_later_keys() {
        let members: Vec<String> =
            (0..2 * FEW_KEYS).map(|n| format!("\"k{n}\":{{\"k0\":0,\"k{}\":0}}", n + 1)).collect();
        let members = members.join(",");
        assert!(strict_errors(format!("{{{members}}}").as_bytes(), Shape::Members).is_empty());

        for n in 0..2 * FEW_KEYS {
            let patch = format!("{{{members},\"\\u006b{n}\":0,\"k{n}\":0}}");
            assert_eq!(
                strict_errors(patch.as_bytes(), Shape::Members),
                [format!("duplicate field \"k{n}\"")]
            );
        }
    }

    #[test]
    fn reports_unknown_members_of_operations() {
        let patch = br#"[{"op":"add","Path":"/a","path":"/a","extra":{"x":1,"x":2},"value":{"y":1,"y":2},"op":"add"}]"#;
        let want = [
            "json patch unknown field \"[0].Path\"",
            "json patch unknown field \"[0].extra\"",
            "json patch duplicate field \"[0].value.y\"",
            "json patch duplicate field \"[0].op\"",
        ];
        assert_eq!(strict_errors(patch, Shape::Operations), want);
    }

    #[test]
    fn handles_any_bytes() {
        for bytes in [&b"\"ab"[..], b"}]", b"{\"a", b"[[[{", b"\"\\", b""] {
            assert!(strict_errors(bytes, Shape::Members).is_empty());
        }

        let many: Vec<String> = (0..500).map(|n| format!("\"{n}\":1,\"{n}\":2")).collect();
        assert_eq!(
            strict_errors(format!("{{{}}}", many.join(",")).as_bytes(), Shape::Members).len(),
            FINDINGS_MAX
        );

        let deep = "[".repeat(9_000) + &"]".repeat(9_000);
        assert!(strict_errors(deep.as_bytes(), Shape::Members).is_empty());
    }
}
