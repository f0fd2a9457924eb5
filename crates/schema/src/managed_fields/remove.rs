//! Removal of fields from a document. Like structured-merge-diff's typed.RemoveItems.

use super::FieldSet;
use super::shape::{FieldType, Shape, item_element};
use crate::types::{ListType, Struct};
use pintle_meta::{KubernetesVersion, List, Map, Value};

/// `document` of type `ty` without the fields in `set`. Maps and lists that become empty turn into null, so that an
/// apply can clear a struct that has required fields. As Kubernetes 1.35 and 1.36, they stay.
pub(super) fn remove_fields(
    ty: &Struct,
    document: &Value,
    set: &FieldSet,
    version: KubernetesVersion,
) -> Value {
    match document.as_map() {
        Some(map) if !set.is_empty() => Value::Map(remove_members(Shape::Struct(ty), map, set, version)),
        _ => document.clone(),
    }
}

/// `value` without the fields in `set`.
fn remove_from_value(
    field_type: FieldType<'_>,
    value: &Value,
    set: &FieldSet,
    version: KubernetesVersion,
) -> Value {
    match (field_type.shape(), value) {
        (Shape::List(ty), Value::List(list)) if !field_type.is_atomic() => {
            Value::List(remove_items(ty, list, set, version))
        }
        (Shape::List(_) | Shape::Any, Value::List(_)) => Value::List(List::new()),
        (Shape::Struct(_) | Shape::Map(_), Value::Map(_)) if field_type.is_atomic() => Value::map(),
        (shape @ (Shape::Struct(_) | Shape::Map(_) | Shape::Any), Value::Map(map)) => {
            Value::Map(remove_members(shape, map, set, version))
        }
        _ => value.clone(),
    }
}

fn remove_items(ty: &ListType, list: &List, set: &FieldSet, version: KubernetesVersion) -> List {
    let mut kept = List::new();
    for item in list {
        match item_element(ty, item).ok().and_then(|element| set.node(&element)) {
            None => kept.push(item.clone()),
            Some(node) if node.member => {}
            Some(node) => {
                kept.push(remove_from_value(FieldType::of(&ty.item), item, &node.children, version))
            }
        }
    }
    kept
}

/// One pass over the members: single removals would take quadratic time in a large map.
fn remove_members(shape: Shape<'_>, map: &Map, set: &FieldSet, version: KubernetesVersion) -> Map {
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
                let rest = remove_from_value(field_type, value, &node.children, version);
                let is_emptied = matches!(rest, Value::Map(_) | Value::List(_)) && rest.is_empty();
                let keeps_empty = matches!(version.minor(), 35 | 36);
                *value = if is_emptied && !keeps_empty { Value::Null } else { rest };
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
    fn maps_that_become_empty_stay_only_in_1_35_and_1_36() {
        let document = parse(
            br#"{"metadata":{"labels":{"a":"b"}},"spec":{"set":["p"],"items":[{"name":"i","size":1}]}}"#,
        );
        let without = |set: &str, minor: u8| {
            let set = fields_v1::from_document(&parse(set.as_bytes()).unwrap()).unwrap();
            let rest =
                remove_fields(&kind(), document.as_ref().unwrap(), &set, KubernetesVersion::new(minor));
            String::from_utf8(to_json(&rest)).unwrap()
        };

        let leaves = r#"{"f:metadata":{"f:labels":{"f:a":{}}},"f:spec":{"f:set":{"v:\"p\"":{}}}}"#;
        let empty = r#"{"metadata":{"labels":{}},"spec":{"set":[],"items":[{"name":"i","size":1}]}}"#;
        let null = empty.replace("{}", "null").replace("[]", "null");
        assert_eq!(
            [34, 35, 36, 37].map(|minor| without(leaves, minor)),
            [null.as_str(), empty, empty, null.as_str()]
        );

        let containers = r#"{"f:metadata":{"f:labels":{}},"f:spec":{"f:set":{},"f:items":{"k:{\"name\":\"i\"}":{"f:size":{}}}}}"#;
        assert_eq!(without(containers, 36), r#"{"metadata":{},"spec":{"items":[{"name":"i"}]}}"#);
    }
}
