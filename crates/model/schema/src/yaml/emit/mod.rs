//! A value as the YAML that go-yaml v2 prints: keys in natural order, lists no further right than their key,
//! text without quotes where it reads as text, long lines folded after column 80. Unlike there, very deep
//! values are in flow style.

mod scalar;
mod writer;

use super::number;
use pintle_meta::value::{INDENTED_LEVELS_MAX, Map, float_text};
use pintle_meta::{Str, Value};
use scalar::NodePosition;
use std::cmp::Ordering;
use writer::Writer;

/// `value` as a YAML document, with a line break at its end.
pub fn emit(value: &Value) -> Vec<u8> {
    let mut emitter = Emitter { out: Writer::new(), open: Vec::new() };
    emitter.node(value, NodePosition::Root);

    while let Some(collection) = emitter.open.last_mut() {
        match collection {
            Collection::List { items, .. } => match items.next() {
                Some(item) => emitter.item(item),
                None => emitter.close(),
            },
            Collection::Map { entries, .. } => match entries.next() {
                Some((key, value)) => emitter.entry(key, value),
                None => emitter.close(),
            },
        }
    }
    emitter.out.finish()
}

struct Emitter<'v> {
    out: Writer,
    open: Vec<Collection<'v>>,
}

/// Collection that is being written, and the outer indentation.
enum Collection<'v> {
    List { items: std::slice::Iter<'v, Value>, outer: Option<usize> },
    Map { entries: std::vec::IntoIter<(&'v Str, &'v Value)>, outer: Option<usize> },
}

/// Part of a value in flow style.
enum Flow<'v> {
    Mark(&'static str),
    Text(&'v str),
    Value(&'v Value),
}

impl<'v> Emitter<'v> {
    fn item(&mut self, item: &'v Value) {
        self.out.indent();
        self.out.indicator("-", true);
        self.node(item, NodePosition::Item);
    }

    /// A key that is long or has line breaks is announced by `?`.
    fn entry(&mut self, key: &'v Str, value: &'v Value) {
        self.out.indent();
        if scalar::is_simple_key(key) {
            scalar::text(&mut self.out, key, NodePosition::SimpleKey);
            self.out.colon();
        } else {
            self.out.indicator("?", true);
            scalar::text(&mut self.out, key, NodePosition::Value);
            self.out.indent();
            self.out.indicator(":", true);
        }
        self.node(value, NodePosition::Value);
    }

    fn node(&mut self, value: &'v Value, position: NodePosition) {
        match value {
            Value::Null => scalar::word(&mut self.out, "null", position),
            Value::Bool(flag) => scalar::word(&mut self.out, if *flag { "true" } else { "false" }, position),
            Value::Int(number) => scalar::word(&mut self.out, &number.to_string(), position),
            Value::Float(number) => scalar::word(&mut self.out, &float(*number), position),
            Value::Number(text) => {
                scalar::word(&mut self.out, &float(text.parse().unwrap_or_default()), position)
            }
            Value::String(text) => scalar::text(&mut self.out, text, position),
            Value::Lossy(lossy) => scalar::text(&mut self.out, lossy.text(), position),
            Value::List(list) if list.is_empty() => self.out.empty("[]"),
            Value::Map(map) if map.is_empty() => self.out.empty("{}"),
            Value::List(_) | Value::Map(_) if self.open.len() >= INDENTED_LEVELS_MAX => self.flow(value),
            Value::List(list) => {
                // A list that is the value of a key at the start of a line is not indented.
                let indentless = position == NodePosition::Value && !self.out.at_line_start();
                let outer = self.out.increase_indent(indentless);
                self.open.push(Collection::List { items: list.iter(), outer });
            }
            Value::Map(map) => {
                let outer = self.out.increase_indent(false);
                self.open.push(Collection::Map { entries: sorted(map).into_iter(), outer });
            }
        }
    }

    /// Writes a value on one line.
    fn flow(&mut self, value: &'v Value) {
        let mut pending = vec![Flow::Value(value)];
        while let Some(part) = pending.pop() {
            match part {
                Flow::Mark(mark) => self.out.indicator(mark, false),
                Flow::Text(text) => scalar::quoted(&mut self.out, text),
                Flow::Value(value) if let Some(text) = value.as_str() => pending.push(Flow::Text(text)),
                Flow::Value(Value::List(list)) => {
                    pending.push(Flow::Mark("]"));
                    pending.extend(list.iter().rev().flat_map(|item| [Flow::Mark(","), Flow::Value(item)]));
                    pending.push(Flow::Mark("["));
                }
                Flow::Value(Value::Map(map)) => {
                    pending.push(Flow::Mark("}"));
                    for (key, value) in sorted(map).into_iter().rev() {
                        let entry = [
                            Flow::Mark("?"),
                            Flow::Text(key),
                            Flow::Mark(":"),
                            Flow::Value(value),
                            Flow::Mark(","),
                        ];
                        pending.extend(entry.into_iter().rev());
                    }
                    pending.push(Flow::Mark("{"));
                }
                Flow::Value(word) => self.node(word, NodePosition::Value),
            }
        }
    }

    fn close(&mut self) {
        if let Some(Collection::List { outer, .. } | Collection::Map { outer, .. }) = self.open.pop() {
            self.out.restore_indent(outer);
        }
    }
}

fn sorted(map: &Map) -> Vec<(&Str, &Value)> {
    sort_naturally(map.iter().collect(), |a, b| natural_order(a.0, b.0))
}

/// A float as it prints after a round trip through JSON: without a fraction it is an integer, if it fits 64 bits.
fn float(number: f64) -> String {
    let text = float_text(number);
    match number::integer(&text) {
        Some(number::Integer::Signed(integer)) => integer.to_string(),
        Some(number::Integer::Unsigned(integer)) => integer.to_string(),
        None => number::format_float_shortest(number),
    }
}

/// How go-yaml compares keys: alphabetically, but numbers in them are compared by value.
///
/// This is not a total order (`1a` < `2` < `12` < `1a`), for which the standard sort can panic.
fn natural_order(a: &str, b: &str) -> Ordering {
    let left = a.as_bytes();
    let right = b.as_bytes();
    let mut common = left.iter().zip(right).take_while(|(a, b)| a == b).count();
    while !a.is_char_boundary(common) || !b.is_char_boundary(common) {
        common -= 1;
    }

    let (Some(left_char), Some(right_char)) = (a[common..].chars().next(), b[common..].chars().next()) else {
        return left.len().cmp(&right.len());
    };

    match (left_char.is_alphabetic(), right_char.is_alphabetic()) {
        (true, true) => left_char.cmp(&right_char),
        (true, false) => Ordering::Greater,
        (false, true) => Ordering::Less,
        (false, false) => {
            // A zero within a number counts, one that leads it does not.
            let within = (left_char == '0' || right_char == '0') && follows_number(&left[..common]);
            let (left_number, left_digits) = number(&left[common..], within);
            let (right_number, right_digits) = number(&right[common..], within);
            left_number
                .cmp(&right_number)
                .then(left_digits.cmp(&right_digits))
                .then(left_char.cmp(&right_char))
        }
    }
}

/// Whether the digits at the end of `text` include one that is not zero.
fn follows_number(text: &[u8]) -> bool {
    text.iter().rev().take_while(|byte| byte.is_ascii_digit()).any(|byte| *byte != b'0')
}

/// Number at the start of `text`, after a 1 if it continues earlier digits; it wraps as in Go.
fn number(text: &[u8], within: bool) -> (i64, usize) {
    let digits = text.iter().take_while(|byte| byte.is_ascii_digit());
    digits.fold((i64::from(within), 0), |(number, length), digit| {
        (number.wrapping_mul(10).wrapping_add(i64::from(digit - b'0')), length + 1)
    })
}

/// Merge sort. It terminates and keeps all items even if `compare` is not a total order.
fn sort_naturally<T: Copy>(mut items: Vec<T>, compare: impl Fn(&T, &T) -> Ordering) -> Vec<T> {
    if items.is_sorted_by(|a, b| compare(a, b) != Ordering::Greater) {
        return items;
    }

    let mut merged = Vec::with_capacity(items.len());
    let mut width = 1;
    while width < items.len() {
        for pair in items.chunks(2 * width) {
            let (mut left, mut right) = pair.split_at(width.min(pair.len()));
            while let ([a, left_rest @ ..], [b, right_rest @ ..]) = (left, right) {
                if compare(b, a) == Ordering::Less {
                    merged.push(*b);
                    right = right_rest;
                } else {
                    merged.push(*a);
                    left = left_rest;
                }
            }
            merged.extend_from_slice(left);
            merged.extend_from_slice(right);
        }

        std::mem::swap(&mut items, &mut merged);
        merged.clear();
        width *= 2;
    }
    items
}
