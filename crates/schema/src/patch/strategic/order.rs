//! Order of merged lists: as close as possible to those of the live list and of the patch.

use super::identity::Identity;
use super::list::{Directives, has_objects, merge_list, remaining};
use super::schema::Schema;
use super::{
    DIRECTIVE, PatchError, SET_ORDER, bad_type, field_of, go_map_text, items_without_directives, malformed,
};
use crate::Lookup;
use pintle_meta::{List, Map, Str, Value};
use std::collections::BTreeMap;

/// Merges the changes of each list F with `$setElementOrder/F` and sorts it.
///
/// Upstream: strategicpatch.mergePatchIntoOriginal
// Not inlined, so that its tables are not in each frame of a deep merge.
#[inline(never)]
pub(super) fn set_orders(original: &mut Map, patch: &mut Map, schema: Schema<'_>) -> Result<(), PatchError> {
    let keys: Vec<Str> = patch.keys().filter(|key| key.starts_with(SET_ORDER)).cloned().collect();
    for key in keys {
        let order = list(patch.remove(&key).unwrap_or_default())?;
        let name = field_of(&key, SET_ORDER).flatten().ok_or_else(|| malformed("setElementOrder list"))?;
        let before = original.get(&name).cloned().map(list).transpose()?;
        let changes = patch.get(&name).cloned().map(list).transpose()?;
        let (item, rules) = schema.list(&name)?;
        check(changes.as_ref(), &order, &rules.key)?;

        let (merged, known) = match (&before, &changes) {
            (None, None) => continue,
            (Some(before), None) => (before.clone(), before.clone()),
            (None, Some(changes)) => {
                (items_without_directives(changes).unwrap_or_else(|| changes.clone()), List::new())
            }
            (Some(before), Some(changes)) if rules.merge => {
                let merged = merge_list(before.clone(), changes.clone(), &rules.key, item, false)?;
                (merged, with_vacancies_filled(before, changes, &rules.key)?)
            }
            (Some(before), Some(changes)) => (changes.clone(), before.clone()),
        };

        has_objects(&before.unwrap_or_default(), &changes.unwrap_or_default())?;
        original.insert(name.clone(), arrange(merged, &order, &known, &rules.key)?);
        patch.remove(&name);
    }
    Ok(())
}

fn list(value: Value) -> Result<List, PatchError> {
    match value {
        Value::List(list) => Ok(list),
        other => Err(bad_type("[]interface {}", &other)),
    }
}

/// Rejects a patch whose items are not in the order of its own `$setElementOrder`.
///
/// Upstream: strategicpatch.validatePatchWithSetOrderList
fn check(changes: Option<&List>, order: &List, merge_key: &str) -> Result<(), PatchError> {
    let Some(changes) = changes.filter(|changes| !changes.is_empty() && !order.is_empty()) else {
        return Ok(());
    };
    let is_deleted = |item: &&Value| item.get(DIRECTIVE).and_then(Value::as_str) == Some("delete");
    let mut left = changes.iter().filter(|item| !is_deleted(item)).peekable();
    let mut places = order.iter().peekable();
    while let (Some(next), Some(place)) = (left.peek(), places.peek()) {
        if next.get(DIRECTIVE).is_some() {
            left.next();
            continue;
        }
        if Identity::of_item(next, merge_key)? == Identity::of_item(place, merge_key)? {
            left.next();
        }
        places.next();
    }
    if left.peek().is_none() {
        return Ok(());
    }
    let [changes, order] = [changes, order].map(|list| go_map_text(&Value::List(list.clone())));
    Err(PatchError::Directive(format!(
        "The order in patch list:\n{changes}\n doesn't match {SET_ORDER} list:\n{order}\n"
    )))
}

/// Live order that upstream uses. It merges in place, so the first new items take the positions of removed ones at the
/// end of the list.
fn with_vacancies_filled(before: &List, changes: &List, merge_key: &str) -> Result<List, PatchError> {
    if merge_key.is_empty() {
        return Ok(before.clone());
    }
    let Directives { removed, replace, plain } = Directives::read(changes, merge_key)?;
    let mut known = remaining(before.clone(), &removed, merge_key);
    let vacancies = before.len() - known.len();
    if !replace && vacancies > 0 {
        let ranks = ranks(&known, merge_key)?;
        let mut new = Vec::new();
        for item in &plain {
            if !ranks.has(Identity::of_item(item, merge_key)?) {
                new.push(item.clone());
            }
        }
        for item in new.into_iter().take(vacancies) {
            known.push(item);
        }
    }
    Ok(known)
}

/// Sorts the items in `order` by it and the others as in `before`, and merges both by their positions in `before`.
///
/// Upstream: strategicpatch.normalizeElementOrder
pub(super) fn arrange(
    merged: List,
    order: &List,
    before: &List,
    merge_key: &str,
) -> Result<List, PatchError> {
    let order = ranks(order, merge_key)?;
    let before = ranks(before, merge_key)?;

    let mut named = Vec::with_capacity(merged.len());
    let mut others = Vec::with_capacity(merged.len());
    for (index, item) in merged.iter().enumerate() {
        let identity = Identity::of_item(item, merge_key)?;
        let place = before.get(identity);
        match order.get(identity) {
            Some(rank) => named.push(Item { index, place, rank: Some(rank) }),
            None => others.push(Item { index, place, rank: place }),
        }
    }

    let woven = weave(&sorted(named), &sorted(others));
    if woven.is_sorted() {
        return Ok(merged);
    }
    Ok(woven.into_iter().map(|index| merged[index].clone()).collect())
}

/// Item of a merged list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Item {
    /// Position in the merged list.
    index: usize,
    /// Position in the list before the patch.
    place: Option<usize>,
    /// Position in the list by which it is sorted.
    rank: Option<usize>,
}

/// Indexes of the items of both lists, each in its order. One of `others` comes first if it did before the patch.
fn weave(named: &[Item], others: &[Item]) -> Vec<usize> {
    let mut woven = Vec::with_capacity(named.len() + others.len());
    let mut others = others.iter().peekable();
    for item in named {
        let was_before = |other: &&Item| other.place.zip(item.place).is_some_and(|(other, own)| other < own);
        while let Some(other) = others.next_if(was_before) {
            woven.push(other.index);
        }
        woven.push(item.index);
    }
    woven.extend(others.map(|other| other.index));
    woven
}

/// Index of each item; the first one of duplicates.
fn ranks<'a>(list: &'a List, merge_key: &str) -> Result<Lookup<Identity<'a>, usize>, PatchError> {
    let mut ranks = Lookup::new();
    for (at, item) in list.iter().enumerate() {
        if !merge_key.is_empty() && item.as_map().is_none() {
            return Err(PatchError::Directive(format!("value for key {at} is not a map")));
        }
        ranks.insert(Identity::of_item(item, merge_key)?, at);
    }
    Ok(ranks)
}

/// Sorts items by rank like upstream's insertion sort, whose comparison returns "less" in both directions if an item
/// has no rank.
///
/// Upstream: strategicpatch.normalizeSliceOrder
fn sorted(mut items: Vec<Item>) -> Vec<Item> {
    if items.iter().any(|item| item.rank.is_none()) {
        return sorted_with_unranked(items);
    }
    items.sort_by_key(|item| item.rank);
    items
}

fn sorted_with_unranked(items: Vec<Item>) -> Vec<Item> {
    // Items without a rank, in reverse order, are before all ranked items or after one of them.
    let mut first: Vec<Item> = Vec::new();
    let mut ranked: BTreeMap<(usize, usize), (Item, Vec<Item>)> = BTreeMap::new();
    let length = items.len();
    for (at, item) in items.into_iter().enumerate() {
        let Some(rank) = item.rank else {
            first.push(item);
            continue;
        };
        let place = (rank, at);
        let before = ranked.range_mut(..place).next_back();
        let after_it = std::mem::take(before.map_or(&mut first, |(_, (_, unranked))| unranked));
        ranked.insert(place, (item, after_it));
    }
    let mut sorted = Vec::with_capacity(length);
    sorted.extend(first.into_iter().rev());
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
            let item = |index: usize| Item { index, place: None, rank: Some((ranks >> (2 * index)) % 4) };
            let items: Vec<Item> = (0..5).map(item).collect();
            assert_eq!(sorted(items.clone()), sorted_with_unranked(items));
        }
    }
}
