//! Type check of applied configurations. Like structured-merge-diff's typed.Validate.
//!
//! Errors show values as kube-apiserver prints structured-merge-diff's `value.Value`.

use super::PathElement;
use super::shape::{FieldType, Root, Scalar, Shape, item_element};
use crate::patch::strategic::go_map_text;
use crate::types::{ListMarker, ListType, Struct};
use crate::yaml::format_float_shortest;
use pintle_meta::field::go_quote;
use pintle_meta::{Map, Value};
use std::collections::BTreeSet;

/// Errors that are reported.
const ERRORS_MAX: usize = 100;

/// Whether lists can have items with equal keys.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Duplicates {
    /// Stored objects may have them.
    Accepted,
    /// Applied documents may not.
    #[default]
    Rejected,
}

/// Checks whether `document` has the type `ty`.
///
/// # Errors
/// kube-apiserver's text: one error alone, several on separate lines.
pub(super) fn check(ty: &Struct, document: &Value, duplicates: Duplicates) -> Result<(), String> {
    let mut errors = TypeErrors { duplicates, path: Vec::with_capacity(16), messages: Vec::new() };
    match document {
        Value::Map(map) => errors.members(Root::of(ty).shape(), map),
        Value::Null => {}
        other => errors.add(format!("expected map, got {}", unstructured_text(other))),
    }

    match &errors.messages[..] {
        [] => Ok(()),
        [error] => Err(error.clone()),
        all => Err(format!("errors:\n  {}", all.join("\n  "))),
    }
}

/// Whether `value` is a scalar of this type.
fn accepts(scalar: Scalar, value: &Value) -> bool {
    matches!(
        (scalar, value),
        (Scalar::Number | Scalar::Untyped, Value::Int(_) | Value::Float(_) | Value::Number(_))
            | (Scalar::Text | Scalar::Untyped, Value::String(_) | Value::Lossy(_))
            | (Scalar::Boolean | Scalar::Untyped, Value::Bool(_))
    )
}

struct TypeErrors {
    duplicates: Duplicates,
    path: Vec<PathElement>,
    messages: Vec<String>,
}

impl TypeErrors {
    fn add(&mut self, text: String) {
        if self.messages.len() >= ERRORS_MAX {
            return;
        }

        let path: String = self.path.iter().map(ToString::to_string).collect();
        self.messages.push(if path.is_empty() { text } else { format!("{path}: {text}") });
    }

    fn step(&mut self, element: PathElement, field_type: FieldType<'_>, value: &Value) {
        self.path.push(element);
        self.value(field_type, value);
        self.path.pop();
    }

    fn value(&mut self, field_type: FieldType<'_>, value: &Value) {
        match (field_type.shape(), value) {
            (_, Value::Null) | (Shape::Any, _) => {}
            (Shape::Scalar(scalar), value) => self.scalar(scalar, value),
            (Shape::List(ty), Value::List(list)) => self.items(ty, list),
            (Shape::List(_), other) => self.add(format!("expected list, got {}", unstructured_text(other))),
            (shape, Value::Map(map)) => self.members(shape, map),
            (_, other) => self.add(format!("expected map, got {}", unstructured_text(other))),
        }
    }

    fn scalar(&mut self, scalar: Scalar, value: &Value) {
        if accepts(scalar, value) {
            return;
        }

        let text = match scalar {
            Scalar::Anything => return,
            Scalar::Number => format!("expected numeric (int or float), got {}", value.go_type()),
            Scalar::Text => format!("expected string, got {}", unstructured_syntax(value)),
            Scalar::Boolean => format!("expected boolean, got {}", unstructured_text(value)),
            Scalar::Untyped => format!("expected any scalar, got {}", unstructured_text(value)),
        };
        self.add(text);
    }

    fn members(&mut self, shape: Shape<'_>, map: &Map) {
        for (name, value) in map.iter() {
            let Some(field_type) = shape.member(name) else {
                self.path.push(PathElement::field(name));
                self.add("field not declared in schema".to_owned());
                self.path.pop();
                // As upstream, the other members of this map are not checked.
                return;
            };

            // Most members are valid scalars, which need no path.
            let is_valid_scalar =
                matches!(field_type.shape(), Shape::Scalar(scalar) if accepts(scalar, value));
            if !is_valid_scalar {
                self.step(PathElement::field(name), field_type, value);
            }
        }
    }

    fn items(&mut self, ty: &ListType, list: &[Value]) {
        let is_associative = matches!(ty.list_marker, ListMarker::Set | ListMarker::Map(_));
        let checks_duplicates = is_associative && list.len() > 1 && self.duplicates == Duplicates::Rejected;

        let mut seen = BTreeSet::new();
        for (index, item) in list.iter().enumerate() {
            let element = if is_associative {
                match item_element(ty, item) {
                    Ok(element) => element,
                    Err(error) => {
                        self.add(format!("element {index}: {error}"));
                        return;
                    }
                }
            } else {
                PathElement::Index(i64::try_from(index).unwrap_or(i64::MAX))
            };

            if checks_duplicates && !seen.insert(element.clone()) {
                self.add(format!("duplicate entries for key {element}"));
            }
            self.step(element, FieldType::of(&ty.item), item);
        }
    }
}

/// `%v`: `&{[x]}`
fn unstructured_text(value: &Value) -> String {
    format!("&{{{}}}", go_map_text(value))
}

/// `%#v`: `&value.valueUnstructured{Value:1}`
fn unstructured_syntax(value: &Value) -> String {
    format!("&value.valueUnstructured{{Value:{}}}", go_syntax(value))
}

fn go_syntax(value: &Value) -> String {
    match value {
        Value::Null => "interface {}(nil)".to_owned(),
        Value::Bool(flag) => flag.to_string(),
        Value::Int(number) => number.to_string(),
        Value::Float(number) => format_float_shortest(*number),
        Value::Number(text) => text.to_string(),
        Value::String(text) => go_quote(text),
        Value::Lossy(lossy) => go_quote(lossy.text()),
        Value::List(list) => {
            let items: Vec<String> = list.iter().map(go_syntax).collect();
            format!("{}{{{}}}", value.go_type(), items.join(", "))
        }
        Value::Map(map) => {
            let mut members: Vec<_> = map.iter().collect();
            members.sort_by_key(|(key, _)| *key);
            let members: Vec<String> = members
                .into_iter()
                .map(|(key, value)| format!("{}:{}", go_quote(key), go_syntax(value)))
                .collect();
            format!("{}{{{}}}", value.go_type(), members.join(", "))
        }
    }
}
