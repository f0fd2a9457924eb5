//! Strategic merge patch: a merge patch that depends on the type. Lists of objects are merged by a key, lists of
//! primitives are united, and there are directives (`$patch`, `$retainKeys`, `$setElementOrder/F`,
//! `$deleteFromPrimitiveList/F`). Results and errors are those of apimachinery's strategicpatch package.
//!
//! Errors show documents as Go's `%v` prints them.

mod list;
mod order;

#[cfg(test)]
mod tests;

use super::{PatchError, parse_object};
use crate::edit::{self, Edit};
use crate::types::{Field, Patch, Struct, Type};
use list::merge_slice;
use pintle_meta::value::float_text;
use pintle_meta::{List, Map, Str, Value};
use std::collections::HashSet;
use std::mem::{discriminant, take};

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

/// Schema of the members of a map: the patch strategy and merge key of the fields of a type.
///
/// Upstream: strategicpatch.PatchMetaFromStruct
#[derive(Clone, Copy)]
enum Schema<'a> {
    /// They are fields of a struct.
    Struct(&'a Struct),
    /// Go struct with this name that has its own JSON format.
    Opaque(&'static str),
    /// No schema: they belong to a value of this Go kind, which is not a struct.
    Other(&'static str),
}

impl<'a> Schema<'a> {
    fn of(ty: &'a Type) -> Schema<'a> {
        match ty {
            Type::Struct(ty) => Schema::Struct(ty),
            Type::Special(special) => Schema::Opaque(special.go_name()),
            Type::Map(_) => Schema::Other("map"),
            Type::List(_) | Type::Bytes => Schema::Other("slice"),
            Type::Bool => Schema::Other("bool"),
            Type::Int(int) => Schema::Other(int.go_kind()),
            Type::Float => Schema::Other("float64"),
            Type::String => Schema::Other("string"),
        }
    }

    /// The Go kind of the type.
    fn kind(self) -> &'static str {
        match self {
            Schema::Struct(_) | Schema::Opaque(_) => "struct",
            Schema::Other(kind) => kind,
        }
    }

    /// The field `key`, into which a patch is merged.
    fn field(self, key: &str) -> Result<&'a Field, PatchError> {
        let (go_name, field) = match self {
            Schema::Struct(ty) => (ty.go_name.as_str(), ty.field(key)),
            Schema::Opaque(go_name) => (go_name, None),
            Schema::Other(kind) => {
                return Err(PatchError::Directive(format!(
                    "merging an object in json but data type is not struct, instead is: {kind}"
                )));
            }
        };

        let text = || format!("unable to find api field in struct {go_name} for the json field {key:?}");
        field.map(|(_, field)| field).ok_or_else(|| PatchError::Directive(text()))
    }

    /// Schema of the items of the list `key`, and their patch strategy.
    fn list(self, key: &str) -> Result<(Schema<'a>, &'a Patch), PatchError> {
        let field = self.field(key)?;
        let item = match &field.ty {
            Type::List(list) if matches!(list.item, Type::List(_) | Type::Bytes) => {
                return Err(PatchError::Directive("unexpected slice of slice".to_owned()));
            }
            Type::List(list) => Schema::of(&list.item),
            Type::Bytes => Schema::Other("uint8"),
            ty if field.pointer => Schema::of(ty),
            _ => {
                let text = format!("expected slice or array type, but got: {}", self.kind());
                return Err(PatchError::Directive(text));
            }
        };
        Ok((item, &field.patch))
    }
}

/// Go type of a value that was decoded from JSON.
fn go_type(value: &Value) -> &'static str {
    match value {
        Value::Null => "%!s(<nil>)",
        other => other.go_type(),
    }
}

/// Document as printed by Go's `%s`, which adds the type of values that are not strings: `%!s(int64=7)`.
fn go_string_text(value: &Value) -> String {
    match value.plain() {
        Value::String(text) => text.to_string(),
        Value::Null => go_type(value).to_owned(),
        Value::List(list) => {
            format!("[{}]", list.iter().map(go_string_text).collect::<Vec<_>>().join(" "))
        }
        Value::Map(map) => {
            let mut members: Vec<String> =
                map.iter().map(|(key, value)| format!("{key}:{}", go_string_text(value))).collect();
            members.sort_unstable();
            format!("map[{}]", members.join(" "))
        }
        scalar => format!("%!s({}={})", go_type(scalar), go_map_text(scalar)),
    }
}

/// `map[a:1 b:[x y]]`
pub fn go_map_text(value: &Value) -> String {
    match value {
        Value::Null => "<nil>".to_owned(),
        Value::Bool(flag) => flag.to_string(),
        Value::Int(number) => number.to_string(),
        Value::Float(number) => float_text(*number),
        Value::String(text) | Value::Number(text) => text.to_string(),
        Value::Lossy(lossy) => lossy.text().to_owned(),
        Value::List(list) => format!("[{}]", list.iter().map(go_map_text).collect::<Vec<_>>().join(" ")),
        Value::Map(map) => {
            let mut members: Vec<(&str, &Value)> =
                map.iter().map(|(key, value)| (key.as_str(), value)).collect();
            members.sort_by_key(|(key, _)| *key);

            let members: Vec<String> =
                members.into_iter().map(|(key, value)| format!("{key}:{}", go_map_text(value))).collect();
            format!("map[{}]", members.join(" "))
        }
    }
}
