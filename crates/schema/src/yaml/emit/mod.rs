//! A value as the YAML that go-yaml v2 prints: keys in natural order, lists no further right than their key,
//! text without quotes where it reads as text, long lines folded after column 80. Unlike there, very deep
//! values are in flow style.

mod analysis;
mod order;
mod scalar;
mod writer;

use super::number;
use order::natural_order;
use pintle_meta::value::{INDENTED_LEVELS_MAX, Map, float_text};
use pintle_meta::{Str, Value};
use scalar::NodePosition;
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
    order::sort_naturally(map.iter().collect(), |a, b| natural_order(a.0, b.0))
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
