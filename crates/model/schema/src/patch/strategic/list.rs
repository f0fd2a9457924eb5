//! Merging lists: objects by their key, primitives as a set.

use super::order::normalize_element_order;
use super::{DIRECTIVE, Schema, bad_directive, bad_type, go_map_text, merge_map};
use crate::Lookup;
use crate::patch::PatchError;
use pintle_meta::{List, Map, Value};
use std::mem::{discriminant, take};

/// Merges `patch` into `original` and orders the result: items of the patch in its order, the others where they
/// were relative to them. `is_delete_list`: the patch lists the primitives to delete.
///
/// Upstream: strategicpatch.mergeSlice
// Not inlined, so that its tables are not in each frame of a deep merge.
#[inline(never)]
pub(super) fn merge_slice(
    original: List,
    patch: List,
    merge_key: &str,
    item_schema: Schema<'_>,
    is_delete_list: bool,
) -> Result<List, PatchError> {
    if original.is_empty() && patch.is_empty() {
        return Ok(original);
    }

    if !has_objects(&original, &patch)? {
        return if is_delete_list { delete_from_slice(original, &patch) } else { union(original, &patch) };
    }
    if merge_key.is_empty() {
        let text = format!("cannot merge lists without merge key for {}", item_schema.kind());
        return Err(PatchError::Directive(text));
    }

    let Directives { removed, replace, plain } = Directives::read(&patch, merge_key)?;
    if replace {
        return normalize_element_order(plain.clone(), &List::new(), &plain, merge_key);
    }

    let original = remaining(original, &removed, merge_key);
    let merged = merge_slice_without_special_elements(&original, &plain, merge_key, item_schema)?;
    normalize_element_order(merged, &plain, &original, merge_key)
}

/// Whether the items are objects. All items must have the same type, and none can be a list.
///
/// Upstream: strategicpatch.sliceElementType
pub(super) fn has_objects(original: &List, patch: &List) -> Result<bool, PatchError> {
    let mut items = original.iter().chain(patch.iter());
    let Some(first) = items.next() else {
        return Err(PatchError::Directive("no elements in any of the given slices".to_owned()));
    };

    if matches!(first, Value::List(_)) {
        return Err(PatchError::DoesNotApply("lists of lists are not supported".to_owned()));
    }
    if items.any(|item| discriminant(item) != discriminant(first)) {
        let lists = [original, patch].map(|list| go_map_text(&Value::List(list.clone())));
        let text = format!("list element types are not identical: [{}]", lists.join(" "));
        return Err(PatchError::Directive(text));
    }

    Ok(matches!(first, Value::Map(_)))
}

fn delete_from_slice(mut original: List, patch: &List) -> Result<List, PatchError> {
    let mut removed = Lookup::new();
    for item in patch {
        removed.add(Identity::of(item)?);
    }

    original.retain(|item| Identity::of(item).is_ok_and(|item| !removed.has(item)));
    Ok(original)
}

fn union(original: List, patch: &List) -> Result<List, PatchError> {
    let mut seen = Lookup::new();
    let mut merged = List::with_capacity(original.len() + patch.len());
    for item in original.iter().chain(patch.iter()) {
        if seen.add(Identity::of(item)?) {
            merged.push(item.clone());
        }
    }

    normalize_element_order(merged, patch, &original, "")
}

/// Directives of a patch's items: `$patch: delete` removes an item, `$patch: replace` in any item replaces the list.
///
/// Upstream: strategicpatch.mergeSliceWithSpecialElements
pub(super) struct Directives<'a> {
    pub(super) removed: Lookup<Identity<'a>>,
    pub(super) replace: bool,
    /// The items without a directive.
    pub(super) plain: List,
}

impl<'a> Directives<'a> {
    pub(super) fn read(patch: &'a List, merge_key: &str) -> Result<Directives<'a>, PatchError> {
        let mut directives = Directives { removed: Lookup::new(), replace: false, plain: patch.clone() };
        for item in patch {
            let Some(map) = item.as_map() else { continue };
            let Some(directive) = map.get(DIRECTIVE) else { continue };
            match directive.as_str() {
                Some("delete") => {
                    let value = map.get(merge_key).ok_or_else(|| no_merge_key(map, merge_key))?;
                    directives.removed.add(Identity::of(value)?);
                }
                Some("replace") => directives.replace = true,
                Some("merge") => {
                    let text = "merging lists cannot yet be specified in the patch";
                    return Err(PatchError::Directive(text.to_owned()));
                }
                _ => return Err(bad_directive(directive, map)),
            }
        }

        if directives.replace || !directives.removed.is_empty() {
            directives.plain.retain(|item| item.get(DIRECTIVE).is_none());
        }
        Ok(directives)
    }
}

/// Items that no directive removes.
pub(super) fn remaining(mut original: List, removed: &Lookup<Identity<'_>>, merge_key: &str) -> List {
    if !removed.is_empty() {
        original
            .retain(|item| !Identity::of_item(item, merge_key).is_ok_and(|identity| removed.has(identity)));
    }
    original
}

/// Upstream: strategicpatch.mergeSliceWithoutSpecialElements
fn merge_slice_without_special_elements(
    original: &List,
    patch: &List,
    merge_key: &str,
    item_schema: Schema<'_>,
) -> Result<List, PatchError> {
    let mut indexes = Lookup::new();
    for (index, item) in original.iter().enumerate() {
        indexes.insert(Identity::of_item(item, merge_key)?, index);
    }

    let mut merged = original.clone();
    for change in patch {
        let identity = Identity::of_item(change, merge_key)?;
        let existing = indexes.get(identity).and_then(|index| merged.get_mut(index));
        if let (Some(Value::Map(existing)), Value::Map(change)) = (existing, change) {
            *existing = merge_map(take(existing), change.clone(), item_schema)?;
        } else {
            indexes.insert(identity, merged.len());
            merged.push(change.clone());
        }
    }
    Ok(merged)
}

/// Identity of a list item: its merge key, or the value of a primitive. It is equal to others as Go's `==` has it: an
/// integer never equals a float.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Identity<'a> {
    Null,
    Bool(bool),
    Int(i64),
    Float(u64),
    Text(&'a str),
}

impl<'a> Identity<'a> {
    /// # Errors
    /// For lists and maps, which Go does not compare.
    pub(super) fn of(value: &'a Value) -> Result<Identity<'a>, PatchError> {
        Ok(match value {
            Value::Null => Identity::Null,
            Value::Bool(flag) => Identity::Bool(*flag),
            Value::Int(number) => Identity::Int(*number),
            // Both zeros are equal.
            Value::Float(number) => Identity::Float((number + 0.0).to_bits()),
            Value::String(text) | Value::Number(text) => Identity::Text(text),
            Value::Lossy(lossy) => Identity::Text(lossy.text()),
            Value::List(_) | Value::Map(_) => {
                let text = format!("runtime error: comparing uncomparable type {}", super::go_type(value));
                return Err(PatchError::Directive(text));
            }
        })
    }

    /// The identity of an item: of the member `merge_key`, or of the item itself where that is "".
    ///
    /// # Errors
    /// When the item has no such member.
    pub(super) fn of_item(item: &'a Value, merge_key: &str) -> Result<Identity<'a>, PatchError> {
        if merge_key.is_empty() {
            return Identity::of(item);
        }
        let map = item.as_map().ok_or_else(|| bad_type("map[string]interface {}", item))?;
        Identity::of(map.get(merge_key).ok_or_else(|| no_merge_key(map, merge_key))?)
    }
}

fn no_merge_key(map: &Map, merge_key: &str) -> PatchError {
    let map = go_map_text(&Value::Map(map.clone()));
    PatchError::Directive(format!("map: {map} does not contain declared merge key: {merge_key}"))
}
