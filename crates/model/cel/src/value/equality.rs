//! Equality and order of values.
//!
//! Sets and lists with keys have their own `==` and `+`. Items are compared as the values that expressions see.
//! Kubernetes compares those with plain JSON, and reads keys by their escaped names, so that some of its lists differ
//! from themselves. Upstream: common.unstructuredMapList, common.unstructuredSetList

use super::{DeclaredKind, Extension, Key, List, ListKind, Map, Timestamp, Val};
use crate::eval::{Context, EvalError};
use pintle_meta::{Str, UngatedChange};
use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};
use std::mem::discriminant;

impl Val<'_> {
    /// Whether two values are equal. Numbers are compared across their types; all other values of different types are
    /// different.
    ///
    /// # Errors
    /// If a part of an object does not have its declared type, or the values are too large.
    pub(crate) fn equals(&self, other: &Val<'_>, context: &Context<'_>) -> Result<bool, EvalError> {
        context.work(1)?;
        Ok(match (self, other) {
            (Val::Null, Val::Null) => true,
            (Val::Bool(first), Val::Bool(second)) => first == second,
            (Val::String(first), Val::String(second)) => {
                context.read(first.len().min(second.len()))?;
                first == second
            }
            (Val::Bytes(first), Val::Bytes(second)) => {
                context.read(first.len().min(second.len()))?;
                first == second
            }
            (Val::Duration(first), Val::Duration(second)) => first == second,
            (Val::Timestamp(first), Val::Timestamp(second)) => first.cmp(second) == Ordering::Equal,
            (Val::List(first), Val::List(second)) => lists_equal(first, second, context)?,
            (Val::Map(first), Val::Map(second)) => maps_equal(first, second, context)?,
            (Val::Type(first), Val::Type(second)) => first.name() == second.name(),
            (Val::Optional(first), Val::Optional(second)) => match (first, second) {
                (Some(first), Some(second)) => first.equals(second, context)?,
                (None, None) => true,
                _ => false,
            },
            (Val::Extension(first), Val::Extension(second)) => {
                if let Extension::Url(_, text) = &**first {
                    context.read(text.len())?;
                }
                first == second
            }
            _ => compare_numbers(self, other) == Some(Ordering::Equal),
        })
    }

    /// Whether `==` accepts `other` on its right. Kubernetes' own values only accept their type, and null.
    pub(crate) fn can_equal(&self, other: &Self) -> bool {
        match (self, other) {
            (_, Val::Null) => true,
            _ if self.has_schema() => discriminant(self) == discriminant(other),
            (Val::Extension(first), Val::Extension(second)) => {
                discriminant(&**first) == discriminant(&**second)
            }
            (Val::Extension(_), _) => false,
            _ => true,
        }
    }

    /// Whether values of this type have an order.
    pub(crate) fn is_ordered(&self) -> bool {
        !matches!(
            self,
            Val::Null | Val::List(_) | Val::Map(_) | Val::Type(_) | Val::Optional(_) | Val::Extension(_)
        )
    }

    /// Order of two values, if they have one.
    pub(crate) fn compare(&self, other: &Val<'_>) -> Option<Ordering> {
        match (self, other) {
            (Val::Bool(first), Val::Bool(second)) => Some(first.cmp(second)),
            (Val::String(first), Val::String(second)) => Some(first.cmp(second)),
            (Val::Bytes(first), Val::Bytes(second)) => Some(first.cmp(second)),
            (Val::Duration(first), Val::Duration(second)) => Some(first.cmp(second)),
            (Val::Timestamp(first), Val::Timestamp(second)) => Some(first.cmp(second)),
            _ => compare_numbers(self, other),
        }
    }
}

impl List<'_> {
    /// Whether an item is equal to a value.
    ///
    /// # Errors
    /// Those of [`Val::equals`].
    pub(crate) fn contains(&self, value: &Val<'_>, context: &Context<'_>) -> Result<bool, EvalError> {
        for item in self.iter() {
            if item?.equals(value, context)? {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

/// Order of two numbers of any types. `None` for other values and NaN.
fn compare_numbers(first: &Val<'_>, second: &Val<'_>) -> Option<Ordering> {
    let as_integer = |value: &Val<'_>| match value {
        Val::Int(number) => Some(i128::from(*number)),
        Val::Uint(number) => Some(i128::from(*number)),
        _ => None,
    };

    match (as_integer(first), as_integer(second), first, second) {
        (Some(first), Some(second), ..) => Some(first.cmp(&second)),
        (Some(first), _, _, Val::Double(second)) => (first as f64).partial_cmp(second),
        (_, Some(second), Val::Double(first), _) => first.partial_cmp(&(second as f64)),
        (_, _, Val::Double(first), Val::Double(second)) => first.partial_cmp(second),
        _ => None,
    }
}

fn lists_equal(first: &List<'_>, second: &List<'_>, context: &Context<'_>) -> Result<bool, EvalError> {
    if first.len() != second.len() {
        return Ok(false);
    }
    if *first.kind() != ListKind::Atomic {
        return has_same_items(first, second, context);
    }

    for (item, other) in first.iter().zip(second.iter()) {
        if !item?.equals(&other?, context)? {
            return Ok(false);
        }
    }
    Ok(true)
}

fn maps_equal(first: &Map<'_>, second: &Map<'_>, context: &Context<'_>) -> Result<bool, EvalError> {
    // With a schema, a member may have the wrong type, which is an error.
    if let (Map::Json { map: first, ty: None, .. }, Map::Json { map: second, .. }) = (first, second)
        && first.shares(second)
    {
        return Ok(true);
    }
    if first.len() != second.len() {
        return Ok(false);
    }

    // Fields without a declared type are compared as JSON.
    if let (Map::Json { map, ty: Some(ty), .. }, Map::Json { map: other, .. }) = (first, second)
        && let DeclaredKind::Object(object) = &ty.kind
    {
        let mut undeclared = map.iter().filter(|(name, _)| object.name_of(name).is_none());
        if undeclared.any(|(name, value)| other.get(name).is_some_and(|other| other != value)) {
            return Ok(false);
        }
    }

    // Only one of them may have a type that escapes its names.
    for key in first.as_json().keys() {
        let is_equal = match (first.member(&key)?, second.member(&key)?) {
            (Some(value), Some(other)) => value.equals(&other, context)?,
            (None, None) => true,
            _ => false,
        };
        if !is_equal {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Ordered form of a value, by which an item is found. Equal values have the same one.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Identity {
    Null,
    Plain(Key),
    /// Bit pattern of a double that cannot be a [`Key`].
    Double(u64),
    Bytes(Vec<u8>),
    Duration(i64),
    Timestamp(Timestamp),
    List(Vec<Identity>),
    Map(BTreeMap<Key, Identity>),
}

impl Identity {
    fn of(value: &Val<'_>, context: &Context<'_>) -> Result<Identity, EvalError> {
        context.work(1)?;
        context.read(value.bytes())?;

        if let Some(key) = Key::of(value) {
            return Ok(Identity::Plain(key));
        }
        match value {
            Val::Null => Ok(Identity::Null),
            Val::Double(number) => Ok(Identity::Double(number.to_bits())),
            Val::Duration(nanos) => Ok(Identity::Duration(*nanos)),
            Val::Timestamp(time) => Ok(Identity::Timestamp(*time)),
            Val::Bytes(bytes) => {
                context.write(bytes.len())?;
                Ok(Identity::Bytes(bytes.to_vec()))
            }
            Val::List(list) => Identity::of_list(list, context),
            Val::Map(map) => Identity::of_map(map, context),
            _ => Err(EvalError::NoOverload),
        }
    }

    fn of_list(list: &List<'_>, context: &Context<'_>) -> Result<Identity, EvalError> {
        context.copy(list.len())?;

        let items = list.iter().map(|item| Identity::of(&item?, context));
        let mut items = items.collect::<Result<Vec<_>, _>>()?;
        if *list.kind() != ListKind::Atomic {
            items.sort();
        }
        Ok(Identity::List(items))
    }

    fn of_map(map: &Map<'_>, context: &Context<'_>) -> Result<Identity, EvalError> {
        context.copy(map.len())?;

        let json = map.as_json();
        let mut members = BTreeMap::new();
        for key in json.keys() {
            let value = match map.member(&key)? {
                Some(declared) => declared,
                None => json.get(&key)?.unwrap_or(Val::Null),
            };
            members.insert(key, Identity::of(&value, context)?);
        }
        Ok(Identity::Map(members))
    }
}

/// Positions of the items of a list.
struct Index<'a> {
    /// Names of the keys in JSON; `None` for a set.
    keys: Option<&'a [Str]>,
    /// Of several items with the same keys, the last one counts.
    positions: BTreeMap<Identity, usize>,
}

impl<'a> Index<'a> {
    fn new(list: &List<'a>, context: &Context<'_>) -> Result<Index<'a>, EvalError> {
        let keys = match list.kind() {
            ListKind::Map(keys) => Some(&keys[..]),
            _ => None,
        };

        context.copy(list.len())?;
        let mut index = Index { keys, positions: BTreeMap::new() };
        for (position, item) in list.iter().enumerate() {
            // An item that can't be read equals no other.
            let Ok(item) = item else { continue };
            let identity = index.identity(&item, context)?;
            index.positions.insert(identity, position);
        }
        Ok(index)
    }

    fn identity(&self, item: &Val<'_>, context: &Context<'_>) -> Result<Identity, EvalError> {
        let (Some(keys), Val::Map(map)) = (self.keys, item) else { return Identity::of(item, context) };

        // Keys are unique as JSON: `60s` and `1m` name two items.
        let json = map.as_json();
        let mut values = Vec::with_capacity(keys.len());
        for key in keys {
            context.read(key.len())?;
            let value = json.get_str(key)?.unwrap_or(Val::Null);
            values.push(Identity::of(&value, context)?);
        }
        Ok(Identity::List(values))
    }
}

/// Whether a set or a list with keys has the items of `second`, which is as long.
fn has_same_items(first: &List<'_>, second: &List<'_>, context: &Context<'_>) -> Result<bool, EvalError> {
    let index = Index::new(first, context)?;

    let mut found = BTreeSet::new();
    for other in second.iter() {
        let other = other?;
        let identity = index.identity(&other, context)?;
        let Some(position) = index.positions.get(&identity) else { return Ok(false) };
        if index.keys.is_some() && !first.get(*position)?.unwrap_or(Val::Null).equals(&other, context)? {
            return Ok(false);
        }
        found.insert(*position);
    }

    // In earlier versions a duplicate in `second` hides a further value of `first`, and stored rules may rely on that.
    let counts_duplicates = UngatedChange::CelSetEqualityCountsDuplicates.applies(context.version);
    Ok(!counts_duplicates || found.len() == index.positions.len())
}

/// Items of both lists. Sets keep each item once, and in lists with keys the items of `second` replace those of
/// `first`.
pub(crate) fn join<'a>(
    context: &Context<'_>,
    first: &List<'a>,
    second: &List<'a>,
) -> Result<List<'a>, EvalError> {
    context.copy(first.len() + second.len())?;

    let read =
        |item: Result<Val<'a>, EvalError>| item.and_then(|item| first.read_added(item, context.parsed));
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
        let has_keys = index.keys.is_some();
        match index.positions.get(&identity).copied() {
            Some(position) if has_keys => items[position] = read(item),
            Some(_) => {}
            None if has_keys => items.push(read(item)),
            None => {
                index.positions.insert(identity, items.len());
                items.push(read(item));
            }
        }
    }
    Ok(List::sum(items, first.ty()))
}
