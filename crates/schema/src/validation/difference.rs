//! Comparison of two field values: whether they are equal, and their difference as text.

use super::FieldValue;
use super::go_value::Shape;
use super::unified_diff::unified_diff;
use crate::types::{Special, Type};
use pintle_meta::value::{to_json, write_json_string};
use pintle_meta::{Map, Quantity, Value};

impl FieldValue<'_> {
    /// Whether the values are equal. The unit of quantities does not matter, and an empty list equals a missing one.
    pub fn is_equal(&self, old: &FieldValue<'_>) -> bool {
        self.value() == old.value() || same(self.shape(), self.value(), old.value())
    }

    /// Difference in the format of kube-apiserver's errors: changed lines with context.
    pub fn difference(&self, old: &FieldValue<'_>) -> String {
        unified_diff(&lines(&old.go_value()), &lines(&self.go_value()))
    }
}

fn same(shape: Option<Shape<'_>>, a: &Value, b: &Value) -> bool {
    match (a, b) {
        (Value::Map(a), Value::Map(b)) => a.shares(b) || (covers(shape, a, b) && adds_nothing(shape, a, b)),
        (Value::List(a), Value::List(b)) => {
            let item = shape.and_then(Shape::item);
            a.shares(b) || (a.len() == b.len() && a.iter().zip(b.iter()).all(|(a, b)| same(item, a, b)))
        }
        (Value::Null, other) | (other, Value::Null) => {
            let is_collection = matches!(shape, Some(Shape::Other(Type::List(_) | Type::Map(_))));
            other.is_null() || (is_collection && other.is_empty())
        }
        (a, b) => a == b || is_same_amount(shape, a, b),
    }
}

/// Whether `b` has all members of `a` with equal values.
fn covers(shape: Option<Shape<'_>>, a: &Map, b: &Map) -> bool {
    let shape_of = |key: &str| shape.and_then(|shape| shape.member(key));
    a.iter().all(|(key, value)| same(shape_of(key), value, b.get(key).unwrap_or(&Value::Null)))
}

/// Whether `b` has no members that `a` lacks.
fn adds_nothing(shape: Option<Shape<'_>>, a: &Map, b: &Map) -> bool {
    let shape_of = |key: &str| shape.and_then(|shape| shape.member(key));
    let mut added = b.iter().filter(|(key, _)| !a.contains_key(key));
    added.all(|(key, value)| same(shape_of(key), &Value::Null, value))
}

fn is_same_amount(shape: Option<Shape<'_>>, a: &Value, b: &Value) -> bool {
    matches!(shape, Some(Shape::Other(Type::Special(Special::Quantity))))
        && matches!((Quantity::from_value(a), Quantity::from_value(b)), (Ok(a), Ok(b)) if a == b)
}

/// Indented JSON, split into lines.
fn lines(value: &Value) -> Vec<String> {
    let mut lines = Vec::new();
    write_lines(value, 0, String::new(), "", &mut lines);
    lines
}

/// `prefix` is the text before the value, `suffix` the text after it.
fn write_lines(value: &Value, depth: usize, prefix: String, suffix: &str, lines: &mut Vec<String>) {
    let line = |text: &str| format!("{:depth$}{text}{suffix}", "");
    let comma = |index: usize, len: usize| if index + 1 < len { "," } else { "" };

    match value {
        Value::Map(map) if !map.is_empty() => {
            lines.push(format!("{:depth$}{prefix}{{", ""));
            for (index, (key, value)) in map.iter().enumerate() {
                let mut name = Vec::new();
                write_json_string(key, &mut name);
                let prefix = format!("{}: ", String::from_utf8_lossy(&name));
                write_lines(value, depth + 1, prefix, comma(index, map.len()), lines);
            }
            lines.push(line("}"));
        }
        Value::List(list) if !list.is_empty() => {
            lines.push(format!("{:depth$}{prefix}[", ""));
            for (index, value) in list.iter().enumerate() {
                write_lines(value, depth + 1, String::new(), comma(index, list.len()), lines);
            }
            lines.push(line("]"));
        }
        other => lines.push(line(&format!("{prefix}{}", String::from_utf8_lossy(&to_json(other))))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::parse;

    #[test]
    fn splits_json_into_lines() {
        let value = parse(br#"{"a":[1,{"b":"<"}],"c":{},"d":null}"#).unwrap();
        let expected = [
            "{",
            " \"a\": [",
            "  1,",
            "  {",
            "   \"b\": \"\\u003c\"",
            "  }",
            " ],",
            " \"c\": {},",
            " \"d\": null",
            "}",
        ];
        assert_eq!(lines(&value), expected);
    }
}
