//! Order of merged lists: as close as possible to those of the live list and of the patch.

use super::list::{Directives, Identity, has_objects, merge_slice, remaining};
use super::{
    DIRECTIVE, PatchError, SET_ORDER, Schema, bad_type, field_of, go_map_text, items_without_directives,
    malformed,
};
use crate::Lookup;
use pintle_meta::{List, Map, Str, Value};
use std::collections::BTreeMap;

/// Merges the changes of each list F with `$setElementOrder/F` and sorts it.
///
/// Upstream: strategicpatch.mergePatchIntoOriginal
// Not inlined, so that its tables are not in each frame of a deep merge.
#[inline(never)]
pub(super) fn merge_patch_into_original(
    original: &mut Map,
    patch: &mut Map,
    schema: Schema<'_>,
) -> Result<(), PatchError> {
    let keys: Vec<Str> = patch.keys().filter(|key| key.starts_with(SET_ORDER)).cloned().collect();
    for key in keys {
        let order = into_list(patch.remove(&key).unwrap_or_default())?;
        let field_name =
            field_of(&key, SET_ORDER).flatten().ok_or_else(|| malformed("setElementOrder list"))?;
        let original_list = original.get(&field_name).cloned().map(into_list).transpose()?;
        let patch_list = patch.get(&field_name).cloned().map(into_list).transpose()?;

        let (item, patch_meta) = schema.list(&field_name)?;
        validate_patch_with_set_order_list(patch_list.as_ref(), &order, &patch_meta.key)?;

        let (merged, server_order) = match (&original_list, &patch_list) {
            (None, None) => continue,
            (Some(original_list), None) => (original_list.clone(), original_list.clone()),
            (None, Some(patch_list)) => {
                (items_without_directives(patch_list).unwrap_or_else(|| patch_list.clone()), List::new())
            }
            (Some(original_list), Some(patch_list)) if patch_meta.merge => {
                let merged =
                    merge_slice(original_list.clone(), patch_list.clone(), &patch_meta.key, item, false)?;
                (merged, with_vacancies_filled(original_list, patch_list, &patch_meta.key)?)
            }
            (Some(original_list), Some(patch_list)) => (patch_list.clone(), original_list.clone()),
        };

        // Only for its errors: the items must have one type.
        has_objects(&original_list.unwrap_or_default(), &patch_list.unwrap_or_default())?;
        let ordered = normalize_element_order(merged, &order, &server_order, &patch_meta.key)?;
        original.insert(field_name.clone(), ordered);
        patch.remove(&field_name);
    }
    Ok(())
}

fn into_list(value: Value) -> Result<List, PatchError> {
    match value {
        Value::List(list) => Ok(list),
        other => Err(bad_type("[]interface {}", &other)),
    }
}

/// Rejects a patch whose items are not in the order of its own `$setElementOrder`.
///
/// Upstream: strategicpatch.validatePatchWithSetOrderList
fn validate_patch_with_set_order_list(
    patch_list: Option<&List>,
    order: &List,
    merge_key: &str,
) -> Result<(), PatchError> {
    let Some(patch_list) = patch_list.filter(|patch_list| !patch_list.is_empty() && !order.is_empty()) else {
        return Ok(());
    };

    let is_deleted = |item: &&Value| item.get(DIRECTIVE).and_then(Value::as_str) == Some("delete");
    let mut patch_items = patch_list.iter().filter(|item| !is_deleted(item)).peekable();
    let mut order_items = order.iter().peekable();
    while let (Some(patch_item), Some(order_item)) = (patch_items.peek(), order_items.peek()) {
        if patch_item.get(DIRECTIVE).is_some() {
            patch_items.next();
            continue;
        }
        if Identity::of_item(patch_item, merge_key)? == Identity::of_item(order_item, merge_key)? {
            patch_items.next();
        }
        order_items.next();
    }

    if patch_items.peek().is_none() {
        return Ok(());
    }

    let patch_list = go_map_text(&Value::List(patch_list.clone()));
    let order = go_map_text(&Value::List(order.clone()));
    Err(PatchError::Directive(format!(
        "The order in patch list:\n{patch_list}\n doesn't match {SET_ORDER} list:\n{order}\n"
    )))
}

/// Live order that upstream uses. It merges in place, so the first new items take the positions of removed ones at the
/// end of the list.
fn with_vacancies_filled(
    original_list: &List,
    patch_list: &List,
    merge_key: &str,
) -> Result<List, PatchError> {
    if merge_key.is_empty() {
        return Ok(original_list.clone());
    }

    let Directives { removed, replace, plain } = Directives::read(patch_list, merge_key)?;
    let mut server_order = remaining(original_list.clone(), &removed, merge_key);
    let vacancies = original_list.len() - server_order.len();

    if !replace && vacancies > 0 {
        let ranks = ranks(&server_order, merge_key)?;
        let mut new_items = Vec::new();
        for item in &plain {
            if !ranks.has(Identity::of_item(item, merge_key)?) {
                new_items.push(item.clone());
            }
        }
        for item in new_items.into_iter().take(vacancies) {
            server_order.push(item);
        }
    }
    Ok(server_order)
}

/// Sorts the items in `patch_order` by it and the others by `server_order`, and merges both by their positions in
/// `server_order`.
///
/// Upstream: strategicpatch.normalizeElementOrder
pub(super) fn normalize_element_order(
    merged: List,
    patch_order: &List,
    server_order: &List,
    merge_key: &str,
) -> Result<List, PatchError> {
    let patch_order = ranks(patch_order, merge_key)?;
    let server_order = ranks(server_order, merge_key)?;

    let mut patch_items = Vec::with_capacity(merged.len());
    let mut server_only_items = Vec::with_capacity(merged.len());
    for (index, item) in merged.iter().enumerate() {
        let identity = Identity::of_item(item, merge_key)?;
        let server_index = server_order.get(identity);
        match patch_order.get(identity) {
            Some(rank) => patch_items.push(Item { index, server_index, rank: Some(rank) }),
            None => server_only_items.push(Item { index, server_index, rank: server_index }),
        }
    }

    let indexes =
        merge_sorted_slice(&normalize_slice_order(patch_items), &normalize_slice_order(server_only_items));
    if indexes.is_sorted() {
        return Ok(merged);
    }
    Ok(indexes.into_iter().map(|index| merged[index].clone()).collect())
}

/// Item of a merged list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Item {
    /// Position in the merged list.
    index: usize,
    /// Position in the list before the patch.
    server_index: Option<usize>,
    /// Position in the list by which it is sorted.
    rank: Option<usize>,
}

/// Indexes of the items of both lists, each in its order. A server-only item comes first if it did before the patch.
fn merge_sorted_slice(patch_items: &[Item], server_only_items: &[Item]) -> Vec<usize> {
    let mut indexes = Vec::with_capacity(patch_items.len() + server_only_items.len());
    let mut server_only_items = server_only_items.iter().peekable();
    for item in patch_items {
        let was_before =
            |other: &&Item| other.server_index.zip(item.server_index).is_some_and(|(other, own)| other < own);
        while let Some(other) = server_only_items.next_if(was_before) {
            indexes.push(other.index);
        }
        indexes.push(item.index);
    }
    indexes.extend(server_only_items.map(|other| other.index));
    indexes
}

/// Index of each item; the first one of duplicates.
fn ranks<'a>(list: &'a List, merge_key: &str) -> Result<Lookup<Identity<'a>, usize>, PatchError> {
    let mut ranks = Lookup::new();
    for (index, item) in list.iter().enumerate() {
        if !merge_key.is_empty() && item.as_map().is_none() {
            return Err(PatchError::Directive(format!("value for key {index} is not a map")));
        }
        ranks.insert(Identity::of_item(item, merge_key)?, index);
    }
    Ok(ranks)
}

/// Sorts items by rank like upstream's insertion sort, whose comparison returns "less" in both directions if an item
/// has no rank.
///
/// Upstream: strategicpatch.normalizeSliceOrder
fn normalize_slice_order(mut items: Vec<Item>) -> Vec<Item> {
    if items.iter().any(|item| item.rank.is_none()) {
        return sorted_with_unranked(items);
    }
    items.sort_by_key(|item| item.rank);
    items
}

fn sorted_with_unranked(items: Vec<Item>) -> Vec<Item> {
    // Items without a rank, in reverse order, are before all ranked items or after one of them.
    let mut leading: Vec<Item> = Vec::new();
    let mut ranked: BTreeMap<(usize, usize), (Item, Vec<Item>)> = BTreeMap::new();
    let length = items.len();
    for (position, item) in items.into_iter().enumerate() {
        let Some(rank) = item.rank else {
            leading.push(item);
            continue;
        };

        let key = (rank, position);
        let previous = ranked.range_mut(..key).next_back();
        let following = std::mem::take(previous.map_or(&mut leading, |(_, (_, unranked))| unranked));
        ranked.insert(key, (item, following));
    }

    let mut sorted = Vec::with_capacity(length);
    sorted.extend(leading.into_iter().rev());
    for (item, unranked) in ranked.into_values() {
        sorted.push(item);
        sorted.extend(unranked.into_iter().rev());
    }
    sorted
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_sorts_agree_on_ranked_items() {
        for ranks in 0..4_usize.pow(5) {
            let item =
                |index: usize| Item { index, server_index: None, rank: Some((ranks >> (2 * index)) % 4) };
            let items: Vec<Item> = (0..5).map(item).collect();
            assert_eq!(normalize_slice_order(items.clone()), sorted_with_unranked(items));
        }
    }
}
