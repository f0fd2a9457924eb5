//! Invariants of an object and its managed fields.

use pintle_meta::Value;
use pintle_schema::Struct;
use pintle_schema::managed_fields::{FieldSet, ManagedFields, PathElement};

/// Fields that managed fields never contain.
const UNOWNED: [&str; 8] = [
    "apiVersion",
    "kind",
    "metadata",
    "metadata.name",
    "metadata.namespace",
    "metadata.uid",
    "metadata.resourceVersion",
    "metadata.creationTimestamp",
];

/// Managed fields that `object` does not have.
pub fn owned_but_absent(schema: &Struct, object: &Value) -> Vec<String> {
    let existing = pintle_schema::managed_fields::fields_of(schema, object);
    let mut absent = Vec::new();
    for (manager, owned) in &ManagedFields::of(object).0 {
        owned.fields.each_path(&mut |path| {
            if !field_exists(&existing, object, path) {
                absent.push(format!("{} manages {}, which does not exist", manager.name, text(path)));
            }
        });
    }
    absent
}

/// Fields that `sent` sets and `object` has, but `manager` does not manage. Values of the zero object don't count,
/// because no client set them.
pub fn set_but_not_owned(
    schema: &Struct,
    sent: &Value,
    object: &Value,
    manager: &str,
    cannot_change: &FieldSet,
) -> Vec<String> {
    let set = pintle_schema::managed_fields::fields_of(schema, sent);
    let set = set.difference(&FieldSet::of_names(UNOWNED)).recursive_difference(cannot_change);
    let untouched = pintle_schema::decode::zero(schema);

    let mut missing = Vec::new();
    set.each_path(&mut |path| {
        let value = value_at(object, path);
        if value.is_some() && value != value_at(&untouched, path) && !owns(object, manager, path) {
            missing.push(format!("{manager} set {} but does not manage it", text(path)));
        }
    });
    missing
}

/// Whether `manager` manages the field at `path`.
pub fn owns(object: &Value, manager: &str, path: &[PathElement]) -> bool {
    ManagedFields::of(object)
        .0
        .iter()
        .any(|(found, owned)| found.name == manager && owned.fields.contains(path))
}

/// Whether `object` has the field. `existing` also finds list items by keys that have their default value.
fn field_exists(existing: &FieldSet, object: &Value, path: &[PathElement]) -> bool {
    existing.contains(path) || value_at(object, path).is_some()
}

/// Value of `object` at a path of managed fields.
pub fn value_at<'a>(object: &'a Value, path: &[PathElement]) -> Option<&'a Value> {
    path.iter().try_fold(object, |value, element| match element {
        PathElement::Field(name) => value.get(name),
        PathElement::Key(fields) => value.as_list()?.iter().find(|item| {
            fields.iter().all(|(name, wanted)| item.get(name).is_none_or(|found| found == wanted))
        }),
        PathElement::Value(wanted) => value.as_list()?.iter().find(|item| *item == wanted),
        PathElement::Index(index) => value.as_list()?.get(usize::try_from(*index).ok()?),
    })
}

fn text(path: &[PathElement]) -> String {
    path.iter().map(ToString::to_string).collect()
}
