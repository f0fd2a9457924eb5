//! Pull parser for JSON without surprises. Each method returns `None` for what it does not expect, after which the
//! reader is useless: the caller starts again with a parser that explains errors and repairs text.

use super::map::has_unique_keys;
use super::words::unescaped_len;
use super::{List, Map, Str, Value};
use std::borrow::Cow;

/// Levels of a document that [`JsonReader::new`] reads.
const LEVELS_MAX: usize = 100;

/// Digits of an integer that always fits in an i64.
const DIGITS_MAX: usize = 18;

/// Members and items for which a reader has room at first.
const PENDING_MIN: usize = 32;

/// Position in a JSON document.
#[derive(Debug)]
pub struct JsonReader<'a> {
    json: &'a str,
    position: usize,
    /// Containers that may still be opened.
    levels: usize,
    /// Whether `fieldsV1` is kept as text. It is not inside of one, where each level would be scanned again.
    keeps_key_trees: bool,
    /// Members and items of the containers that [`JsonReader::value`] has not finished.
    members: Vec<(Str, Value)>,
    items: Vec<Value>,
}

impl<'a> JsonReader<'a> {
    /// Reader of a document in UTF-8, down to a depth that real objects don't reach.
    pub fn new(json: &'a [u8]) -> Option<JsonReader<'a>> {
        JsonReader::with_levels(json, LEVELS_MAX)
    }

    /// Reader of a document in UTF-8 with at most `levels` nested containers.
    pub fn with_levels(json: &'a [u8], levels: usize) -> Option<JsonReader<'a>> {
        let json = std::str::from_utf8(json).ok()?;
        Some(JsonReader {
            json,
            position: 0,
            levels,
            keeps_key_trees: true,
            members: Vec::new(),
            items: Vec::new(),
        })
    }

    /// Checks that only white space is left.
    pub fn end(mut self) -> Option<()> {
        if self.peek().is_some() { None } else { Some(()) }
    }

    /// Skips white space, and returns the byte after it.
    #[inline]
    pub fn peek(&mut self) -> Option<u8> {
        loop {
            match *self.json.as_bytes().get(self.position)? {
                b' ' | b'\n' | b'\t' | b'\r' => self.position += 1,
                byte => return Some(byte),
            }
        }
    }

    /// Skips `token`, such as `null`, if it is next.
    #[inline]
    pub fn skip(&mut self, token: &str) -> bool {
        let is_next = self.peek().is_some() && self.rest().starts_with(token.as_bytes());
        if is_next {
            self.position += token.len();
        }
        is_next
    }

    /// Reads an object. `member` gets each key, and must read its value.
    #[inline]
    pub fn object(&mut self, mut member: impl FnMut(&mut Self, &str) -> Option<()>) -> Option<()> {
        self.container(b'{', b'}', |reader| {
            let key = reader.string()?;
            reader.expect(b':')?;
            member(reader, &key)
        })
    }

    /// Reads an array. `item` must read one value each time.
    #[inline]
    pub fn array(&mut self, item: impl FnMut(&mut Self) -> Option<()>) -> Option<()> {
        self.container(b'[', b']', item)
    }

    /// Reads a string. It is borrowed unless it has escapes.
    #[inline]
    pub fn string(&mut self) -> Option<Cow<'a, str>> {
        self.expect(b'"')?;
        let start = self.position;
        self.position += unescaped_len(self.rest());

        if self.rest().first() != Some(&b'"') {
            return self.string_with_escapes(start).map(Cow::Owned);
        }
        let text = self.json.get(start..self.position)?;
        self.position += 1;
        Some(Cow::Borrowed(text))
    }

    /// Reads any value without duplicate keys.
    pub fn value(&mut self) -> Option<Value> {
        match self.peek()? {
            b'"' => Some(Value::from(&*self.string()?)),
            b'{' => self.map().map(Value::Map),
            b'[' => self.list().map(Value::List),
            b'-' | b'0'..=b'9' => self.number(),
            _ if self.skip("true") => Some(Value::Bool(true)),
            _ if self.skip("false") => Some(Value::Bool(false)),
            _ if self.skip("null") => Some(Value::Null),
            _ => None,
        }
    }

    /// [`JsonReader::value`] that keeps the value as text if it can, like [`Map::from_key_tree`].
    pub fn key_tree(&mut self) -> Option<Value> {
        self.peek()?;
        let Some((map, length)) = Map::from_key_tree_at_start(self.rest()) else {
            return self.parsed_value();
        };

        self.position += length;
        Some(Value::Map(map))
    }

    /// [`JsonReader::value`] that keeps nothing as text.
    pub(super) fn parsed_value(&mut self) -> Option<Value> {
        let kept_key_trees = std::mem::replace(&mut self.keeps_key_trees, false);
        let value = self.value();
        self.keeps_key_trees = kept_key_trees;
        value
    }

    #[inline]
    fn rest(&self) -> &'a [u8] {
        &self.json.as_bytes()[self.position..]
    }

    #[inline]
    fn next_byte(&mut self) -> Option<u8> {
        let byte = self.peek()?;
        self.position += 1;
        Some(byte)
    }

    #[inline]
    fn expect(&mut self, byte: u8) -> Option<()> {
        if self.next_byte()? == byte { Some(()) } else { None }
    }

    #[inline]
    fn container(
        &mut self,
        open: u8,
        close: u8,
        mut each: impl FnMut(&mut Self) -> Option<()>,
    ) -> Option<()> {
        let levels_below = self.levels.checked_sub(1)?;
        self.expect(open)?;
        if self.peek()? == close {
            self.position += 1;
            return Some(());
        }

        self.levels = levels_below;
        loop {
            each(self)?;
            match self.next_byte()? {
                b',' => {}
                byte if byte == close => break,
                _ => return None,
            }
        }
        self.levels += 1;
        Some(())
    }

    fn map(&mut self) -> Option<Map> {
        let first = self.members.len();
        self.members.reserve(PENDING_MIN.saturating_sub(first));
        self.object(|reader, key| {
            let is_key_tree = reader.keeps_key_trees && key == "fieldsV1";
            let value = if is_key_tree { reader.key_tree()? } else { reader.value()? };
            reader.members.push((Str::from(key), value));
            Some(())
        })?;

        if !has_unique_keys(&self.members[first..]) {
            return None;
        }
        Some(Map::from_unique(self.members.drain(first..)))
    }

    fn list(&mut self) -> Option<List> {
        let first = self.items.len();
        self.items.reserve(PENDING_MIN.saturating_sub(first));
        self.array(|reader| {
            let item = reader.value()?;
            reader.items.push(item);
            Some(())
        })?;
        Some(self.items.drain(first..).collect())
    }

    fn number(&mut self) -> Option<Value> {
        let is_part = |byte: &&u8| matches!(byte, b'0'..=b'9' | b'-' | b'+' | b'.' | b'e' | b'E');
        let length = self.rest().iter().take_while(is_part).count();
        let number = &self.rest()[..length];
        self.position += length;

        let has_leading_zero = number.len() > 1 && number[0] == b'0';
        if has_leading_zero || length > DIGITS_MAX || !number.iter().all(u8::is_ascii_digit) {
            return serde_json::from_slice(number).ok();
        }
        Some(Value::Int(number.iter().fold(0, |sum, digit| sum * 10 + i64::from(digit - b'0'))))
    }

    /// Reads the rest of the string whose text begins at `start`.
    fn string_with_escapes(&mut self, start: usize) -> Option<String> {
        let mut has_only_quotes = true;
        while let [b'\\', escaped, rest @ ..] = self.rest() {
            has_only_quotes &= *escaped == b'"';
            self.position += 2 + unescaped_len(rest);
        }
        if self.rest().first() != Some(&b'"') {
            return None;
        }
        self.position += 1;

        let quoted = &self.json.as_bytes()[start - 1..self.position];
        if !has_only_quotes {
            return serde_json::from_slice(quoted).ok();
        }

        // JSON in a string, as in the keys of managed fields.
        let mut text = quoted[1..quoted.len() - 1].to_vec();
        text.retain(|byte| *byte != b'\\');
        String::from_utf8(text).ok()
    }
}
