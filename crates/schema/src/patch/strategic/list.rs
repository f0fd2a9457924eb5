//! Merging lists: objects by their key, primitives as a set.

use super::identity::{Identity, no_merge_key};
use super::order::arrange;
use super::{DIRECTIVE, Schema, bad_directive, go_map_text, merge_map};
use crate::Lookup;
use crate::patch::PatchError;
use pintle_meta::{List, Value};
use std::mem::{discriminant, take};

/// Merges `patch` into `original` and orders the result: items of the patch in its order, the others where they
/// were relative to them. `deletes`: the patch names primitives that go.
///
/// Upstream: strategicpatch.mergeSlice
// Not inlined, so that its tables are not in each frame of a deep merge.
#[inline(never)]
pub(super) fn merge_list(
    original: List,
    patch: List,
    merge_key: &str,
    item: Schema<'_>,
    deletes: bool,
) -> Result<List, PatchError> {
    if original.is_empty() && patch.is_empty() {
        return Ok(original);
    }
    if !has_objects(&original, &patch)? {
        return if deletes { without(original, &patch) } else { union(original, &patch) };
    }
    if merge_key.is_empty() {
        let text = format!("cannot merge lists without merge key for {}", item.kind());
        return Err(PatchError::Directive(text));
    }

    let Directives { removed, replace, plain } = Directives::read(&patch, merge_key)?;
    if replace {
        return arrange(plain.clone(), &List::new(), &plain, merge_key);
    }

    let original = remaining(original, &removed, merge_key);
    let merged = merge_objects(&original, &plain, merge_key, item)?;
    arrange(merged, &plain, &original, merge_key)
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
        let shown = [original, patch].map(|list| go_map_text(&Value::List(list.clone())));
        let text = format!("list element types are not identical: [{}]", shown.join(" "));
        return Err(PatchError::Directive(text));
    }
    Ok(matches!(first, Value::Map(_)))
}

fn without(mut original: List, patch: &List) -> Result<List, PatchError> {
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
    arrange(merged, patch, &original, "")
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
        let mut read = Directives { removed: Lookup::new(), replace: false, plain: patch.clone() };
        for item in patch {
            let Some(map) = item.as_map() else { continue };
            let Some(directive) = map.get(DIRECTIVE) else { continue };
            match directive.as_str() {
                Some("delete") => {
                    let value = map.get(merge_key).ok_or_else(|| no_merge_key(map, merge_key))?;
                    read.removed.add(Identity::of(value)?);
                }
                Some("replace") => read.replace = true,
                Some("merge") => {
                    let text = "merging lists cannot yet be specified in the patch";
                    return Err(PatchError::Directive(text.to_owned()));
                }
                _ => return Err(bad_directive(directive, map)),
            }
        }

        if read.replace || !read.removed.is_empty() {
            read.plain.retain(|item| item.get(DIRECTIVE).is_none());
        }
        Ok(read)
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
fn merge_objects(
    original: &List,
    patch: &List,
    merge_key: &str,
    item: Schema<'_>,
) -> Result<List, PatchError> {
    let mut places = Lookup::new();
    for (at, item) in original.iter().enumerate() {
        places.insert(Identity::of_item(item, merge_key)?, at);
    }

    let mut merged = original.clone();
    for change in patch {
        let identity = Identity::of_item(change, merge_key)?;
        let found = places.get(identity).and_then(|at| merged.get_mut(at));
        if let (Some(Value::Map(found)), Value::Map(change)) = (found, change) {
            *found = merge_map(take(found), change.clone(), item)?;
        } else {
            places.insert(identity, merged.len());
            merged.push(change.clone());
        }
    }
    Ok(merged)
}
