//! Merge of an applied configuration into the live object: its values and the order of its lists win, and nothing is
//! removed. Like structured-merge-diff's typed.Merge.

use super::PathElement;
use super::check::{Duplicates, check};
use super::shape::{self, FieldType, Root, Shape, Unkeyed, item_element, items};
use crate::types::{ListType, Struct};
use pintle_meta::{Map, Value};
use std::collections::{BTreeMap, BTreeSet};

/// Longest list that is merged pair by pair. The search for its duplicates takes quadratic time.
const PAIRED_MAX: usize = 32;
/// Most members that are inserted one by one into a map, which may be a large one.
const SINGLE_MAX: usize = 8;

/// `live` with `config` merged into it, both of type `ty`; `None` if nothing changes.
///
/// # Errors
/// A list item has no key.
pub(super) fn merge(ty: &Struct, live: &Value, config: &Value) -> Result<Option<Value>, Unkeyed> {
    Ok(match merge_members(Root::of(ty).shape(), live.as_map(), config.as_map())? {
        Merged::Live => None,
        Merged::Other(Some(value)) => Some(value),
        Merged::Other(None) => Some(config.clone()),
    })
}

/// Result of a merge.
enum Merged {
    /// The live value.
    Live,
    /// Another value; `None` if there is none.
    Other(Option<Value>),
}

/// Merged value; `live` is `None` if the live document does not have it.
fn merge_value(field_type: FieldType<'_>, live: Option<&Value>, new: &Value) -> Result<Merged, Unkeyed> {
    let Some(old) = live else { return Ok(Merged::Other(Some(new.clone()))) };
    let shape = field_type.shape();
    if field_type.is_atomic() {
        return Ok(merge_leaf(old, new));
    }

    match shape {
        Shape::List(ty) => {
            let old_items = items(live);
            let new_items = items(Some(new));
            if old_items.is_empty() && new_items.is_empty() {
                return Ok(merge_leaf(old, new));
            }
            merge_list(ty, old_items, new_items)
        }
        shape if shape.has_members(new) => {
            let old_members = shape::members(live);
            let new_members = shape::members(Some(new));
            if old_members.is_none() && new_members.is_none() {
                return Ok(merge_leaf(old, new));
            }
            merge_members(shape, old_members, new_members)
        }
        _ => Ok(merge_leaf(old, new)),
    }
}

/// The new value, or the old one if they are equal.
fn merge_leaf(old: &Value, new: &Value) -> Merged {
    if old == new { Merged::Live } else { Merged::Other(Some(new.clone())) }
}

/// Merged members, those of the live value first.
fn merge_members(shape: Shape<'_>, live: Option<&Map>, config: Option<&Map>) -> Result<Merged, Unkeyed> {
    let mut changed = Vec::new();
    let mut removed = BTreeSet::new();
    for (name, new) in config.into_iter().flat_map(Map::iter) {
        let Some(field_type) = shape.member(name) else { continue };
        match merge_value(field_type, live.and_then(|map| map.get(name)), new)? {
            Merged::Live => {}
            Merged::Other(Some(value)) => changed.push((name.clone(), value)),
            Merged::Other(None) => {
                removed.insert(name.clone());
            }
        }
    }
    if changed.is_empty() && removed.is_empty() && live.is_some_and(|live| !live.is_empty()) {
        return Ok(Merged::Live);
    }

    let mut merged = live.cloned().unwrap_or_default();
    if changed.len() <= SINGLE_MAX {
        for (name, value) in changed {
            merged.insert(name, value);
        }
    } else {
        merged.extend(changed);
    }
    if !removed.is_empty() {
        merged.retain(|name, _| !removed.contains(name));
    }
    Ok(unless_empty(Value::Map(merged)))
}

/// Result for a merged list or map, which has no value if it is empty.
fn unless_empty(merged: Value) -> Merged {
    if merged.is_empty() { Merged::Other(None) } else { Merged::Other(Some(merged)) }
}

/// Items of both lists: shared items in the order of the configuration, and the others at their positions between them.
/// Duplicates in the live list are replaced by the configuration's item.
fn merge_list(ty: &ListType, live: &[Value], config: &[Value]) -> Result<Merged, Unkeyed> {
    let live_keys = item_keys(ty, live)?;
    let config_keys = item_keys(ty, config)?;
    if live_keys == config_keys && live_keys.len() <= PAIRED_MAX && !has_duplicates(&live_keys) {
        return merge_pairs(FieldType::of(&ty.item), live, config);
    }

    let mut merge = ListMerge::new(ty, (live_keys, live), (config_keys, config));
    let mut live_index = 0;
    let mut config_index = 0;
    while live_index < live.len() || config_index < config.len() {
        if let (Some(live_key), Some(config_key)) =
            (merge.live_keys.get(live_index), merge.config_keys.get(config_index))
        {
            if live_key == config_key {
                merge.merge_config_item(config_index)?;
                live_index += 1;
                config_index += 1;
                merge.find_next_shared(config_index);
                continue;
            }

            // Both lists have the item, but the configuration has others first.
            let is_out_of_order =
                merge.next_shared.is_some_and(|index| merge.config_keys[index] != *live_key);
            if merge.config_indexes.contains_key(live_key) && is_out_of_order {
                live_index += 1;
                continue;
            }
        }

        if let Some(live_key) = merge.live_keys.get(live_index) {
            match merge.config_indexes.get(live_key) {
                None => {
                    merge.out.push(live[live_index].clone());
                    live_index += 1;
                    continue;
                }
                Some(index) if merge.is_merged[*index] => live_index += 1,
                Some(_) => {}
            }
        }

        if config_index < config.len() {
            merge.merge_config_item(config_index)?;
            if merge.next_shared == Some(config_index) {
                merge.find_next_shared(config_index + 1);
            }
            config_index += 1;
        }
    }

    // Unchanged items share their memory with the live ones, so this comparison is cheap.
    if merge.out == live {
        return Ok(Merged::Live);
    }
    Ok(unless_empty(merge.out.into_iter().collect()))
}

/// Lists of the same items in the same order, as most are.
fn merge_pairs(field_type: FieldType<'_>, live: &[Value], config: &[Value]) -> Result<Merged, Unkeyed> {
    let mut merged: Option<Vec<Option<Value>>> = None;
    for (index, (old, new)) in live.iter().zip(config).enumerate() {
        let Merged::Other(item) = merge_value(field_type, Some(old), new)? else { continue };
        let list = merged.get_or_insert_with(|| live.iter().cloned().map(Some).collect());
        list[index] = item;
    }

    let Some(list) = merged else { return Ok(Merged::Live) };
    Ok(unless_empty(list.into_iter().flatten().collect()))
}

fn item_keys(ty: &ListType, items: &[Value]) -> Result<Vec<PathElement>, Unkeyed> {
    let mut keys = Vec::with_capacity(items.len());
    for item in items {
        keys.push(item_element(ty, item)?);
    }
    Ok(keys)
}

fn has_duplicates(keys: &[PathElement]) -> bool {
    (1..keys.len()).any(|index| keys[..index].contains(&keys[index]))
}

struct ListMerge<'a> {
    field_type: FieldType<'a>,
    live_keys: Vec<PathElement>,
    config_keys: Vec<PathElement>,
    config_items: &'a [Value],
    /// Live item by key; `None` for duplicates.
    live_items: BTreeMap<PathElement, Option<&'a Value>>,
    /// Index in the configuration by key.
    config_indexes: BTreeMap<PathElement, usize>,
    /// For each item of the configuration, whether it is in `out`.
    is_merged: Vec<bool>,
    /// Index of the next item of the configuration that the live list has, too.
    next_shared: Option<usize>,
    out: Vec<Value>,
}

impl<'a> ListMerge<'a> {
    fn new(
        ty: &'a ListType,
        (live_keys, live): (Vec<PathElement>, &'a [Value]),
        (config_keys, config): (Vec<PathElement>, &'a [Value]),
    ) -> ListMerge<'a> {
        let mut live_items: BTreeMap<PathElement, Option<&Value>> = BTreeMap::new();
        for (key, item) in live_keys.iter().zip(live) {
            live_items.entry(key.clone()).and_modify(|earlier| *earlier = None).or_insert(Some(item));
        }
        let config_indexes =
            config_keys.iter().cloned().enumerate().map(|(index, key)| (key, index)).collect();

        let mut merge = ListMerge {
            field_type: FieldType::of(&ty.item),
            live_keys,
            is_merged: vec![false; config_keys.len()],
            config_keys,
            config_items: config,
            live_items,
            config_indexes,
            next_shared: None,
            out: Vec::with_capacity(live.len().max(config.len())),
        };
        merge.find_next_shared(0);
        merge
    }

    fn find_next_shared(&mut self, from: usize) {
        self.next_shared = (from..self.config_keys.len())
            .find(|index| self.live_items.contains_key(&self.config_keys[*index]));
    }

    /// Appends an item of the configuration, merged into the live item with the same key.
    fn merge_config_item(&mut self, index: usize) -> Result<(), Unkeyed> {
        let old = self.live_items.get(&self.config_keys[index]).copied().flatten();
        self.is_merged[index] = true;

        let merged = match merge_value(self.field_type, old, &self.config_items[index])? {
            Merged::Live => old.cloned(),
            Merged::Other(value) => value,
        };
        if let Some(item) = merged {
            self.out.push(item);
        }
        Ok(())
    }
}

/// Merges `config` into `object` as server-side apply does. The result is not in canonical form. There is no field
/// manager: this is for mutating admission policies.
///
/// Upstream: patch.ApplyStructuredMergeDiff
///
/// # Errors
/// kube-apiserver's text, also if `config` has an atomic value: it would replace all that the object has there.
pub fn merge_configuration(ty: &Struct, object: &Value, config: &Value) -> Result<Value, String> {
    check(ty, config, Duplicates::Rejected)
        .map_err(|error| format!("failed to convert patch object to typed object: {error}"))?;

    let mut atomics = Vec::new();
    find_atomics_below(Root::of(ty).shape(), config, "", &mut atomics);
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
        (Shape::Struct(..), Value::Map(members)) => {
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
