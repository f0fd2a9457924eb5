//! Uniqueness of the items of sets, and of the keys of lists of type `map`.

use super::schema::{ListType, Structural};
use super::{PathStack, PathStep, is_scalar};
use crate::Lookup;
use crate::decode::sorted;
use crate::validation::ErrorList;
use pintle_meta::value::write_json;
use pintle_meta::{FieldError, Str, Value};
use std::collections::HashMap;
use std::hash::{Hash, Hasher};

/// Errors of duplicates in sets and maps. None if `old`, the object that an update replaces, has duplicates too.
///
/// Upstream: apiserver/schema/listtype.ValidateListSetsAndMaps
pub fn validate_lists(schema: &Structural, object: &Value, old: Option<&Value>, errors: &mut ErrorList) {
    let mut new_errors = ErrorList::new();
    walk(schema, object, &mut PathStack::default(), &mut new_errors);
    if new_errors.is_empty() {
        return;
    }

    let mut old_errors = ErrorList::new();
    if let Some(old) = old {
        walk(schema, old, &mut PathStack::default(), &mut old_errors);
    }
    if old_errors.is_empty() {
        errors.extend(new_errors);
    }
}

fn walk<'a>(schema: &Structural, value: &'a Value, path: &mut PathStack<'a>, errors: &mut ErrorList) {
    if !schema.contains.unique_lists || errors.is_full() {
        return;
    }

    if let Value::List(list) = value
        && !has_distinct_scalars(schema, list)
    {
        duplicate_errors(schema, list, path, errors);
    }

    let mut descend = |step: PathStep<'a>, schema: &Structural, value: &'a Value| {
        path.push(step);
        walk(schema, value, path, errors);
        path.pop();
    };
    match (value, &schema.items) {
        (Value::Map(map), _) => {
            let containers = || map.iter().filter(|(_, member)| !is_scalar(member));
            if let Some(values) = schema.values() {
                for (key, member) in containers() {
                    descend(PathStep::Key(key), values, member);
                }
            }
            for (name, member) in containers() {
                if let Some(property) = schema.property(name) {
                    descend(PathStep::Member(name), property, member);
                }
            }
        }
        (Value::List(list), Some(items)) if items.contains.unique_lists => {
            for (index, item) in list.iter().enumerate() {
                descend(PathStep::Index(index), items, item);
            }
        }
        _ => {}
    }
}

/// Whether the items, or their keys, are scalars that all differ. Such a list has no [`duplicate_errors`], and
/// nearly all lists are like that. Floats are left out, because some equal an integer.
fn has_distinct_scalars(schema: &Structural, list: &[Value]) -> bool {
    match schema.list_type {
        ListType::Atomic => true,
        ListType::Set => are_distinct(list, |item| Scalar::of(item).filter(|item| !item.is_float())),
        ListType::Map => {
            are_distinct(list, |item| ItemKey::of(item, &schema.list_map_keys).filter(|key| !key.has_float()))
        }
    }
}

/// Whether each item has a key that no other one has.
// Not inlined, so that its table is not in each frame of the walk.
#[inline(never)]
fn are_distinct<'a, K: Copy + Eq + Hash>(list: &'a [Value], key: impl Fn(&'a Value) -> Option<K>) -> bool {
    let mut seen = Lookup::new();
    list.iter().all(|item| key(item).is_some_and(|key| seen.add(key)))
}

fn duplicate_errors(schema: &Structural, list: &[Value], path: &PathStack<'_>, errors: &mut ErrorList) {
    match schema.list_type {
        ListType::Atomic => {}
        ListType::Set => {
            let error = |index: usize| FieldError::duplicate(item_path(path, index), &list[index]);
            errors.extend(duplicates(list.iter().map(Some)).into_iter().map(error));
        }
        ListType::Map => validate_list_map(schema, list, path, errors),
    }
}

fn item_path(list: &PathStack<'_>, index: usize) -> String {
    format!("{}[{index}]", list.text())
}

/// Upstream: apiserver/schema/listtype.validateListMap
fn validate_list_map(schema: &Structural, list: &[Value], path: &PathStack<'_>, errors: &mut ErrorList) {
    let is_not_object = |item: &Value| !matches!(item, Value::Null | Value::Map(_));
    if let Some(index) = list.iter().position(is_not_object) {
        let detail = "must be an object for an array of list-type map";
        errors.push(FieldError::invalid(item_path(path, index), &list[index], detail));
        return;
    }

    let key = |item: &Value| -> Value {
        // The members are walked, because a schema can have far more keys than an item has members.
        let members = item.as_map().into_iter().flat_map(|map| map.iter());
        let mut keys: Vec<(&Str, &Value)> =
            members.filter(|(name, _)| schema.key_names.contains(*name)).collect();
        // Go prints the members of a map in the order of their names.
        keys.sort_by_key(|(name, _)| *name);
        Value::Map(keys.into_iter().map(|(name, value)| (name.clone(), value.clone())).collect())
    };

    let repeated = match schema.list_map_keys.as_slice() {
        [name] => duplicates(list.iter().map(|item| item.get(name))),
        _ => {
            let keys: Vec<Value> = list.iter().map(key).collect();
            duplicates(keys.iter().map(Some))
        }
    };

    let error = |index: usize| FieldError::duplicate(item_path(path, index), &key(&list[index]));
    errors.extend(repeated.into_iter().map(error));
}

/// Indexes of the second appearance of each value. Missing values are equal to each other.
///
/// Upstream: apiserver/schema/listtype.validateListSet
fn duplicates<'a>(values: impl ExactSizeIterator<Item = Option<&'a Value>>) -> Vec<usize> {
    if values.len() < 2 {
        return Vec::new();
    }

    let mut seen = HashMap::with_capacity(values.len());
    let mut found = Vec::new();
    for (index, value) in values.enumerate() {
        let count = seen.entry(value.map(identity)).or_insert(0_u32);
        *count += 1;
        if *count == 2 {
            found.push(index);
        }
    }
    found
}

/// Text that only equal values have: JSON with sorted members. An integer is no float, except inside of lists and maps.
fn identity(value: &Value) -> Vec<u8> {
    let mut text = Vec::new();
    write_json(sorted(value).as_ref().unwrap_or(value), &mut text);
    if matches!(value, Value::Float(_)) {
        text.push(b'f');
    }
    text
}

/// Scalar that only equals one of the same type.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Scalar<'a> {
    Bool(bool),
    Int(i64),
    /// The bits of the number.
    Float(u64),
    Text(&'a str),
}

impl<'a> Scalar<'a> {
    fn of(value: &'a Value) -> Option<Scalar<'a>> {
        match value {
            Value::Bool(flag) => Some(Scalar::Bool(*flag)),
            Value::Int(number) => Some(Scalar::Int(*number)),
            Value::Float(number) => Some(Scalar::Float(number.to_bits())),
            Value::String(text) => Some(Scalar::Text(text)),
            _ => None,
        }
    }

    fn is_float(self) -> bool {
        matches!(self, Scalar::Float(_))
    }
}

/// Keys of an item of a list of type `map`. They are compared and hashed without a copy.
#[derive(Clone, Copy, Debug)]
pub(super) struct ItemKey<'a> {
    /// Most lists have only one key.
    first: Scalar<'a>,
    other_names: &'a [Str],
    item: &'a Value,
}

impl<'a> ItemKey<'a> {
    /// The members `names` of an item; `None` if there are no names, or if one is missing or no scalar.
    pub(super) fn of(item: &'a Value, names: &'a [Str]) -> Option<ItemKey<'a>> {
        let (first_name, other_names) = names.split_first()?;
        let first = Scalar::of(item.get(first_name)?)?;
        let key = ItemKey { first, other_names, item };
        if key.others().all(|other| other.is_some()) { Some(key) } else { None }
    }

    fn has_float(&self) -> bool {
        self.first.is_float() || self.others().flatten().any(Scalar::is_float)
    }

    fn others(&self) -> impl Iterator<Item = Option<Scalar<'a>>> + use<'a> {
        let item = self.item;
        self.other_names.iter().map(move |name| Scalar::of(item.get(name)?))
    }
}

impl PartialEq for ItemKey<'_> {
    fn eq(&self, other: &Self) -> bool {
        self.first == other.first && self.others().eq(other.others())
    }
}

impl Eq for ItemKey<'_> {}

impl Hash for ItemKey<'_> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.first.hash(state);
        for other in self.others() {
            other.hash(state);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::parse;
    use pintle_testkit::{json_text, quoted};

    #[test]
    fn lists_of_distinct_scalars_have_no_errors() {
        let scalars = ["1", "1.0", "2", "-0.0", "0.0", r#""1""#, r#""true""#, "true", "null", "[1]"];
        let mut items: Vec<String> = scalars.map(str::to_owned).into();
        for a in scalars {
            items.push(json_text!({"a": a}));
            items.extend(scalars.map(|b| json_text!({"a": a, "b": b})));
        }
        let items: Vec<Value> = items.iter().map(|item| parse(item.as_bytes()).unwrap()).collect();

        for (list_type, keys) in [("set", "[]"), ("map", r#"["a"]"#), ("map", r#"["a","b"]"#)] {
            let schema = json_text!({
                "type": "array", "x-kubernetes-list-type": quoted!("{list_type}"),
                "x-kubernetes-list-map-keys": keys
            });
            let schema = Structural::compile(&parse(schema.as_bytes()).unwrap()).unwrap();

            let pairs = items.iter().flat_map(|a| items.iter().map(|b| [a.clone(), b.clone()]));
            let distinct: Vec<_> = pairs.filter(|list| has_distinct_scalars(&schema, list)).collect();
            assert!(!distinct.is_empty());
            for list in distinct {
                let mut errors = ErrorList::new();
                duplicate_errors(&schema, &list, &PathStack::default(), &mut errors);
                assert!(errors.is_empty(), "{list:?}: {errors:?}");
            }
        }
    }
}
