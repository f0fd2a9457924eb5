//! Identity of list items: their merge key, or the value of primitives.

use super::{PatchError, bad_type, go_map_text};
use pintle_meta::{Map, Value};

/// A primitive, equal to others as Go's `==` has it: an integer never equals a float.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Identity<'a> {
    Null,
    Bool(bool),
    Int(i64),
    Float(u64),
    Text(&'a str),
}

impl<'a> Identity<'a> {
    /// # Errors
    /// For lists and maps, which Go does not compare.
    pub(super) fn of(value: &'a Value) -> Result<Identity<'a>, PatchError> {
        Ok(match value {
            Value::Null => Identity::Null,
            Value::Bool(flag) => Identity::Bool(*flag),
            Value::Int(number) => Identity::Int(*number),
            // Both zeros are equal.
            Value::Float(number) => Identity::Float((number + 0.0).to_bits()),
            Value::String(text) | Value::Number(text) => Identity::Text(text),
            Value::Lossy(lossy) => Identity::Text(lossy.text()),
            Value::List(_) | Value::Map(_) => {
                let text = format!("runtime error: comparing uncomparable type {}", super::go_type(value));
                return Err(PatchError::Directive(text));
            }
        })
    }

    /// The identity of an item: of the member `merge_key`, or of the item itself where that is "".
    ///
    /// # Errors
    /// When the item has no such member.
    pub(super) fn of_item(item: &'a Value, merge_key: &str) -> Result<Identity<'a>, PatchError> {
        if merge_key.is_empty() {
            return Identity::of(item);
        }
        let map = item.as_map().ok_or_else(|| bad_type("map[string]interface {}", item))?;
        Identity::of(map.get(merge_key).ok_or_else(|| no_merge_key(map, merge_key))?)
    }
}

pub(super) fn no_merge_key(map: &Map, merge_key: &str) -> PatchError {
    let map = go_map_text(&Value::Map(map.clone()));
    PatchError::Directive(format!("map: {map} does not contain declared merge key: {merge_key}"))
}
