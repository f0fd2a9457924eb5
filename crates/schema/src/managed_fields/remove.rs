//! Removal of fields from a document. Like structured-merge-diff's typed.RemoveItems.

use super::FieldSet;
use super::shape::{FieldType, Shape, item_element};
use crate::types::{ListType, Struct};
use pintle_meta::{List, Map, Value};

/// `document` of type `ty` without the fields in `set`. Maps and lists that become empty stay.
pub(super) fn remove(ty: &Struct, document: &Value, set: &FieldSet) -> Value {
    match document.as_map() {
        Some(map) if !set.is_empty() => Value::Map(remove_members(Shape::Struct(ty), map, set)),
        _ => document.clone(),
    }
}

/// `value` without the fields in `set`.
fn remove_from_value(field_type: FieldType<'_>, value: &Value, set: &FieldSet) -> Value {
    match (field_type.shape(), value) {
        (Shape::List(ty), Value::List(list)) if !field_type.is_atomic() => {
            Value::List(remove_items(ty, list, set))
        }
        (Shape::List(_) | Shape::Any, Value::List(_)) => Value::List(List::new()),
        (Shape::Struct(_) | Shape::Map(_), Value::Map(_)) if field_type.is_atomic() => Value::map(),
        (shape @ (Shape::Struct(_) | Shape::Map(_) | Shape::Any), Value::Map(map)) => {
            Value::Map(remove_members(shape, map, set))
        }
        _ => value.clone(),
    }
}

fn remove_items(ty: &ListType, list: &List, set: &FieldSet) -> List {
    let mut kept = List::new();
    for item in list {
        match item_element(ty, item).ok().and_then(|element| set.node(&element)) {
            None => kept.push(item.clone()),
            Some(node) if node.member => {}
            Some(node) => kept.push(remove_from_value(FieldType::of(&ty.item), item, &node.children)),
        }
    }
    kept
}

/// One pass over the members: single removals would take quadratic time in a large map.
fn remove_members(shape: Shape<'_>, map: &Map, set: &FieldSet) -> Map {
    let mut kept = map.clone();
    // An unchanged map stays shared in memory.
    if !set.names().any(|name| map.contains_key(name)) {
        return kept;
    }

    kept.retain(|name, value| match set.named(name) {
        None => true,
        Some(node) if node.member => false,
        Some(node) => {
            if let Some(field_type) = shape.member(name) {
                *value = remove_from_value(field_type, value, &node.children);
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
        let without = |set: &str| {
            let set = fields_v1::from_document(&parse(set.as_bytes()).unwrap()).unwrap();
            String::from_utf8(to_json(&remove(&kind(), document.as_ref().unwrap(), &set))).unwrap()
        };

        let leaves = r#"{"f:metadata":{"f:labels":{"f:a":{}}},"f:spec":{"f:set":{"v:\"p\"":{}}}}"#;
        let empty = r#"{"metadata":{"labels":{}},"spec":{"set":[],"items":[{"name":"i","size":1}]}}"#;
        assert_eq!(without(leaves), empty);

        let containers = r#"{"f:metadata":{"f:labels":{}},"f:spec":{"f:set":{},"f:items":{"k:{\"name\":\"i\"}":{"f:size":{}}}}}"#;
        assert_eq!(without(containers), r#"{"metadata":{},"spec":{"items":[{"name":"i"}]}}"#);
    }
}
