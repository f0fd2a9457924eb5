//! Order of merged lists: as close as possible to those of the live list and of the patch.

use super::identity::Identity;
use super::list::{Directives, has_objects, merge_list, remaining};
use super::schema::Schema;
use super::{
    DIRECTIVE, PatchError, SET_ORDER, bad_type, field_of, go_map_text, list_without_directives, malformed,
};
use pintle_meta::{List, Map, Str, Value};
use std::collections::{BTreeMap, HashMap};

/// Merges the changes of each list F with `$setElementOrder/F` and sorts it.
///
/// Upstream: strategicpatch.mergePatchIntoOriginal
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
            (None, Some(changes)) => (list_without_directives(changes.clone()), List::new()),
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
            if !ranks.contains_key(&Identity::of_item(item, merge_key)?) {
                new.push(item.clone());
            }
        }
        new.into_iter().take(vacancies).for_each(|item| known.push(item));
    }
    Ok(known)
}

/// Sorts the items in `order` by it and the others as in `before`, and merges both by their positions in `before`.
///
/// Upstream: strategicpatch.normalizeElementOrder
pub(super) fn arrange(
    mut merged: List,
    order: &List,
    before: &List,
    merge_key: &str,
) -> Result<List, PatchError> {
    let (order, before) = (ranks(order, merge_key)?, ranks(before, merge_key)?);
    let mut woven = List::with_capacity(merged.len());
    let (mut named, mut others) = (Vec::new(), Vec::new());
    for item in merged.take() {
        let identity = Identity::of_item(&item, merge_key)?;
        let place = before.get(&identity).copied();
        match order.get(&identity) {
            Some(rank) => named.push((Some(*rank), (place, item))),
            None => others.push((place, (place, item))),
        }
    }
    let mut named = sorted(named).into_iter().peekable();
    let mut others = sorted(others).into_iter().peekable();
    loop {
        let other_first = match (others.peek(), named.peek()) {
            (None, None) => return Ok(woven),
            (Some(_), None) => true,
            (None, Some(_)) => false,
            (Some((other, _)), Some((name, _))) => other.zip(*name).is_some_and(|(other, name)| other < name),
        };
        let next = if other_first { others.next() } else { named.next() };
        next.into_iter().for_each(|(_, item)| woven.push(item));
    }
}

/// Index of each item; the first one of duplicates.
fn ranks(list: &List, merge_key: &str) -> Result<HashMap<Identity, usize>, PatchError> {
    let mut ranks = HashMap::with_capacity(list.len());
    for (at, item) in list.iter().enumerate() {
        if !merge_key.is_empty() && item.as_map().is_none() {
            return Err(PatchError::Directive(format!("value for key {at} is not a map")));
        }
        ranks.entry(Identity::of_item(item, merge_key)?).or_insert(at);
    }
    Ok(ranks)
}

/// Sorts items by rank like upstream's insertion sort, whose comparison returns "less" in both directions if an item
/// has no rank.
///
/// Upstream: strategicpatch.normalizeSliceOrder
fn sorted<T>(items: Vec<(Option<usize>, T)>) -> Vec<T> {
    // Items without a rank, in reverse order, are before all ranked items or after one of them.
    let mut first: Vec<T> = Vec::new();
    let mut ranked: BTreeMap<(usize, usize), (T, Vec<T>)> = BTreeMap::new();
    let length = items.len();
    for (at, (rank, item)) in items.into_iter().enumerate() {
        let Some(rank) = rank else {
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
