//! Metadata fields that the server sets, by the rules of k8s.io/apiserver's registry/rest.

use crate::decode::set_field;
use crate::resource::{Generation, StrategyFlags};
use crate::types::Struct;
use crate::validation::FieldValue;
use pintle_meta::value::to_json;
use pintle_meta::{List, Map, Object, ObjectMut, Str, Value};
use std::collections::HashSet;

/// Fields that only the server sets.
const SYSTEM_FIELDS: [&str; 5] =
    ["creationTimestamp", "uid", "deletionTimestamp", "deletionGracePeriodSeconds", "selfLink"];

/// Fields that the garbage collector changes.
const GC_FIELDS: [&str; 4] = ["ownerReferences", "finalizers", "selfLink", "managedFields"];

/// Sets a metadata field at its position in Go's JSON.
pub fn set_meta(schema: &Struct, object: &mut Value, key: &str, value: impl Into<Value>) {
    let meta_type = schema.field("metadata").and_then(|(_, field)| field.ty.as_struct());
    let Some(meta) = object.entry_at(&["metadata"]) else { return };
    if meta.is_null() {
        *meta = Value::map();
    }
    let Value::Map(meta) = meta else { return };

    if let Some(meta_type) = meta_type {
        set_field(meta_type, meta, key, value.into());
    } else {
        meta.insert(key, value.into());
    }
}

/// Removes the system fields that a client sent with a create. Generation and resourceVersion stay.
pub fn wipe_system(object: &mut Value) {
    let is_system = |key: &Str| SYSTEM_FIELDS.contains(&key.as_str());
    if object.metadata().is_some_and(|metadata| metadata.keys().any(is_system)) {
        for key in SYSTEM_FIELDS {
            object.remove_meta(key);
        }
    }
}

/// Whether an update changes nothing but what the garbage collector changes. Such an update grants no rights.
///
/// Upstream: rbac.IsOnlyMutatingGCFields
pub fn changes_only_garbage_collection(object: &Value, old: &Value) -> bool {
    let without_gc_fields = |object: &Value| {
        let mut object = object.clone();
        for field in GC_FIELDS {
            object.remove_meta(field);
        }
        object
    };
    without_gc_fields(object) == without_gc_fields(old)
}

/// Sets uid, creation timestamp and first generation of a new object.
pub fn begin_create(schema: &Struct, strategy: &StrategyFlags, object: &mut Value, uid: String, now: &str) {
    // The storage key has the text of the name, and kube-apiserver finds the object only if both are equal.
    if let Some(name @ Value::Lossy(_)) = object.at(&["metadata", "name"]) {
        let name = name.plain().clone();
        set_meta(schema, object, "name", name);
    }

    set_meta(schema, object, "uid", uid);
    set_meta(schema, object, "creationTimestamp", now);
    if let Generation::Managed { starts_at_one: true, .. } = strategy.generation {
        set_meta(schema, object, "generation", 1);
    }
}

/// Restores the system fields of `old`, which no update can change.
pub fn begin_update(schema: &Struct, object: &mut Value, old: &Value) {
    object.remove_meta("selfLink");

    // A name with the same text may have other bytes.
    if object.name() == old.name() {
        restore_meta(schema, object, old, "name");
    }

    restore_meta(schema, object, old, "generation");
    if object.uid().is_empty() {
        restore_meta(schema, object, old, "uid");
    }
    restore_meta(schema, object, old, "creationTimestamp");

    if old.deletion_timestamp().is_some() {
        restore_meta(schema, object, old, "deletionTimestamp");
    }
    if old.deletion_grace_period_seconds().is_some() && object.deletion_grace_period_seconds().is_none() {
        restore_meta(schema, object, old, "deletionGracePeriodSeconds");
    }
}

/// Sets a metadata field to its value in `old`, or removes it. Metadata that has this value is not copied.
pub fn restore_meta(schema: &Struct, object: &mut Value, old: &Value, key: &str) {
    let old_value = old["metadata"].get(key);
    if object["metadata"].get(key) == old_value {
        return;
    }

    if let Some(value) = old_value {
        set_meta(schema, object, key, value.clone());
    } else {
        object.remove_meta(key);
    }
}

/// Increments the generation if one of its fields changed.
pub fn bump_generation(schema: &Struct, strategy: &StrategyFlags, object: &mut Value, old: &Value) {
    let Generation::Managed { bumped_by, .. } = &strategy.generation else { return };
    if bumped_by.iter().any(|member| field_differs(schema, member, object, old)) {
        set_meta(schema, object, "generation", old.generation() + 1);
    }
}

/// Whether a field changed. The unit of a quantity does not matter.
fn field_differs(schema: &Struct, member: &str, object: &Value, old: &Value) -> bool {
    let object = FieldValue::root(object, schema);
    let old = FieldValue::root(old, schema);

    let differs = |member: &str| !object.get(member).is_equal(&old.get(member));
    if member != "*" {
        return differs(member);
    }

    let counts_for_generation = |name: &str| !matches!(name, "kind" | "apiVersion" | "metadata" | "status");
    let names = [object, old].into_iter().filter_map(|object| object.value().as_map()).flat_map(Map::keys);
    names.into_iter().any(|name| counts_for_generation(name) && differs(name))
}

/// Removes duplicate owner references and returns the uid of each. Like kube-apiserver's dedupOwnerReferences.
pub fn dedup_owner_references(object: &mut Value) -> Vec<Str> {
    let references = object.owner_references();
    if references.len() < 2 {
        return Vec::new();
    }

    let mut seen = HashSet::new();
    let mut kept = List::new();
    let mut removed = Vec::new();
    for reference in references {
        if seen.insert(to_json(reference)) {
            kept.push(reference.clone());
        } else {
            removed.push(Str::from(reference.text_at(&["uid"])));
        }
    }

    if !removed.is_empty() {
        object.set_meta("ownerReferences", kept);
    }
    removed
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::parse;

    #[test]
    fn removes_duplicate_owner_references() {
        let text = br#"{"metadata":{"ownerReferences":[{"uid":"a"},{"uid":"b"},{"uid":"a"},{"uid":"a","name":"x"},{"uid":"a"}]}}"#;
        let mut object = parse(text).unwrap();
        assert_eq!(dedup_owner_references(&mut object), ["a", "a"]);
        assert_eq!(object.owner_references().len(), 3);
    }
}
