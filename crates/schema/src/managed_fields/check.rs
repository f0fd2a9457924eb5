//! Type check of applied configurations. Like structured-merge-diff's typed.Validate.

use super::shape::{FieldType, Scalar, Shape, item_element};
use super::{PathElement, go_text};
use crate::types::{ListMarker, ListType, Struct};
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
pub(super) fn check(ty: &Struct, document: &Value, repeated: Duplicates) -> Result<(), String> {
    let mut mistakes = TypeErrors { repeated, path: Vec::with_capacity(16), found: Vec::new() };
    match document {
        Value::Map(map) => mistakes.members(Shape::Struct(ty), map),
        Value::Null => {}
        other => mistakes.add(format!("expected map, got {}", go_text::printed(other))),
    }
    match &mistakes.found[..] {
        [] => Ok(()),
        [one] => Err(one.clone()),
        many => Err(format!("errors:\n  {}", many.join("\n  "))),
    }
}

/// Whether `value` is a scalar of this type.
fn accepts(scalar: Scalar, value: &Value) -> bool {
    matches!(
        (scalar, value),
        (Scalar::Number | Scalar::Untyped, Value::Int(_) | Value::Float(_) | Value::Number(_))
            | (Scalar::Text | Scalar::Untyped, Value::String(_))
            | (Scalar::Flag | Scalar::Untyped, Value::Bool(_))
    )
}

struct TypeErrors {
    repeated: Duplicates,
    path: Vec<PathElement>,
    found: Vec<String>,
}

impl TypeErrors {
    fn add(&mut self, text: String) {
        if self.found.len() >= ERRORS_MAX {
            return;
        }
        let path: String = self.path.iter().map(ToString::to_string).collect();
        self.found.push(if path.is_empty() { text } else { format!("{path}: {text}") });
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
            (Shape::List(_), other) => self.add(format!("expected list, got {}", go_text::printed(other))),
            (shape, Value::Map(map)) => self.members(shape, map),
            (_, other) => self.add(format!("expected map, got {}", go_text::printed(other))),
        }
    }

    fn scalar(&mut self, scalar: Scalar, value: &Value) {
        let text = match (scalar, value) {
            _ if accepts(scalar, value) => return,
            (Scalar::Anything, _) => return,
            (Scalar::Number, other) => {
                format!("expected numeric (int or float), got {}", other.go_type())
            }
            (Scalar::Text, other) => format!("expected string, got {}", go_text::syntax(other)),
            (Scalar::Flag, other) => format!("expected boolean, got {}", go_text::printed(other)),
            (Scalar::Untyped, other) => format!("expected any scalar, got {}", go_text::printed(other)),
        };
        self.add(text);
    }

    fn members(&mut self, shape: Shape<'_>, map: &Map) {
        for (name, value) in map.iter() {
            match shape.member(name) {
                // Most members are valid scalars, which need no path.
                Some(field_type) if matches!(field_type.shape(), Shape::Scalar(scalar) if accepts(scalar, value)) =>
                    {}
                Some(field_type) => self.step(PathElement::field(name), field_type, value),
                None => {
                    self.path.push(PathElement::field(name));
                    self.add("field not declared in schema".to_owned());
                    self.path.pop();
                    return;
                }
            }
        }
    }

    fn items(&mut self, ty: &ListType, list: &[Value]) {
        let is_associative = matches!(ty.list_marker, ListMarker::Set | ListMarker::Map(_));
        let mut seen = BTreeSet::new();
        for (index, item) in list.iter().enumerate() {
            let element = match is_associative.then(|| item_element(ty, item)) {
                None => PathElement::Index(i64::try_from(index).unwrap_or(i64::MAX)),
                Some(Ok(element)) => element,
                Some(Err(error)) => return self.add(format!("element {index}: {error}")),
            };
            if is_associative
                && list.len() > 1
                && !seen.insert(element.clone())
                && self.repeated == Duplicates::Rejected
            {
                self.add(format!("duplicate entries for key {element}"));
            }
            self.step(element, FieldType::of(&ty.item), item);
        }
    }
}
