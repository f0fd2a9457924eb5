//! Merge of a configuration into an object without a field manager, for mutating admission policies.

use super::check::{Duplicates, check};
use super::merge::merge;
use super::shape::{FieldType, Shape};
use crate::Struct;
use pintle_meta::Value;

/// Merges `config` into `object` as server-side apply does. The result is not in canonical form.
///
/// Upstream: patch.ApplyStructuredMergeDiff
///
/// # Errors
/// kube-apiserver's text, also if `config` has an atomic value: it would replace all that the object has there.
pub fn merge_configuration(ty: &Struct, object: &Value, config: &Value) -> Result<Value, String> {
    check(ty, config, Duplicates::Rejected)
        .map_err(|error| format!("failed to convert patch object to typed object: {error}"))?;

    let mut atomics = Vec::new();
    find_atomics_below(Shape::Struct(ty), config, "", &mut atomics);
    if !atomics.is_empty() {
        let atomics = atomics.join(", ");
        return Err(format!(
            "invalid ApplyConfiguration: may not mutate atomic arrays, maps or structs: {atomics}"
        ));
    }

    check(ty, object, Duplicates::Accepted)
        .map_err(|error| format!("failed to convert original object to typed object: {error}"))?;
    let merged = merge(ty, object, config).map_err(|error| format!("failed to merge patch: {error}"))?;
    Ok(merged.unwrap_or_else(|| object.clone()))
}

/// Upstream: patch.findAtomics, which does not look into the values of maps
fn find_atomics_below(shape: Shape<'_>, value: &Value, path: &str, atomics: &mut Vec<String>) {
    let mut visit = |field_type: FieldType<'_>, value: &Value, path: String| {
        let is_container = matches!(value, Value::Map(_) | Value::List(_));
        if is_container && field_type.is_atomic() {
            atomics.push(path.clone());
        }
        find_atomics_below(field_type.shape(), value, &path, atomics);
    };

    match (shape, value) {
        (Shape::Struct(_), Value::Map(members)) => {
            for (name, member) in members.iter().filter(|(name, _)| shape.has_field(name)) {
                if let Some(field_type) = shape.member(name) {
                    visit(field_type, member, format!("{path}.{name}"));
                }
            }
        }
        (Shape::List(list), Value::List(items)) => {
            for (index, item) in items.iter().enumerate() {
                visit(FieldType::of(&list.item), item, format!("{path}[{index}]"));
            }
        }
        _ => {}
    }
}
