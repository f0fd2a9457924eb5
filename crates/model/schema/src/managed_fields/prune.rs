//! Last step of a merge: removes the fields that a manager applied before, and that nobody owns now. Each set
//! of fields is only valid in the version of its manager, so the document goes through all these versions.

use super::change::{ManagedFieldsError, Write};
use super::check::{Duplicates, check};
use super::managers::{ManagedFields, ManagedSet};
use super::shape::{FieldType, Root, Shape, item_element};
use super::{FieldSet, fields_of};
use crate::structural::Structural;
use crate::types::{ListType, Struct};
use pintle_meta::{KubernetesVersion, List, Map, UngatedChange, Value};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Removes from `merged` what only the previous apply, `last_set`, owned. `managers` have the new fields of the
/// applier.
///
/// Upstream: merge.Updater.prune
///
/// # Errors
/// Those of [`Write::convert`].
pub(super) fn prune(
    write: &Write<'_>,
    merged: Value,
    config: &Value,
    managers: &ManagedFields,
    last_set: &ManagedSet,
) -> Result<Value, ManagedFieldsError> {
    if keeps_all(write, managers, last_set) {
        return Ok(merged);
    }

    let version = last_set.api_version.as_str();
    let Some(schema) = write.versions.schema(version) else { return Ok(merged) };

    let merged = write.convert(&merged, write.api_version, version);
    let merged =
        merged.map_err(|error| error.within("failed to convert merged object to last applied version"))?;
    let schema = describing_schema(write, &schema, &merged);
    let last_set = last_set.fields.with_named_fields(schema);

    let mut documents = Documents {
        version,
        merged: merged.clone(),
        pruned: remove_fields(schema, &merged, &last_set, write.kubernetes),
    };
    for version in versions_of(managers, version) {
        let result = documents.add_back_owned(write, managers, version);
        result.map_err(|error| error.within("failed add back owned items"))?;
    }

    let pruned = write.convert(&documents.pruned, documents.version, version).map_err(|error| {
        error
            .within("failed add back dangling items: failed to convert pruned object to last applied version")
    })?;

    // Only fields that the applier owned can be removed.
    let removed =
        all_fields(schema, &merged).difference(&all_fields(schema, &pruned)).intersection(&last_set);
    let rest = remove_fields(schema, &merged, &removed, write.kubernetes);
    let rest = write.convert(&rest, version, write.api_version)?;
    let root = Root::of(write.schema);
    let custom = root.compiled.as_ref().and_then(|compiled| compiled.structural());
    Ok(with_applied_nulls(root.shape(), custom, &rest, config).unwrap_or(rest))
}

/// Turns an emptied map or list into null where the apply has null. `None` if there is no such place. For example,
/// `livenessProbe: null` has to remove the probe, because an empty probe is invalid.
/// A field stays empty if its `custom` schema would reject null.
fn with_applied_nulls(
    shape: Shape<'_>,
    custom: Option<&Arc<Structural>>,
    value: &Value,
    config: &Value,
) -> Option<Value> {
    match (shape, value, config) {
        (_, Value::Map(_) | Value::List(_), Value::Null) => {
            let accepts_null = !custom.is_some_and(|custom| custom.prunes_null());
            (value.is_empty() && accepts_null).then_some(Value::Null)
        }
        (_, Value::Map(members), Value::Map(applied)) => {
            let replace = |name: &str, member: &Value| {
                let custom = custom.and_then(|custom| custom.member(name));
                with_applied_nulls(shape.member(name)?.shape(), custom, member, applied.get(name)?)
            };
            members.replaced(replace).map(Value::Map)
        }
        (Shape::List(ty), Value::List(items), Value::List(applied)) => {
            let key = |item: &Value| item_element(ty, item).ok();
            let applied: BTreeMap<_, _> =
                applied.iter().filter_map(|item| Some((key(item)?, item))).collect();
            let replace = |item: &Value| {
                let custom = custom.and_then(|custom| custom.items.as_ref());
                with_applied_nulls(FieldType::of(&ty.item).shape(), custom, item, applied.get(&key(item)?)?)
            };
            items.replaced(replace).map(Value::List)
        }
        _ => None,
    }
}

/// The schema by which a converted document is pruned: that of its version, unless only that of the write has all its
/// fields. That happens when a CRD without a webhook gains a field in one version.
fn describing_schema<'a>(write: &Write<'a>, version_schema: &'a Struct, document: &Value) -> &'a Struct {
    if !version_schema.is_open() || std::ptr::eq(version_schema, write.schema) {
        return version_schema;
    }

    let describes = |schema: &&Struct| check(schema, document, Duplicates::Accepted).is_ok();
    [version_schema, write.schema].into_iter().find(describes).unwrap_or(version_schema)
}

/// Whether the manager still applies all fields, so that nothing is removed.
fn keeps_all(write: &Write<'_>, managers: &ManagedFields, last_set: &ManagedSet) -> bool {
    let current = managers.0.get(&write.writer(true));
    current.is_some_and(|current| {
        last_set.api_version == write.api_version && last_set.fields.is_subset(&current.fields)
    })
}

/// Versions of the managers' sets. That of the previous apply is first, because a conversion may need fields
/// that were removed in it.
fn versions_of<'a>(managers: &'a ManagedFields, first: &str) -> Vec<&'a str> {
    let mut versions: Vec<&str> =
        managers.0.values().map(|manager_set| manager_set.api_version.as_str()).collect();
    versions.sort_by_key(|version| (*version != first, *version));
    versions.dedup();
    versions
}

/// A document before and after the removal of fields, both in one version.
struct Documents<'a> {
    version: &'a str,
    merged: Value,
    pruned: Value,
}

impl<'a> Documents<'a> {
    /// Converts the documents to `version`, and restores the fields that its managers own.
    ///
    /// Upstream: merge.Updater.addBackOwnedItemsForVersion
    fn add_back_owned(
        &mut self,
        write: &Write<'_>,
        managers: &ManagedFields,
        version: &'a str,
    ) -> Result<(), ManagedFieldsError> {
        let Some(schema) = write.versions.schema(version) else { return Ok(()) };
        let convert = |document: &Value, name: &str| {
            write.convert(document, self.version, version).map_err(|error| {
                error.within(&format!("failed to convert {name} object at version {version}"))
            })
        };
        let merged = convert(&self.merged, "merged")?;
        let pruned = convert(&self.pruned, "pruned")?;
        let schema = describing_schema(write, &schema, &merged);

        let sets = managers.0.values().filter(|manager_set| manager_set.api_version == version);
        let managed = sets.fold(FieldSet::new(), |all, manager_set| all.union(manager_set.fields.clone()));
        let kept = all_fields(schema, &pruned).union(managed.with_named_fields(schema));
        let pruned =
            remove_fields(schema, &merged, &all_fields(schema, &merged).difference(&kept), write.kubernetes);

        *self = Documents { version, merged, pruned };
        Ok(())
    }
}

/// All fields of a document, with the structs that contain them.
fn all_fields(schema: &Struct, document: &Value) -> FieldSet {
    fields_of(schema, document).with_named_fields(schema)
}

/// `document` of type `ty` without the fields in `set`. Maps and lists that become empty turn into null, so that an
/// apply can clear a struct that has required fields. As Kubernetes 1.36, they stay. Like
/// structured-merge-diff's typed.RemoveItems.
fn remove_fields(ty: &Struct, document: &Value, set: &FieldSet, version: KubernetesVersion) -> Value {
    match document.as_map() {
        Some(map) if !set.is_empty() => Value::Map(remove_members(Root::of(ty).shape(), map, set, version)),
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
        (Shape::Struct(..) | Shape::Map(_), Value::Map(_)) if field_type.is_atomic() => Value::map(),
        (shape @ (Shape::Struct(..) | Shape::Map(_) | Shape::Any), Value::Map(map)) => {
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
                let keeps_empty = UngatedChange::ApplyKeepsEmptiedCollections.applies(version);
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
    fn maps_that_become_empty_stay_only_in_1_36() {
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
            [null.as_str(), null.as_str(), empty, null.as_str()]
        );

        let containers = r#"{"f:metadata":{"f:labels":{}},"f:spec":{"f:set":{},"f:items":{"k:{\"name\":\"i\"}":{"f:size":{}}}}}"#;
        assert_eq!(without(containers, 36), r#"{"metadata":{},"spec":{"items":[{"name":"i"}]}}"#);
    }
}
