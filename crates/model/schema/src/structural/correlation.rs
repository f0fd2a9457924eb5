//! Correlation of an object with the stored one: which old value belongs to a value, and whether it has changed.

use super::lists::ItemKey;
use super::schema::{ListType, SchemaType, Structural};
use crate::Lookup;
use pintle_meta::{List, Map, Str, Value};
use std::collections::HashMap;
use std::marker::PhantomData;

/// Items of an old list of type `map`, by their keys. Items of other lists cannot be found.
///
/// Upstream: cel/common.MakeMapList
#[derive(Debug)]
pub struct OldItems<'s, 'a> {
    key_names: &'s [Str],
    /// `None` if no item can be found. Boxed, because recursive walks keep it on the stack.
    items: Option<Box<Lookup<ItemKey<'s>, &'a Value>>>,
}

impl<'s, 'a: 's> OldItems<'s, 'a> {
    /// Items of `old`, a list with this schema. Of several items with equal keys, the first one counts.
    pub fn new(schema: &'s Structural, old: &'a [Value]) -> OldItems<'s, 'a> {
        let key_names = &schema.list_map_keys;
        if old.is_empty() || !has_keys(schema) {
            return OldItems { key_names, items: None };
        }

        let mut items = Box::new(Lookup::new());
        for item in old {
            if let Some(key) = ItemKey::of(item, key_names) {
                items.insert(key, item);
            }
        }
        OldItems { key_names, items: Some(items) }
    }

    /// Old item with the keys of `item`.
    pub fn get(&self, item: &Value) -> Option<&'a Value> {
        let items = self.items.as_ref()?;
        items.get(ItemKey::of(item, self.key_names)?)
    }
}

/// Whether the items of a list have keys by which they are found.
fn has_keys(schema: &Structural) -> bool {
    schema.ty == Some(SchemaType::Array)
        && schema.list_type == ListType::Map
        && !schema.list_map_keys.is_empty()
}

/// Remembers which values are equal to their old values. One update asks for the same values several times.
#[derive(Debug, Default)]
pub struct Changes<'a> {
    /// Whether a list or map at this address is unchanged.
    known: HashMap<usize, bool>,
    values: PhantomData<&'a Value>,
}

impl<'a> Changes<'a> {
    /// Whether a value is equal to its old value. The order of a list of type `map` does not matter. An object with a
    /// member that the schema does not declare counts as changed.
    ///
    /// Upstream: cel/common.CorrelatedObject.CachedDeepEqual
    pub fn is_unchanged(&mut self, schema: &Structural, value: &'a Value, old: &'a Value) -> bool {
        let address = std::ptr::from_ref(value).addr();
        if let Some(known) = self.known.get(&address) {
            return *known;
        }

        let equal = match (value, old) {
            (Value::Map(map), Value::Map(old)) => self.is_same_map(schema, map, old),
            (Value::List(list), Value::List(old)) => self.is_same_list(schema, list, old),
            (value, old) => return value == old,
        };

        self.known.insert(address, equal);
        equal
    }

    fn is_same_map(&mut self, schema: &Structural, map: &'a Map, old: &'a Map) -> bool {
        map.len() == old.len()
            && map.iter().all(|(key, value)| match (schema.member(key), old.get(key)) {
                (Some(schema), Some(old)) => self.is_unchanged(schema, value, old),
                _ => false,
            })
    }

    fn is_same_list(&mut self, schema: &Structural, list: &'a List, old: &'a List) -> bool {
        if list.len() != old.len() {
            return false;
        }
        if schema.list_type != ListType::Map || list.is_empty() {
            return list == old;
        }

        let Some(items) = schema.items.as_deref() else { return false };
        let old = OldItems::new(schema, old);
        list.iter().all(|item| old.get(item).is_some_and(|old| self.is_unchanged(items, item, old)))
    }
}
