//! Uniqueness of the items of sets, and of the keys of lists of type `map`.

use super::push_member;
use super::schema::{AdditionalProperties, ListType, Structural};
use crate::decode::sorted;
use crate::validation::ErrorList;
use pintle_meta::value::write_json;
use pintle_meta::{FieldError, Str, Value};
use std::collections::HashMap;

/// Errors of duplicates in sets and maps. None if `old`, the object that an update replaces, has duplicates too.
///
/// Upstream: apiserver/schema/listtype.ValidateListSetsAndMaps
pub fn validate_lists(schema: &Structural, object: &Value, old: Option<&Value>, errors: &mut ErrorList) {
    let mut found = ErrorList::new();
    walk(schema, object, &mut String::new(), &mut found);
    if found.is_empty() {
        return;
    }
    let mut of_old = ErrorList::new();
    if let Some(old) = old {
        walk(schema, old, &mut String::new(), &mut of_old);
    }
    if of_old.is_empty() {
        errors.extend(found);
    }
}

fn walk(schema: &Structural, value: &Value, path: &mut String, errors: &mut ErrorList) {
    if !schema.contains.unique_lists || errors.is_full() {
        return;
    }
    let length = path.len();
    match value {
        Value::Map(map) => {
            if let Some(AdditionalProperties::Schema(schema)) = &schema.additional_properties {
                for (key, value) in map.iter() {
                    path.push_str(&format!("[{key}]"));
                    walk(schema, value, path, errors);
                    path.truncate(length);
                }
            }
            for (key, value) in map.iter() {
                if let Some(schema) = schema.property(key) {
                    push_member(path, key);
                    walk(schema, value, path, errors);
                    path.truncate(length);
                }
            }
        }
        Value::List(list) => {
            match schema.list_type {
                ListType::Atomic => {}
                ListType::Set => {
                    let error =
                        |index: usize| FieldError::duplicate(format!("{path}[{index}]"), &list[index]);
                    errors.extend(duplicates(list.iter().map(Some)).into_iter().map(error));
                }
                ListType::Map => keyed(schema, list, path, errors),
            }
            let Some(items) = &schema.items else { return };
            for (index, item) in list.iter().enumerate() {
                path.push_str(&format!("[{index}]"));
                walk(items, item, path, errors);
                path.truncate(length);
            }
        }
        _ => {}
    }
}

/// Upstream: apiserver/schema/listtype.validateListMap
fn keyed(schema: &Structural, list: &[Value], path: &str, errors: &mut ErrorList) {
    let is_other = |item: &Value| !matches!(item, Value::Null | Value::Map(_));
    if let Some(index) = list.iter().position(is_other) {
        let detail = "must be an object for an array of list-type map";
        return errors.push(FieldError::invalid(format!("{path}[{index}]"), &list[index], detail));
    }
    let key = |item: &Value| -> Value {
        // By its members, because a schema can have far more keys than an item has members.
        let members = item.as_map().into_iter().flat_map(|map| map.iter());
        let mut keys: Vec<(&Str, &Value)> =
            members.filter(|(name, _)| schema.key_positions.contains_key(*name)).collect();
        keys.sort_by_key(|(name, _)| schema.key_positions[*name]);
        Value::Map(keys.into_iter().map(|(name, value)| (name.clone(), value.clone())).collect())
    };
    let repeated = match schema.list_map_keys.as_slice() {
        [name] => duplicates(list.iter().map(|item| item.get(name))),
        _ => {
            let keys: Vec<Value> = list.iter().map(key).collect();
            duplicates(keys.iter().map(Some))
        }
    };
    let error = |index: usize| FieldError::duplicate(format!("{path}[{index}]"), &key(&list[index]));
    errors.extend(repeated.into_iter().map(error));
}

/// Indexes of the second appearance of each value. Missing values are equal to each other.
///
/// Upstream: apiserver/schema/listtype.validateListSet
fn duplicates<'a>(values: impl ExactSizeIterator<Item = Option<&'a Value>>) -> Vec<usize> {
    if values.len() < 2 {
        return Vec::new();
    }
    let (mut seen, mut found) = (HashMap::with_capacity(values.len()), Vec::new());
    for (index, value) in values.enumerate() {
        let times = seen.entry(value.map(identity)).or_insert(0_u32);
        *times += 1;
        if *times == 2 {
            found.push(index);
        }
    }
    found
}

/// Text that only equal values have: JSON with sorted members. An integer is no float, except inside of lists and maps.
fn identity(value: &Value) -> Vec<u8> {
    let mut text = Vec::new();
    write_json(sorted(value).as_ref().unwrap_or(value), &mut text);
    if matches!(value, Value::Float(_)) {
        text.push(b'f');
    }
    text
}
