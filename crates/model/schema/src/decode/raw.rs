//! Raw JSON as in runtime.RawExtension: an object keeps its text, and numbers keep their spelling.

use crate::patch::strict::{Shape, strict_errors};
use pintle_meta::value::{Original, ParseError, check_depth, float_text, replace_invalid_text, to_json};
use pintle_meta::{List, Map, Str, Value};
use serde_json::value::RawValue;
use std::borrow::Cow;

/// Parses a JSON document.
///
/// # Errors
/// [`ParseError`] if this is not exactly one JSON document, or it is nested too deeply.
pub(crate) fn parse(bytes: &[u8]) -> Result<Value, ParseError> {
    let (value, _) = read(bytes)?;
    Ok(with_text(value, bytes))
}

/// `value`, which was parsed from `json`, with that text. Validation only accepts objects, so others don't keep it.
pub(crate) fn with_text(value: Value, json: &[u8]) -> Value {
    match value {
        // Most texts come from Go's encoder, and need no second copy.
        Value::Map(_) if to_json(&value) == json => value,
        // kube-apiserver fails to write an object whose raw JSON begins with white space.
        Value::Map(map) => Value::Map(map.with_raw_json(json.trim_ascii_start())),
        other => other,
    }
}

/// The bytes that Go has for a field with raw JSON.
pub fn bytes(value: &Value) -> Cow<'_, [u8]> {
    match value {
        Value::Map(map) if let Some(json) = map.as_json().or(map.raw_json()) => Cow::Borrowed(json),
        _ if let Some(Original::Raw(bytes)) = value.original() => Cow::Borrowed(bytes),
        _ => Cow::Owned(to_json(value)),
    }
}

/// Go's error for the first number in `json` that no float can hold. A client without types can't decode a list
/// with such a number.
pub fn overflow_error(json: &[u8]) -> Option<String> {
    let (_, overflow) = read(json).ok()?;
    Some(format!("json: cannot unmarshal number {} into Go value of type float64", overflow?))
}

/// Error for the first time or number in `value` that would be lost if it were stored as JSON.
pub fn unstorable_error(value: &Value) -> Option<String> {
    match value {
        Value::List(items) => items.iter().find_map(unstorable_error),
        Value::Map(members) if members.as_json().is_none() => members.values().find_map(unstorable_error),
        Value::Float(number) if !number.is_finite() => {
            Some(format!("the number {number} can't be stored as JSON: use a finite one"))
        }
        Value::Lossy(time) if matches!(value.original(), Some(Original::Time { .. })) => {
            Some(format!("the time {} can't be stored as JSON: use a year from 0 to 9999", time.text()))
        }
        _ => None,
    }
}

/// Whether raw JSON in `value` has duplicate keys, and is not that of `old`. Comparisons see only the last value of a
/// key, but Go decodes each.
pub fn hides_change(value: &Value, old: &Value) -> bool {
    match (value, old) {
        (Value::Map(map), Value::Map(old_map)) if map.shares(old_map) => false,
        (Value::Map(map), _) if map.raw_json().is_some() => {
            let json = to_json(value);
            let readable = replace_invalid_text(&json);
            json != to_json(old)
                && !strict_errors(readable.as_deref().unwrap_or(&json[..]), Shape::Members).is_empty()
        }
        (Value::Map(map), Value::Map(old_map)) => {
            map.iter().any(|(key, member)| old_map.get(key).is_some_and(|old| hides_change(member, old)))
        }
        (Value::List(items), Value::List(old_items)) => {
            items.iter().zip(old_items.iter()).any(|(item, old)| hides_change(item, old))
        }
        _ => false,
    }
}

/// The value of a document, and [`Reader::overflow`].
fn read(bytes: &[u8]) -> Result<(Value, Option<Str>), ParseError> {
    check_depth(bytes)?;
    let readable = replace_invalid_text(bytes);

    let mut deserializer = serde_json::Deserializer::from_slice(readable.as_deref().unwrap_or(bytes));
    deserializer.disable_recursion_limit();
    let json: &RawValue = serde::Deserialize::deserialize(&mut deserializer)?;
    deserializer.end()?;

    let mut reader = Reader { rest: json.get(), overflow: None };
    let value = reader.value()?;
    Ok((value, reader.overflow))
}

/// Reader of JSON whose syntax is valid.
struct Reader<'t> {
    rest: &'t str,
    /// First number that no float can hold, even if a duplicate key replaces it.
    overflow: Option<Str>,
}

impl<'t> Reader<'t> {
    fn value(&mut self) -> serde_json::Result<Value> {
        match self.peek() {
            Some(b'{') => {
                let mut members: Vec<(Str, Value)> = Vec::new();
                while self.has_item(b'}') {
                    let key = self.text()?;
                    self.skip(b':');
                    members.push((key, self.value()?));
                }
                Ok(Value::Map(Map::from_entries(members, |_| {})))
            }
            Some(b'[') => {
                let mut items = List::new();
                while self.has_item(b']') {
                    items.push(self.value()?);
                }
                Ok(Value::List(items))
            }
            Some(b'"') => self.text().map(Value::String),
            _ => {
                let text = self.take(self.rest.find(|character| " \t\r\n,:]}".contains(character)));
                if self.overflow.is_none() && text.parse().is_ok_and(f64::is_infinite) {
                    self.overflow = Some(text.into());
                }
                Ok(parse_literal(text))
            }
        }
    }

    /// Skips white space, and returns the next byte.
    fn peek(&mut self) -> Option<u8> {
        self.rest = self.rest.trim_start_matches([' ', '\t', '\r', '\n']);
        self.rest.as_bytes().first().copied()
    }

    /// Skips the bracket or comma before an item. If no item follows, skips the closing bracket and returns false.
    fn has_item(&mut self, end: u8) -> bool {
        if self.skip(end) || self.peek().is_none() {
            return false;
        }
        self.rest = &self.rest[1..];
        !self.skip(end)
    }

    /// Skips `byte` if it is next.
    fn skip(&mut self, byte: u8) -> bool {
        let is_next = self.peek() == Some(byte);
        if is_next {
            self.rest = &self.rest[1..];
        }
        is_next
    }

    fn take(&mut self, end: Option<usize>) -> &'t str {
        let (taken, rest) = self.rest.split_at(end.unwrap_or(self.rest.len()));
        self.rest = rest;
        taken
    }

    fn text(&mut self) -> serde_json::Result<Str> {
        self.peek();

        // Starts as true, so that the opening quote does not end the string.
        let mut escaped = true;
        let end = self.rest.bytes().position(|byte| {
            let is_closing_quote = !escaped && byte == b'"';
            escaped = !escaped && byte == b'\\';
            is_closing_quote
        });

        let quoted = self.take(end.map(|end| end + 1));
        serde_json::from_str::<String>(quoted).map(Str::from)
    }
}

/// Literal or number. A number whose canonical text differs keeps its spelling.
fn parse_literal(text: &str) -> Value {
    match text {
        "null" => Value::Null,
        "true" => Value::Bool(true),
        "false" => Value::Bool(false),
        _ => match (text.parse::<i64>(), text.parse::<f64>()) {
            (Ok(number), _) if number.to_string() == text => Value::Int(number),
            (_, Ok(number)) if float_text(number) == text => Value::Float(number),
            _ => Value::Number(text.into()),
        },
    }
}
