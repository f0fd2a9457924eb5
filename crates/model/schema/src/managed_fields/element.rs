//! Element of a field path, and its text in FieldsV1: `f:NAME`, `k:{"key":"value"}`, `v:VALUE`, `i:INDEX`.

use crate::yaml::format_float_shortest;
use pintle_meta::field::go_quote;
use pintle_meta::value::{float_text, parse, same_text, to_json, write_json, write_json_string};
use pintle_meta::{Str, Value};
use std::cmp::Ordering;
use std::fmt;

/// Element of a field path. The order is that of kube-apiserver: names, keys, values, indexes.
#[derive(Clone, Debug)]
pub enum PathElement {
    /// Field of a struct, or key of a map.
    Field(Str),
    /// List item with these key fields, sorted by name.
    Key(Vec<(Str, Value)>),
    /// Item of a set.
    Value(Value),
    /// Item at this index.
    Index(i64),
}

impl PathElement {
    /// Appends the text in FieldsV1.
    pub(super) fn write_text(&self, out: &mut Vec<u8>) {
        match self {
            PathElement::Field(name) => {
                out.extend_from_slice(b"f:");
                out.extend_from_slice(name.as_bytes());
            }
            PathElement::Key(fields) => {
                out.extend_from_slice(b"k:{");
                for (position, (name, value)) in fields.iter().enumerate() {
                    if position > 0 {
                        out.push(b',');
                    }
                    write_json_string(name, out);
                    out.push(b':');
                    write_json(value, out);
                }
                out.push(b'}');
            }
            PathElement::Value(value) => {
                out.extend_from_slice(b"v:");
                write_json(value, out);
            }
            PathElement::Index(index) => {
                out.extend_from_slice(b"i:");
                write_json(&Value::Int(*index), out);
            }
        }
    }

    /// Parses the text in FieldsV1; `None` if it is invalid.
    pub fn parse(text: &str) -> Option<PathElement> {
        let (kind, rest) = text.split_at_checked(2)?;
        match kind {
            "f:" => Some(PathElement::Field(rest.into())),
            "v:" => Some(PathElement::of_value(&parse(rest.as_bytes()).ok()?)),
            "k:" => {
                let Value::Map(mut map) = parse(rest.as_bytes()).ok()? else { return None };
                map.sort();
                Some(PathElement::Key(map.take().map(|(name, value)| (name, canonical(value))).collect()))
            }
            "i:" => Some(PathElement::Index(rest.parse().ok()?)),
            _ => None,
        }
    }

    /// Field with this name.
    pub fn field(name: &Str) -> PathElement {
        PathElement::Field(name.clone())
    }

    /// Item of a set.
    pub fn of_value(value: &Value) -> PathElement {
        PathElement::Value(canonical(value.clone()))
    }

    /// Name of a field; `None` for the items of lists.
    pub(super) fn name(&self) -> Option<&str> {
        match self {
            PathElement::Field(name) => Some(name),
            _ => None,
        }
    }

    fn rank(&self) -> u8 {
        match self {
            PathElement::Field(_) => 0,
            PathElement::Key(_) => 1,
            PathElement::Value(_) => 2,
            PathElement::Index(_) => 3,
        }
    }
}

/// Text in kube-apiserver's messages: `.name`, `[key="value"]`, `[="value"]`, `[0]`.
impl fmt::Display for PathElement {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            PathElement::Field(name) => write!(f, ".{name}"),
            PathElement::Key(fields) => {
                let fields: Vec<String> =
                    fields.iter().map(|(name, value)| format!("{name}={}", value_text(value))).collect();
                write!(f, "[{}]", fields.join(","))
            }
            PathElement::Value(value) => write!(f, "[={}]", value_text(value)),
            PathElement::Index(index) => write!(f, "[{index}]"),
        }
    }
}

/// Text of a value, as in structured-merge-diff's value.ToString.
fn value_text(value: &Value) -> String {
    match value {
        Value::Null => "null".to_owned(),
        Value::Bool(flag) => flag.to_string(),
        Value::Int(number) => number.to_string(),
        Value::Float(number) => format_float_shortest(*number),
        Value::Number(text) => text.to_string(),
        Value::String(text) => go_quote(text),
        Value::Lossy(lossy) => go_quote(lossy.text()),
        Value::List(list) => format!("[{}]", list.iter().map(value_text).collect::<Vec<_>>().join(",")),
        Value::Map(map) => map.iter().map(|(key, value)| format!("{key}={}", value_text(value))).collect(),
    }
}

/// Number as it is after printing and parsing: many floats become integers.
pub(super) fn canonical(value: Value) -> Value {
    match value {
        Value::Float(number) => float_text(number).parse().map_or(value, Value::Int),
        other => other,
    }
}

impl PartialEq for PathElement {
    fn eq(&self, other: &PathElement) -> bool {
        match (self, other) {
            (PathElement::Field(a), PathElement::Field(b)) => same_text(a, b),
            _ => self.cmp(other).is_eq(),
        }
    }
}

impl Eq for PathElement {}

impl PartialOrd for PathElement {
    #[inline]
    fn partial_cmp(&self, other: &PathElement) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for PathElement {
    #[inline]
    fn cmp(&self, other: &PathElement) -> Ordering {
        match (self, other) {
            (PathElement::Field(a), PathElement::Field(b)) => compare_names(a, b),
            (PathElement::Key(a), PathElement::Key(b)) => compare_keys(a, b),
            (PathElement::Value(a), PathElement::Value(b)) => compare_values(a, b),
            (PathElement::Index(a), PathElement::Index(b)) => a.cmp(b),
            _ => self.rank().cmp(&other.rank()),
        }
    }
}

/// The order of `str`. Most names differ in their first byte, which saves a call.
#[inline]
fn compare_names(a: &str, b: &str) -> Ordering {
    a.as_bytes().first().cmp(&b.as_bytes().first()).then_with(|| a.cmp(b))
}

#[inline(never)]
fn compare_keys(a: &[(Str, Value)], b: &[(Str, Value)]) -> Ordering {
    for ((name, value), (other_name, other_value)) in a.iter().zip(b) {
        let order = name.cmp(other_name).then_with(|| compare_values(value, other_value));
        if order.is_ne() {
            return order;
        }
    }
    a.len().cmp(&b.len())
}

/// Total order of values: numbers, texts, booleans, lists, maps, null.
fn compare_values(a: &Value, b: &Value) -> Ordering {
    let rank = |value: &Value| match value {
        Value::Int(_) | Value::Float(_) | Value::Number(_) => 0,
        Value::String(_) | Value::Lossy(_) => 1,
        Value::Bool(_) => 2,
        Value::List(_) => 3,
        Value::Map(_) => 4,
        Value::Null => 5,
    };

    match (a.plain(), b.plain()) {
        (Value::Int(a), Value::Int(b)) => a.cmp(b),
        // An integral float that an Int can hold is normalized before, so this float is greater.
        (Value::Int(a), Value::Float(b)) => (*a as f64).total_cmp(b).then(Ordering::Less),
        (Value::Float(a), Value::Int(b)) => a.total_cmp(&(*b as f64)).then(Ordering::Greater),
        (Value::Float(a), Value::Float(b)) => a.total_cmp(b),
        (Value::String(a), Value::String(b)) | (Value::Number(a), Value::Number(b)) => a.cmp(b),
        (Value::Bool(a), Value::Bool(b)) => a.cmp(b),
        (Value::List(_) | Value::Map(_), Value::List(_) | Value::Map(_)) if rank(a) == rank(b) => {
            to_json(a).cmp(&to_json(b))
        }
        _ => rank(a).cmp(&rank(b)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_have_canonical_form_and_total_order() {
        let element = |text: &str| PathElement::parse(text).unwrap();
        assert_eq!(element("v:1.0"), element("v:1"));
        assert_eq!(element("v:555555555555555555.55"), element("v:555555555555555600"));
        assert_eq!(element(r#"k:{"a":1e3}"#), element(r#"k:{"a":1000}"#));

        let ordered =
            ["v:-1.5", "v:-1", "v:0.5", "v:9223372036854775807", "v:9223372036854775808", "v:1e300"];
        let elements: Vec<PathElement> = ordered.into_iter().map(element).collect();
        for (position, a) in elements.iter().enumerate() {
            for (other_position, b) in elements.iter().enumerate() {
                assert_eq!(a.cmp(b), position.cmp(&other_position), "{a} and {b}");
            }
        }
    }
}
