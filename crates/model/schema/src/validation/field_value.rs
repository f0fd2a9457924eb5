//! Value of a field and its path.
//!
//! Field values are on the stack and refer to their parents, so that reading a valid object needs no allocation.

use super::go_value::{self, Shape};
use crate::types::{Struct, Type};
use pintle_meta::field::FieldErrorKind;
use pintle_meta::time::Time;
use pintle_meta::{FieldError, Value};

/// Value of a field, and its path for errors. A missing value is null.
#[derive(Clone, Copy, Debug)]
pub struct FieldValue<'a> {
    value: &'a Value,
    step: Step<'a>,
}

/// Last step of a field path.
#[derive(Clone, Copy, Debug)]
enum Step<'a> {
    /// Root object.
    Root(&'a Struct),
    /// Root object whose metadata is known to be valid.
    CheckedRoot(&'a Struct),
    /// `.name`, or `.several.names`.
    Member(&'a FieldValue<'a>, &'a str),
    /// `[index]`
    Item(&'a FieldValue<'a>, usize),
    /// `[key]` of a map.
    Key(&'a FieldValue<'a>, &'a str),
    /// Value and type of the first, path of the second.
    ReportedAt(&'a FieldValue<'a>, &'a FieldValue<'a>),
}

static ABSENT: Value = Value::Null;

impl<'a> FieldValue<'a> {
    /// Object of type `ty`.
    pub fn root(object: &'a Value, ty: &'a Struct) -> FieldValue<'a> {
        FieldValue { value: object, step: Step::Root(ty) }
    }

    /// [`FieldValue::root`] for the objects of a write that has no
    /// [`common_errors`](super::object_meta::common_errors). The rules of kinds don't search for these again.
    pub fn checked_root(object: &'a Value, ty: &'a Struct) -> FieldValue<'a> {
        FieldValue { value: object, step: Step::CheckedRoot(ty) }
    }

    /// Whether this is a [`FieldValue::checked_root`].
    pub(super) fn is_checked_root(&self) -> bool {
        matches!(self.step, Step::CheckedRoot(_))
    }

    /// The member `name` of a struct; dots lead through several (`spec.selector`).
    ///
    /// # Panics
    /// In debug builds, if no Kubernetes version has such a field: a misspelt path would validate nothing.
    pub fn get(&'a self, name: &'a str) -> FieldValue<'a> {
        debug_assert!(self.has_field(name), "{:?} has no field {name:?}", self.path());
        self.try_get(name)
    }

    /// [`FieldValue::get`] for a field that only some of the types with this validation have; null for the others.
    pub fn try_get(&'a self, name: &'a str) -> FieldValue<'a> {
        FieldValue { value: member(self.value, name).unwrap_or(&ABSENT), step: Step::Member(self, name) }
    }

    /// Null at a field path that the schema does not have, for errors that kube-apiserver reports there.
    pub fn error_path(&'a self, name: &'a str) -> FieldValue<'a> {
        FieldValue { value: &ABSENT, step: Step::Member(self, name) }
    }

    /// Whether the schema has the field path `names`. All paths are allowed in maps, RawExtension, custom objects and
    /// structs without fields.
    fn has_field(&self, names: &str) -> bool {
        let mut shape = self.shape();
        for name in names.split('.') {
            match shape {
                Some(Shape::Struct(ty)) if !ty.fields().is_empty() && !ty.is_open() => {
                    let Some((_, field)) = ty.field(name) else {
                        return ty.fields_of_other_versions.iter().any(|other| other.as_str() == name);
                    };
                    shape = Some(Shape::of(&field.ty));
                }
                Some(Shape::Other(Type::Map(_) | Type::Special(_)) | Shape::Struct(_)) | None => return true,
                Some(Shape::Other(_)) => return false,
            }
        }
        true
    }

    /// Value of another field of the same struct, such as the metadata of an object whose spec this is.
    pub fn sibling(&self, name: &str) -> &'a Value {
        let Step::Member(parent, names) = self.step else { return &ABSENT };
        let holder_path = names.rsplit_once('.').map_or("", |(holder_path, _)| holder_path);
        let holder = holder_path.split_terminator('.').try_fold(parent.value, |value, name| value.get(name));
        holder.and_then(|holder| holder.get(name)).unwrap_or(&ABSENT)
    }

    /// Value of a map key; its path is `[key]`.
    pub fn key(&'a self, key: &'a str) -> FieldValue<'a> {
        FieldValue { value: self.value.get(key).unwrap_or(&ABSENT), step: Step::Key(self, key) }
    }

    /// Item of a list; null if there is none at `index`.
    pub fn item(&'a self, index: usize) -> FieldValue<'a> {
        let value = self.list().get(index).unwrap_or(&ABSENT);
        FieldValue { value, step: Step::Item(self, index) }
    }

    /// Items of a list; empty for other values.
    pub fn items(&'a self) -> impl ExactSizeIterator<Item = FieldValue<'a>> {
        let field = |(index, value)| FieldValue { value, step: Step::Item(self, index) };
        self.list().iter().enumerate().map(field)
    }

    /// Keys and values of a map; empty for other values.
    pub fn entries(&'a self) -> impl Iterator<Item = (&'a str, FieldValue<'a>)> {
        let entries = self.value.as_map().into_iter().flat_map(|map| map.iter());
        entries.map(|(key, value)| (key.as_str(), FieldValue { value, step: Step::Key(self, key) }))
    }

    /// The same path with another value, which errors show instead.
    pub fn with_value<'b>(&'b self, value: &'b Value) -> FieldValue<'b> {
        match self.step {
            Step::CheckedRoot(ty) => FieldValue::root(value, ty),
            step => FieldValue { value, step },
        }
    }

    /// The same value with the path of errors that kube-apiserver reports elsewhere. The value at `path` does not
    /// matter.
    pub fn reported_at(&'a self, path: &'a FieldValue<'a>) -> FieldValue<'a> {
        FieldValue { value: self.value, step: Step::ReportedAt(self, path) }
    }

    /// The value.
    pub fn value(&self) -> &'a Value {
        self.value
    }

    /// Text; empty for other values.
    pub fn text(&self) -> &'a str {
        self.value.as_str().unwrap_or_default()
    }

    /// Length of a string in Go. That of [`FieldValue::text`] is larger if the string is not UTF-8.
    pub fn byte_len(&self) -> usize {
        self.value.as_bytes().unwrap_or_default().len()
    }

    /// Number; 0 for other values.
    pub fn int(&self) -> i64 {
        self.value.as_int().unwrap_or_default()
    }

    /// Unix time in seconds; `None` for other values than times.
    pub fn unix_seconds(&self) -> Option<i64> {
        Time::from_value(self.value).map(Time::unix)
    }

    /// Boolean; false for other values.
    pub fn flag(&self) -> bool {
        self.value.as_bool().unwrap_or_default()
    }

    /// Items; empty for other values.
    pub fn list(&self) -> &'a [Value] {
        self.value.as_list().map_or(&[], |list| list)
    }

    /// Number of items or members.
    pub fn len(&self) -> usize {
        match self.value {
            Value::List(list) => list.len(),
            Value::Map(map) => map.len(),
            _ => 0,
        }
    }

    /// Whether the value is not null: a Go pointer that is not nil.
    pub fn is_set(&self) -> bool {
        !self.value.is_null()
    }

    /// Whether this is Go's zero value: null, false, 0, "", or an empty list or map.
    pub fn is_empty(&self) -> bool {
        self.value.is_empty()
    }

    /// Field path: `spec.containers[0].name`.
    pub fn path(&self) -> String {
        let mut path = String::new();
        self.write_path(&mut path);
        path
    }

    fn write_path(&self, path: &mut String) {
        match self.step {
            Step::Root(_) | Step::CheckedRoot(_) => {}
            Step::Member(parent, name) => {
                parent.write_path(path);
                if !path.is_empty() {
                    path.push('.');
                }
                path.push_str(name);
            }
            Step::Item(parent, index) => {
                parent.write_path(path);
                path.push_str(&format!("[{index}]"));
            }
            Step::Key(parent, key) => {
                parent.write_path(path);
                path.push_str(&format!("[{key}]"));
            }
            Step::ReportedAt(_, other) => other.write_path(path),
        }
    }

    /// Malformed value.
    pub fn invalid(&self, detail: impl Into<String>) -> FieldError {
        self.error(FieldErrorKind::Invalid, detail).showing(&self.go_value())
    }

    /// Malformed value that the error does not show.
    pub fn invalid_without_value(&self, detail: impl Into<String>) -> FieldError {
        self.error(FieldErrorKind::Invalid, detail)
    }

    /// Malformed value, with an error for each message of a name rule.
    pub fn each_invalid(&self, messages: Vec<String>) -> impl Iterator<Item = FieldError> {
        messages.into_iter().map(|message| self.invalid(message))
    }

    /// Missing value.
    pub fn required(&self, detail: impl Into<String>) -> FieldError {
        self.error(FieldErrorKind::Required, detail)
    }

    /// Value that is not allowed here.
    pub fn forbidden(&self, detail: impl Into<String>) -> FieldError {
        self.error(FieldErrorKind::Forbidden, detail)
    }

    /// Value that occurs twice.
    pub fn duplicate(&self) -> FieldError {
        self.error(FieldErrorKind::Duplicate, "").showing(&self.go_value())
    }

    /// Reference to something that does not exist.
    pub fn not_found(&self) -> FieldError {
        self.error(FieldErrorKind::NotFound, "").showing(&self.go_value())
    }

    /// Value that is not one of `allowed`. The error keeps their order.
    pub fn not_supported(&self, allowed: &[&str]) -> FieldError {
        FieldError::not_supported(self.path(), &self.go_value(), allowed)
    }

    /// More than `max` bytes.
    pub fn too_long(&self, max: usize) -> FieldError {
        FieldError::too_long(self.path(), max)
    }

    /// More than `max` items.
    pub fn too_many(&self, max: usize) -> FieldError {
        FieldError::too_many(self.path(), self.len(), max)
    }

    fn error(&self, kind: FieldErrorKind, detail: impl Into<String>) -> FieldError {
        FieldError::new(kind, self.path(), detail)
    }

    /// The value as kube-apiserver's errors show it: by its Go type.
    pub(super) fn go_value(&self) -> Value {
        if self.value.is_null() {
            return self.absent().unwrap_or_default();
        }
        match self.shape() {
            Some(shape) => go_value::in_go(self.value, shape),
            None => self.value.clone(),
        }
    }

    /// Go's zero value of a field that is not set.
    fn absent(&self) -> Option<Value> {
        let (parent, names) = match self.step {
            Step::Member(parent, names) => (parent, names),
            Step::ReportedAt(field, _) => return field.absent(),
            _ => return None,
        };

        let (holder_path, name) = names.rsplit_once('.').unwrap_or(("", names));
        let holder = holder_path.split_terminator('.').try_fold(parent.shape()?, Shape::member)?;
        holder.absent(name)
    }

    /// Type of the value, if the schema has it.
    pub(super) fn shape(&self) -> Option<Shape<'a>> {
        match self.step {
            Step::Root(ty) | Step::CheckedRoot(ty) => Some(Shape::Struct(ty)),
            Step::Member(parent, names) => names.split('.').try_fold(parent.shape()?, Shape::member),
            Step::Item(parent, _) => parent.shape()?.item(),
            Step::Key(parent, key) => parent.shape()?.member(key),
            Step::ReportedAt(field, _) => field.shape(),
        }
    }
}

/// Value at a field path. Most paths have one step, so that is tried first.
fn member<'a>(value: &'a Value, path: &str) -> Option<&'a Value> {
    let map = value.as_map()?;
    let found = map.get(path);
    if found.is_some() || !has_dot(path.as_bytes()) {
        return found;
    }

    let dot = path.bytes().position(|byte| byte == b'.')?;
    member(map.get(&path[..dot])?, &path[dot + 1..])
}

/// Most fields that rules ask for are not set, so this runs for each of them. It compares eight bytes at a time.
fn has_dot(path: &[u8]) -> bool {
    let in_word = |word: &[u8; 8]| word.iter().fold(false, |found, byte| found | (*byte == b'.'));
    match path.last_chunk() {
        Some(last) => in_word(last) || path.as_chunks().0.iter().any(in_word),
        None => path.contains(&b'.'),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_a_dot_at_any_position() {
        for length in 0..40 {
            assert!(!has_dot(&vec![b'a'; length]));
            for index in 0..length {
                let mut path = vec![b'a'; length];
                path[index] = b'.';
                assert!(has_dot(&path), "{index} of {length}");
            }
        }
    }
}
