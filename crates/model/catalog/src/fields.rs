//! Editing of objects in canonical form: fields are in the order in which Go prints them.

use crate::catalog;
use pintle_meta::value::parse;
use pintle_meta::{Map, Object, Value};
use pintle_schema::object_meta::restore_meta;
use pintle_schema::types::Type;
use pintle_schema::{Struct, decode};

/// Type with this OpenAPI name, with the fields of the default Kubernetes version.
///
/// # Panics
/// If there is no such type. The names are in the code, and tested.
pub fn definition(openapi_name: &str) -> &'static Struct {
    catalog().definition(openapi_name).expect("a type name in code is one of the facts")
}

/// Sets a field of a struct of type `ty`. Other values than maps are ignored.
pub(crate) fn set(ty: &Struct, object: &mut Value, name: &str, value: impl Into<Value>) {
    if let Value::Map(map) = object {
        decode::set_field(ty, map, name, value.into());
    }
}

/// Value at `path`, for editing; `None` if a parent is missing. Check first whether an edit is needed: this copies
/// shared values.
pub(crate) fn at_mut<'a>(object: &'a mut Value, path: &[&str]) -> Option<&'a mut Value> {
    path.iter().try_fold(object, |value, key| value.as_map_mut()?.get_mut(key))
}

/// Items of the list at `path`, for editing; none if there is no list.
pub fn items_mut<'a>(object: &'a mut Value, path: &[&str]) -> &'a mut [Value] {
    match at_mut(object, path) {
        Some(Value::List(items)) => items.make_mut(),
        _ => &mut [],
    }
}

/// Sets the value at `path` of an object of type `ty`. Missing structs are created.
pub fn set_at(ty: &Struct, object: &mut Value, path: &[&str], value: impl Into<Value>) {
    let Value::Map(map) = object else { return };
    match path {
        [] => {}
        [last] => decode::set_field(ty, map, last, value.into()),
        [first, rest @ ..] => {
            let Some((_, field)) = ty.field(first) else { return };
            if map.get(first).is_none_or(Value::is_null) {
                let zero = field.ty.as_struct().map_or_else(Value::map, |ty| decode::zero(ty));
                decode::set_field(ty, map, first, zero);
            }

            let Some(inner) = map.get_mut(first) else { return };
            match &field.ty {
                Type::Struct(ty) => set_at(ty, inner, rest, value),
                _ => insert(inner, rest, value.into()),
            }
        }
    }
}

/// Sets the value at `path`, and creates its parents. Unlike [`set_at`], it does not keep the order of the fields: the
/// caller of a conversion restores that.
pub(crate) fn put(object: &mut Value, path: &[&str], value: impl Into<Value>) {
    if let Some(entry) = object.entry_at(path) {
        *entry = value.into();
    }
}

/// Sets a key of a map, which is sorted by key.
fn insert(map: &mut Value, path: &[&str], value: Value) {
    if let (Value::Map(map), [key]) = (map, path) {
        map.insert(*key, value);
        map.sort();
    }
}

/// Sets the status to that of `old`, or to an empty one. For kinds in which a write of the whole object can not change
/// the status, but its field manager still gets the fields.
pub(crate) fn keep_status(ty: &Struct, object: &mut Value, old: Option<&Value>) {
    let status = old.map_or_else(Value::map, |old| old["status"].clone());
    set(ty, object, "status", status);
}

/// Restores annotations from `old`, and removes those that it lacks. For annotations that stand for a field of the spec
/// or status, which a write of the other part can't change.
pub(crate) fn keep_annotations(object: &mut Value, old: &Value, names: &[&str]) {
    for name in names {
        let path = ["metadata", "annotations", name];
        let Some(old_value) = old.at(&path) else {
            object.take_at(&path);
            continue;
        };

        if object.at(&path) != Some(old_value)
            && let Some(entry) = object.entry_at(&path)
        {
            *entry = old_value.clone();
        }
    }
}

/// Restores the metadata that a write through a subresource can not change.
///
/// Upstream: metav1.ResetObjectMetaForStatus
pub(crate) fn keep_metadata(ty: &Struct, object: &mut Value, old: &Value) {
    for key in ["deletionTimestamp", "generation", "labels", "annotations", "finalizers", "ownerReferences"] {
        restore_meta(ty, object, old, key);
    }
}

/// Increments the generation if a field changed in any way. Most kinds ignore equivalent values, but a few use Go's
/// reflect.DeepEqual, to which an empty list is not nil: each write of `ingress: []` is a change.
pub(crate) fn bump_when_unequal(ty: &Struct, object: &mut Value, old: &Value, member: &str) {
    if object.get(member) != old.get(member) {
        set_at(ty, object, &["metadata", "generation"], old.generation() + 1);
    }
}

/// Decodes a JSON list like Go, which ignores the case of names; `None` if Go returns an error.
pub(crate) fn read_list(text: &str, item: &Struct) -> Option<Vec<Value>> {
    match parse(text.as_bytes()).ok()? {
        Value::Null => Some(Vec::new()),
        Value::List(items) => items.iter().map(|value| read(value.clone(), item)).collect(),
        _ => None,
    }
}

/// [`read_list`] for one struct.
pub(crate) fn read(value: Value, ty: &Struct) -> Option<Value> {
    decode::value(canonical_names(value, ty), ty).ok().map(|decoded| decoded.value)
}

/// Object with the field names of its type, which Go's encoding/json reads in any case.
pub fn canonical_names(value: Value, ty: &Struct) -> Value {
    let Value::Map(mut members) = value else { return value };

    let mut renamed = Map::with_capacity(members.len());
    for (key, value) in members.take() {
        let exact = ty.field(&key).map(|(_, field)| field);
        let field = exact.or_else(|| ty.fields().iter().find(|field| field.name.eq_ignore_ascii_case(&key)));
        match field {
            Some(field) => renamed.insert(field.name.clone(), canonical_names_below(value, &field.ty)),
            None => renamed.insert(key, value),
        };
    }
    Value::Map(renamed)
}

fn canonical_names_below(value: Value, ty: &Type) -> Value {
    match (value, ty) {
        (value, Type::Struct(ty)) => canonical_names(value, ty),
        (Value::List(mut items), Type::List(list)) => {
            items.take().map(|item| canonical_names_below(item, &list.item)).collect()
        }
        (value, _) => value,
    }
}
