//! `==` and `+` of sets and of lists with keys.
//!
//! Kubernetes finds their items in maps of Go. That decides which objects are valid, so its faults are kept:
//! - It reads keys by their escaped names, so `namespace` and `a-b` are always missing.
//! - It looks for the values of expressions among plain JSON, so it finds neither a duration, a time nor a whole
//!   `number` in a set.
//! - It fails for sets of objects, lists and bytes.
//!
//! Upstream: common.unstructuredMapList, common.unstructuredSetList

use super::{Key, List, ListKind, Timestamp, Val, escape};
use crate::eval::{Context, EvalError};
use pintle_meta::Str;
use std::collections::BTreeMap;

/// Value as the key of a map of Go. Values of different types are different.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Scalar {
    Nil,
    Plain(Key),
    Double(u64),
    Duration(i64),
    Timestamp(Timestamp),
}

/// Positions of the items of a list.
struct Index {
    /// Names of the keys; `None` for a set.
    keys: Option<Vec<Str>>,
    /// Of several items with the same keys, the last one counts.
    positions: BTreeMap<Vec<Scalar>, usize>,
}

impl Index {
    fn new(list: &List<'_>, context: &Context<'_>) -> Result<Index, EvalError> {
        let escaped = |name: &Str| -> Result<Str, EvalError> {
            context.write(name.len())?;
            Ok(escape(name).map_or_else(|| name.clone(), Str::from))
        };
        let keys = match list.kind() {
            ListKind::Map(keys) => Some(keys.iter().map(escaped).collect::<Result<Vec<_>, _>>()?),
            _ => None,
        };
        let plain = match list {
            List::Json { items, .. } => List::Json { items, ty: None },
            other => other.clone(),
        };

        context.copy(list.len())?;
        let mut index = Index { keys, positions: BTreeMap::new() };
        for (at, item) in plain.iter().enumerate() {
            // Only a sum has items that can't be read.
            let Ok(item) = item else { continue };
            let identity = index.identity(&item, context)?;
            index.positions.insert(identity, at);
        }
        Ok(index)
    }

    fn identity(&self, item: &Val<'_>, context: &Context<'_>) -> Result<Vec<Scalar>, EvalError> {
        let (Some(keys), Val::Map(map)) = (&self.keys, item) else { return Ok(vec![scalar(item, context)?]) };
        let map = map.as_json();
        keys.iter().map(|key| scalar(&map.get_str(key)?.unwrap_or(Val::Null), context)).collect()
    }
}

fn scalar(value: &Val<'_>, context: &Context<'_>) -> Result<Scalar, EvalError> {
    context.work(1)?;
    context.read(value.bytes())?;
    let unhashable = |go_type: &str| {
        Err(context.abort(format!("internal error: runtime error: hash of unhashable type {go_type}")))
    };
    match value {
        Val::Null => Ok(Scalar::Nil),
        // The sum makes -0 equal to 0.
        Val::Double(number) => Ok(Scalar::Double((number + 0.0).to_bits())),
        Val::Duration(nanos) => Ok(Scalar::Duration(*nanos)),
        Val::Timestamp(time) => Ok(Scalar::Timestamp(*time)),
        Val::Bytes(_) => unhashable("[]uint8"),
        Val::List(_) => unhashable("[]interface {}"),
        Val::Map(_) => unhashable("map[string]interface {}"),
        other => Key::of(other).map(Scalar::Plain).ok_or(EvalError::NoOverload),
    }
}

/// Whether a set or a list with keys has each item of `second`.
pub(super) fn has_all(first: &List<'_>, second: &List<'_>, context: &Context<'_>) -> Result<bool, EvalError> {
    let index = Index::new(first, context)?;
    for other in second.iter() {
        let other = other?;
        let Some(at) = index.positions.get(&index.identity(&other, context)?) else { return Ok(false) };
        if index.keys.is_some() && !first.get(*at)?.unwrap_or(Val::Null).equals(&other, context)? {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Items of both lists. Sets keep each item once, and in lists with keys the items of `second` replace those of `first`.
pub(crate) fn join<'a>(
    context: &Context<'_>,
    first: &List<'a>,
    second: &List<'a>,
) -> Result<List<'a>, EvalError> {
    context.copy(first.len() + second.len())?;
    let read = |item: Result<Val<'a>, EvalError>| item.and_then(|item| first.read_added(item));
    let mut items: Vec<_> = first.iter().collect();
    if *first.kind() == ListKind::Atomic {
        items.extend(second.iter().map(read));
        return Ok(List::sum(items, first.ty()));
    }

    let mut index = Index::new(first, context)?;
    for item in second.iter() {
        let Ok(value) = &item else {
            items.push(item);
            continue;
        };
        let identity = index.identity(value, context)?;
        match (index.positions.get(&identity).copied(), index.keys.is_some()) {
            (Some(at), true) => items[at] = read(item),
            (Some(_), false) => {}
            (None, true) => items.push(read(item)),
            (None, false) => {
                index.positions.insert(identity, items.len());
                items.push(read(item));
            }
        }
    }
    Ok(List::sum(items, first.ty()))
}
