//! Strategic merge patch: a merge patch that depends on the type. Lists of objects are merged by a key, lists of
//! primitives are united, and there are directives (`$patch`, `$retainKeys`, `$setElementOrder/F`,
//! `$deleteFromPrimitiveList/F`). Results and errors are those of apimachinery's strategicpatch package.

mod identity;
mod list;
mod order;
mod schema;
mod text;

pub use text::go_map_text;

use super::{PatchError, parse_object};
use crate::edit::{self, Edit};
use crate::types::Struct;
use list::merge_slice;
use pintle_meta::{List, Map, Str, Value};
use schema::Schema;
use std::collections::HashSet;
use std::mem::{discriminant, take};
use text::{go_string_text, go_type};

const DIRECTIVE: &str = "$patch";
const RETAIN_KEYS: &str = "$retainKeys";
const SET_ORDER: &str = "$setElementOrder";
const DELETE_PRIMITIVES: &str = "$deleteFromPrimitiveList";

/// Parses a patch.
///
/// # Errors
/// [`PatchError::Malformed`] if it is not a JSON object.
pub fn parse(bytes: &[u8]) -> Result<Value, PatchError> {
    let object = parse_object(bytes).map_err(PatchError::Malformed)?;
    let patch = Value::Map(object.unwrap_or_default());
    // Go reads it into maps, so the raw JSON that it sets is stored with sorted keys.
    Ok(crate::decode::sorted(&patch).unwrap_or(patch))
}

/// Applies `patch` to `target`, which has the type `ty`.
///
/// # Errors
/// [`PatchError`] with the text of upstream.
pub fn apply(target: &Value, patch: &Value, ty: &Struct) -> Result<Value, PatchError> {
    let original = target.as_map().cloned().unwrap_or_default();
    let patch = patch.as_map().cloned().unwrap_or_default();
    Ok(Value::Map(merge_map(original, patch, Schema::Struct(ty))?))
}

/// Upstream: strategicpatch.mergeMap
fn merge_map(mut original: Map, mut patch: Map, schema: Schema<'_>) -> Result<Map, PatchError> {
    if let Some(directive) = patch.get(DIRECTIVE) {
        return match directive.as_str() {
            Some("replace") => {
                patch.remove(DIRECTIVE);
                Ok(patch)
            }
            Some("delete") => Ok(Map::new()),
            _ => Err(bad_directive(directive, &patch)),
        };
    }

    apply_retain_keys_directive(&mut original, &mut patch)?;
    order::merge_patch_into_original(&mut original, &mut patch, schema)?;

    let mut removed: Vec<Str> = Vec::new();
    let mut added: Vec<(Str, Value)> = Vec::new();
    for (key, patch_value) in patch.take() {
        let (key, is_delete_list) = match field_of(&key, DELETE_PRIMITIVES) {
            Some(field) => (field.ok_or_else(|| malformed("primitive list"))?, true),
            None => (key, false),
        };

        if patch_value.is_null() {
            removed.push(key);
        } else if let Some(original_value) = original.get_mut(&key) {
            let is_kept = merge_member(original_value, &key, patch_value, is_delete_list, schema)?;
            if !is_kept {
                removed.push(key);
            }
        } else if !is_delete_list && let Some(member) = to_member(patch_value) {
            added.push((key, member));
        }
    }

    original.remove_all(removed.iter().map(Str::as_str));
    original.extend(added);
    Ok(original)
}

/// Merges `patch_value` into a member. Returns whether the member stays.
fn merge_member(
    original_value: &mut Value,
    key: &str,
    patch_value: Value,
    is_delete_list: bool,
    schema: Schema<'_>,
) -> Result<bool, PatchError> {
    match (&mut *original_value, patch_value) {
        (Value::Map(original), Value::Map(patch)) => {
            let field = schema.field(key)?;
            *original = if field.patch.replace {
                patch
            } else {
                merge_map(take(original), patch, Schema::of(&field.ty))?
            };
        }
        (Value::List(original), Value::List(patch)) => {
            let (item_schema, patch_meta) = schema.list(key)?;
            *original = if patch_meta.merge || is_delete_list {
                merge_slice(take(original), patch, &patch_meta.key, item_schema, is_delete_list)?
            } else {
                patch
            };
        }
        // A value of another type cannot contain the items to delete.
        (original_value, patch_value)
            if is_delete_list && discriminant(original_value) != discriminant(&patch_value) => {}
        (_, patch_value) => match to_member(patch_value) {
            Some(patch_value) => *original_value = patch_value,
            None => return Ok(false),
        },
    }
    Ok(true)
}

/// `$retainKeys` names all members that stay; the patch may not set others.
///
/// Upstream: strategicpatch.applyRetainKeysDirective
fn apply_retain_keys_directive(original: &mut Map, patch: &mut Map) -> Result<(), PatchError> {
    let Some(list) = patch.remove(RETAIN_KEYS) else { return Ok(()) };
    let list = list.as_list().ok_or_else(|| malformed("retainKeys"))?;
    let retained: HashSet<&str> = list.iter().filter_map(Value::as_str).collect();

    for (key, value) in patch.iter() {
        let is_directive = key.starts_with(DELETE_PRIMITIVES) || key.starts_with(SET_ORDER);
        if !value.is_null() && !is_directive && !retained.contains(key.as_str()) {
            return Err(malformed("retainKeys"));
        }
    }

    original.retain(|key, _| retained.contains(key));
    Ok(())
}

/// Field name in a key such as `$setElementOrder/F`. `None` for a key without the prefix, `Some(None)` for one without
/// a name.
fn field_of(key: &str, prefix: &str) -> Option<Option<Str>> {
    let rest = key.strip_prefix(prefix)?;
    Some(rest.strip_prefix('/').map(Str::from))
}

/// What a value of a patch sets where there is nothing to merge it with; `None` if it has a `$patch` directive.
fn to_member(patch_value: Value) -> Option<Value> {
    let patch_value = discard_null_values(&patch_value).unwrap_or(patch_value);
    match remove_directives(&patch_value) {
        Edit::Keep => Some(patch_value),
        Edit::Remove => None,
        Edit::Replace(kept) => Some(kept),
    }
}

/// Removes the maps that have a `$patch` directive.
///
/// Upstream: strategicpatch.removeDirectives
fn remove_directives(value: &Value) -> Edit {
    match value {
        Value::Map(map) if map.contains_key(DIRECTIVE) => Edit::Remove,
        Value::Map(map) => edit::members(map, |_, member| remove_directives(member)).map(Value::Map).into(),
        Value::List(list) => items_without_directives(list).map(Value::List).into(),
        _ => Edit::Keep,
    }
}

/// `None` if the list has no directives.
fn items_without_directives(list: &List) -> Option<List> {
    edit::items(list, remove_directives)
}

/// A value without the members that are null, at any depth; `None` if it has none. Null items of lists stay.
///
/// Upstream: strategicpatch.discardNullValuesFromPatch
fn discard_null_values(value: &Value) -> Option<Value> {
    match value {
        Value::Map(map) => {
            let kept = edit::members(map, |_, member| match member {
                Value::Null => Edit::Remove,
                member => discard_null_values(member).into(),
            });
            kept.map(Value::Map)
        }
        Value::List(list) => list.replaced(discard_null_values).map(Value::List),
        _ => None,
    }
}

fn malformed(what: &str) -> PatchError {
    PatchError::Malformed(format!("invalid patch format of {what}"))
}

fn bad_directive(directive: &Value, patch: &Map) -> PatchError {
    let directive = go_string_text(directive);
    let patch = go_map_text(&Value::Map(patch.clone()));
    PatchError::Directive(format!("unknown patch type: {directive} in map: {patch}"))
}

/// A value of another type than Go's `expected`.
fn bad_type(expected: &str, found: &Value) -> PatchError {
    PatchError::Directive(format!("expected a {expected}, but received a {}", go_type(found)))
}

#[cfg(test)]
mod tests;
