//! Merge of an applied configuration into the live object: its values and the order of its lists win, and nothing is
//! removed. Like structured-merge-diff's typed.Merge.

use super::PathElement;
use super::shape::{self, FieldType, Shape, Unkeyed, item_element, items};
use crate::types::{ListType, Struct};
use pintle_meta::{Map, Value};
use std::collections::{BTreeMap, BTreeSet};

/// Maximum number of items that are compared with each item.
const PAIRED_MAX: usize = 32;
/// The most members that are put one by one into a map, which may be a large one.
const SINGLE_MAX: usize = 8;

/// `live` with `config` merged into it, both of type `ty`; `None` if nothing changes.
///
/// # Errors
/// A list item has no key.
pub(super) fn merge(ty: &Struct, live: &Value, config: &Value) -> Result<Option<Value>, Unkeyed> {
    Ok(match members(Shape::Struct(ty), live.as_map(), config.as_map())? {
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
fn value(field_type: FieldType<'_>, live: Option<&Value>, new: &Value) -> Result<Merged, Unkeyed> {
    let Some(old) = live else { return Ok(Merged::Other(Some(new.clone()))) };
    let shape = field_type.shape();
    if field_type.is_atomic() {
        return Ok(either(old, new));
    }
    match shape {
        Shape::List(ty) => {
            let old_items = items(live);
            let new_items = items(Some(new));
            if old_items.is_empty() && new_items.is_empty() {
                return Ok(either(old, new));
            }
            list(ty, old_items, new_items)
        }
        shape if shape.has_members(new) => {
            let old_members = shape::members(live);
            let new_members = shape::members(Some(new));
            if old_members.is_none() && new_members.is_none() {
                return Ok(either(old, new));
            }
            members(shape, old_members, new_members)
        }
        _ => Ok(either(old, new)),
    }
}

/// The new value, or the old one if they are equal.
fn either(old: &Value, new: &Value) -> Merged {
    if old == new { Merged::Live } else { Merged::Other(Some(new.clone())) }
}

/// Merged members, those of the live value first.
fn members(shape: Shape<'_>, live: Option<&Map>, config: Option<&Map>) -> Result<Merged, Unkeyed> {
    let mut set = Vec::new();
    let mut gone = BTreeSet::new();
    for (name, new) in config.into_iter().flat_map(Map::iter) {
        let Some(field_type) = shape.member(name) else { continue };
        match value(field_type, live.and_then(|map| map.get(name)), new)? {
            Merged::Live => {}
            Merged::Other(Some(value)) => set.push((name.clone(), value)),
            Merged::Other(None) => drop(gone.insert(name.clone())),
        }
    }
    if set.is_empty() && gone.is_empty() && live.is_some_and(|live| !live.is_empty()) {
        return Ok(Merged::Live);
    }
    let mut merged = live.cloned().unwrap_or_default();
    if set.len() <= SINGLE_MAX {
        set.into_iter().for_each(|(name, value)| drop(merged.insert(name, value)));
    } else {
        merged.extend(set);
    }
    if !gone.is_empty() {
        merged.retain(|name, _| !gone.contains(name));
    }
    Ok(Merged::Other(Some(merged).filter(|map| !map.is_empty()).map(Value::Map)))
}

/// Items of both lists: shared items in the order of the configuration, and the others at their positions between them.
/// Duplicates in the live list are replaced by the configuration's item.
fn list(ty: &ListType, live: &[Value], config: &[Value]) -> Result<Merged, Unkeyed> {
    let known = elements(ty, live)?;
    let wanted = elements(ty, config)?;
    if known == wanted
        && known.len() <= PAIRED_MAX
        && (1..known.len()).all(|at| !known[..at].contains(&known[at]))
    {
        return pairs(FieldType::of(&ty.item), live, config);
    }
    let mut merge = ListMerge::new(ty, (known, live), (wanted, config));
    let mut at_live = 0;
    let mut at_config = 0;
    while at_live < live.len() || at_config < config.len() {
        if let (Some(old), Some(new)) = (merge.live.get(at_live), merge.config.get(at_config)) {
            if old == new {
                merge.take_config(at_config)?;
                (at_live, at_config) = (at_live + 1, at_config + 1);
                merge.next_shared(at_config);
                continue;
            }
            // Both lists have the item, but the configuration has others first.
            let waits = merge.shared.is_some_and(|shared| merge.config[shared] != *old);
            if merge.in_config.contains_key(old) && waits {
                at_live += 1;
                continue;
            }
        }
        if let Some(old) = merge.live.get(at_live) {
            match merge.in_config.get(old) {
                None => {
                    merge.out.push(live[at_live].clone());
                    at_live += 1;
                    continue;
                }
                Some(at) if merge.taken[*at] => at_live += 1,
                Some(_) => {}
            }
        }
        if at_config < config.len() {
            merge.take_config(at_config)?;
            at_config += 1;
            if merge.shared == Some(at_config - 1) {
                merge.next_shared(at_config);
            }
        }
    }
    // Unchanged items share their memory with the live ones, so this comparison is cheap.
    if merge.out == live {
        return Ok(Merged::Live);
    }
    Ok(Merged::Other(Some(merge.out.into_iter().collect()).filter(|list: &Value| !list.is_empty())))
}

/// Lists of the same items in the same order, as most are.
fn pairs(field_type: FieldType<'_>, live: &[Value], config: &[Value]) -> Result<Merged, Unkeyed> {
    let mut merged: Option<Vec<Option<Value>>> = None;
    for (at, (old, new)) in live.iter().zip(config).enumerate() {
        let Merged::Other(item) = value(field_type, Some(old), new)? else { continue };
        let list = merged.get_or_insert_with(|| live.iter().cloned().map(Some).collect());
        list[at] = item;
    }
    let Some(list) = merged else { return Ok(Merged::Live) };
    let list: Value = list.into_iter().flatten().collect();
    Ok(Merged::Other(Some(list).filter(|list| !list.is_empty())))
}

fn elements(ty: &ListType, items: &[Value]) -> Result<Vec<PathElement>, Unkeyed> {
    let mut elements = Vec::with_capacity(items.len());
    for item in items {
        elements.push(item_element(ty, item)?);
    }
    Ok(elements)
}

struct ListMerge<'a> {
    field_type: FieldType<'a>,
    live: Vec<PathElement>,
    config: Vec<PathElement>,
    config_items: &'a [Value],
    /// Live item by key; `None` for duplicates.
    by_live: BTreeMap<PathElement, Option<&'a Value>>,
    /// Where in the config.
    in_config: BTreeMap<PathElement, usize>,
    /// Which of the config's items are in `out`.
    taken: Vec<bool>,
    /// The next of the config's items that the live list has, too.
    shared: Option<usize>,
    out: Vec<Value>,
}

impl<'a> ListMerge<'a> {
    fn new(
        ty: &'a ListType,
        (known, live): (Vec<PathElement>, &'a [Value]),
        (wanted, config): (Vec<PathElement>, &'a [Value]),
    ) -> ListMerge<'a> {
        let mut by_live: BTreeMap<PathElement, Option<&Value>> = BTreeMap::new();
        for (element, item) in known.iter().zip(live) {
            by_live.entry(element.clone()).and_modify(|found| *found = None).or_insert(Some(item));
        }
        let in_config = wanted.iter().cloned().enumerate().map(|(at, element)| (element, at)).collect();
        let mut merge = ListMerge {
            field_type: FieldType::of(&ty.item),
            live: known,
            taken: vec![false; wanted.len()],
            config: wanted,
            config_items: config,
            by_live,
            in_config,
            shared: None,
            out: Vec::with_capacity(live.len().max(config.len())),
        };
        merge.next_shared(0);
        merge
    }

    fn next_shared(&mut self, from: usize) {
        let later = self.config.iter().enumerate().skip(from);
        self.shared =
            later.filter(|(_, element)| self.by_live.contains_key(*element)).map(|(at, _)| at).next();
    }

    /// Item of the configuration, merged into the live item with the same key.
    fn take_config(&mut self, at: usize) -> Result<(), Unkeyed> {
        let old = self.by_live.get(&self.config[at]).copied().flatten();
        self.taken[at] = true;
        match value(self.field_type, old, &self.config_items[at])? {
            Merged::Live => self.out.extend(old.cloned()),
            Merged::Other(value) => self.out.extend(value),
        }
        Ok(())
    }
}
