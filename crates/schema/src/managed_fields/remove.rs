//! Removal of fields from a document. Like structured-merge-diff's typed.RemoveItems.

use super::FieldSet;
use super::shape::{FieldType, Shape, item_element};
use crate::types::{ListType, Struct};
use pintle_meta::{List, Map, Value};

/// `document` of type `ty` without the fields in `set`. Maps and lists that become empty stay.
pub(super) fn remove(ty: &Struct, document: &Value, set: &FieldSet) -> Value {
    match document.as_map() {
        Some(map) if !set.is_empty() => Value::Map(members(Shape::Struct(ty), map, set)),
        _ => document.clone(),
    }
}

/// `found` without the fields in `set`.
fn value(field_type: FieldType<'_>, found: &Value, set: &FieldSet) -> Value {
    match (field_type.shape(), found) {
        (Shape::List(ty), Value::List(list)) if !field_type.is_atomic() => {
            Value::List(list_items(ty, list, set))
        }
        (Shape::List(_) | Shape::Any, Value::List(_)) => Value::List(List::new()),
        (Shape::Struct(_) | Shape::Map(_), Value::Map(_)) if field_type.is_atomic() => Value::map(),
        (shape @ (Shape::Struct(_) | Shape::Map(_) | Shape::Any), Value::Map(map)) => {
            Value::Map(members(shape, map, set))
        }
        _ => found.clone(),
    }
}

fn list_items(ty: &ListType, list: &List, set: &FieldSet) -> List {
    let kept = list.iter().filter_map(|item| {
        let node = item_element(ty, item).ok().and_then(|element| set.node(&element));
        match node {
            None => Some(item.clone()),
            Some(node) if node.member => None,
            Some(node) => Some(value(FieldType::of(&ty.item), item, &node.below)),
        }
    });
    let mut left = List::new();
    kept.for_each(|item| left.push(item));
    left
}

/// One pass over the members: single removals would take quadratic time in a large map.
fn members(shape: Shape<'_>, map: &Map, set: &FieldSet) -> Map {
    let mut kept = map.clone();
    // An unchanged map stays shared in memory.
    if !set.names().any(|name| map.contains_key(name)) {
        return kept;
    }
    kept.retain(|name, found| match set.named(name) {
        None => true,
        Some(node) if node.member => false,
        Some(node) => {
            if let Some(field_type) = shape.member(name) {
                *found = value(field_type, found, &node.below);
            }
            true
        }
    });
    kept
}

#[cfg(test)]
mod tests {
    use super::super::tests::kind;
    use super::*;
    use crate::managed_fields::fields_v1;
    use pintle_meta::value::{parse, to_json};

    #[test]
    fn keeps_maps_that_become_empty() {
        let document = parse(
            br#"{"metadata":{"labels":{"a":"b"}},"spec":{"set":["p"],"items":[{"name":"i","size":1}]}}"#,
        );
        let left = |set: &str| {
            let set = fields_v1::from_document(&parse(set.as_bytes()).unwrap()).unwrap();
            String::from_utf8(to_json(&remove(&kind(), document.as_ref().unwrap(), &set))).unwrap()
        };
        let below = r#"{"f:metadata":{"f:labels":{"f:a":{}}},"f:spec":{"f:set":{"v:\"p\"":{}}}}"#;
        let empty = r#"{"metadata":{"labels":{}},"spec":{"set":[],"items":[{"name":"i","size":1}]}}"#;
        assert_eq!(left(below), empty);
        let whole = r#"{"f:metadata":{"f:labels":{}},"f:spec":{"f:set":{},"f:items":{"k:{\"name\":\"i\"}":{"f:size":{}}}}}"#;
        assert_eq!(left(whole), r#"{"metadata":{},"spec":{"items":[{"name":"i"}]}}"#);
    }
}
