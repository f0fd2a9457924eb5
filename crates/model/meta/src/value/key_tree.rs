//! JSON of objects that only contain objects, such as `fieldsV1`, kept as text. It is often the largest part of an
//! object, and most requests only copy it.

use super::Map;
use super::json::read_object;
use super::map::ORDERED_MAX;
use super::words::plain_len;
use std::sync::OnceLock;

/// Levels of a tree that is kept as text.
const LEVELS_MAX: usize = 64;

/// A tree with at least one key. Printing its parsed form gives the same text.
#[derive(Debug)]
pub(super) struct KeyTree {
    json: Box<[u8]>,
    levels: usize,
    /// Whether the keys of each object are in ascending order.
    is_sorted: bool,
    parsed: OnceLock<Map>,
}

impl KeyTree {
    /// The tree at the start of `json`. `None` if it is empty, or if printing might change its text.
    pub(super) fn read(json: &[u8]) -> Option<KeyTree> {
        let mut scanner = Scanner { rest: json, keys: Vec::with_capacity(32), levels: 0, is_sorted: true };
        scanner.object(1)?;

        Some(KeyTree {
            json: json[..json.len() - scanner.rest.len()].into(),
            // The innermost objects are empty.
            levels: scanner.levels + 1,
            is_sorted: scanner.is_sorted,
            parsed: OnceLock::new(),
        })
    }

    pub(super) fn json(&self) -> &[u8] {
        &self.json
    }

    pub(super) fn levels(&self) -> usize {
        self.levels
    }

    pub(super) fn is_sorted(&self) -> bool {
        self.is_sorted
    }

    #[cold]
    pub(super) fn parsed(&self) -> &Map {
        self.parsed.get_or_init(|| read_object(&self.json))
    }

    /// Whether the trees are equal, if their texts tell that. Another order of keys keeps the length.
    pub(super) fn equals(&self, other: &KeyTree) -> Option<bool> {
        if self.json == other.json {
            return Some(true);
        }

        let may_be_reordered = self.json.len() == other.json.len() && !(self.is_sorted && other.is_sorted);
        if may_be_reordered { None } else { Some(false) }
    }
}

struct Scanner<'a> {
    rest: &'a [u8],
    /// Keys of the objects that have not ended, with their escapes.
    keys: Vec<&'a [u8]>,
    /// Deepest level of an object with keys.
    levels: usize,
    is_sorted: bool,
}

impl<'a> Scanner<'a> {
    /// Skips an object with at least one key.
    fn object(&mut self, level: usize) -> Option<()> {
        if level > LEVELS_MAX {
            return None;
        }
        self.levels = self.levels.max(level);

        let first = self.keys.len();
        let mut is_ascending = true;
        self.rest = self.rest.strip_prefix(b"{")?;
        loop {
            let key = self.key()?;
            if let Some(previous) = self.keys[first..].last() {
                is_ascending &= is_before(previous, key);
            }
            self.keys.push(key);

            match self.rest.strip_prefix(b"{}") {
                Some(rest) => self.rest = rest,
                None => self.object(level + 1)?,
            }
            match self.rest.split_off_first()? {
                b',' => {}
                b'}' => break,
                _ => return None,
            }
        }

        if !is_ascending && !keeps_order(&self.keys[first..]) {
            return None;
        }
        self.is_sorted &= is_ascending;
        self.keys.truncate(first);
        Some(())
    }

    /// Reads a key and its colon. Its only escape may be `\"`.
    fn key(&mut self) -> Option<&'a [u8]> {
        let text = self.rest.strip_prefix(b"\"")?;
        let mut length = 0;
        loop {
            length += plain_len(&text[length..]);
            match &text[length..] {
                [b'\\', b'"', ..] => length += 2,
                [b'"', b':', rest @ ..] => {
                    self.rest = rest;
                    return Some(&text[..length]);
                }
                _ => return None,
            }
        }
    }
}

/// Whether the text of `first` sorts before that of `second`.
fn is_before(first: &[u8], second: &[u8]) -> bool {
    let unescaped = |byte: u8| if byte == b'\\' { b'"' } else { byte };
    match first.iter().zip(second).find(|(a, b)| a != b) {
        Some((a, b)) => unescaped(*a) < unescaped(*b),
        None => first.len() < second.len(),
    }
}

/// Whether a [`Map`] has all of these unsorted keys, in this order.
fn keeps_order(keys: &[&[u8]]) -> bool {
    keys.len() <= ORDERED_MAX && (1..keys.len()).all(|index| !keys[..index].contains(&keys[index]))
}
