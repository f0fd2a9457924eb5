//! Patches that turn one object into another, with random additions that only their format has.

use super::values::Values;
use crate::tree;
use pintle_meta::{Map, Value};
use rand::Rng;
use rand::seq::{IndexedRandom, SliceRandom};

/// JSON merge patch (RFC 7386).
pub(super) fn merge(old: &Value, new: &Value) -> Value {
    let (Some(old), Some(new)) = (old.as_map(), new.as_map()) else { return new.clone() };

    let mut patch = Map::new();
    for key in old.keys().filter(|key| !new.contains_key(key)) {
        patch.insert(key.clone(), Value::Null);
    }
    for (key, value) in new.iter().filter(|(key, value)| old.get(key) != Some(*value)) {
        patch.insert(key.clone(), merge(old.get(key).unwrap_or(&Value::Null), value));
    }
    patch.into()
}

/// Strategic merge patch: the merge patch, in half of the cases with a directive somewhere.
pub(super) fn strategic(old: &Value, new: &Value, values: &mut Values<'_>) -> Value {
    let mut patch = merge(old, new);
    let paths = tree::paths(&patch);
    for _ in 0..values.rng.random_range(0..4) {
        let Some((key, parent)) = paths.choose(&mut values.rng).and_then(|path| path.split_last()) else {
            break;
        };
        if let Some(Value::Map(map)) = tree::get_mut(&mut patch, parent) {
            add_directive(map, key, values);
        }
    }
    patch
}

/// Adds a directive about the entry `key`.
fn add_directive(map: &mut Map, key: &str, values: &mut Values<'_>) {
    let mut items = map.get(key).map_or(&[][..], |value| value.items_at(&[])).to_vec();
    items.shuffle(&mut values.rng);

    match values.rng.random_range(0..4) {
        0 if !items.is_empty() => {
            map.insert(format!("$setElementOrder/{key}"), Value::from_iter(items));
        }
        1 if !items.is_empty() => {
            map.insert(format!("$deleteFromPrimitiveList/{key}"), Value::from_iter(items.pop()));
        }
        2 if !items.is_empty() => {
            items.push(Value::from([("$patch", values.expand("patchDirective"))]));
            map.insert(key, Value::from_iter(items));
        }
        0 => {
            let keys: Value = map.keys().map(|key| Value::from(key.clone())).collect();
            map.insert("$retainKeys", keys);
        }
        1 => {
            map.insert("$patch", values.expand("patchDirective"));
        }
        _ => {}
    }
}

/// JSON patch (RFC 6902), sometimes with an operation on random paths.
pub(super) fn json(old: &Value, new: &Value, values: &mut Values<'_>) -> Value {
    let mut operations = Vec::new();
    add_operations("", old, new, &mut operations);

    if values.rng.random_bool(0.4) {
        let paths = tree::paths(new);
        let mut operation = values.expand("jsonPatchOperation");
        for key in ["from", "path"] {
            let path = paths.choose(&mut values.rng).into_iter().flatten();
            let path = path.fold(String::new(), |parent, key| pointer(&parent, key));
            tree::set(&mut operation, &[key], path + values.expand("pointerSuffix").text_at(&[]));
        }
        operations.push(operation);
    }
    operations.into_iter().collect()
}

fn add_operations(path: &str, old: &Value, new: &Value, operations: &mut Vec<Value>) {
    let operation = |name: &str, path: &str, value: &Value| {
        Value::from([("op", name.into()), ("path", path.into()), ("value", value.clone())])
    };

    match (old, new) {
        _ if old == new => {}
        (Value::Map(old), Value::Map(new)) => {
            for key in old.keys().filter(|key| !new.contains_key(key)) {
                operations.push(Value::from([("op", "remove".into()), ("path", pointer(path, key).into())]));
            }
            for (key, value) in new.iter() {
                match old.get(key) {
                    Some(before) => add_operations(&pointer(path, key), before, value, operations),
                    None => operations.push(operation("add", &pointer(path, key), value)),
                }
            }
        }
        (Value::List(old), Value::List(new)) if old.len() == new.len() => {
            for (index, (before, value)) in old.iter().zip(new.iter()).enumerate() {
                add_operations(&format!("{path}/{index}"), before, value, operations);
            }
        }
        _ => operations.push(operation("replace", path, new)),
    }
}

fn pointer(parent: &str, key: &str) -> String {
    format!("{parent}/{}", key.replace('~', "~0").replace('/', "~1"))
}
