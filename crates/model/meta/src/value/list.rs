//! A shared, copy-on-write list of values.

use super::Value;
use super::release::{detach_containers, release};
use ecow::EcoVec;
use std::ops::{Deref, Index};

/// An ordered list of values that is cheap to clone.
#[derive(Clone, Debug, Default)]
pub struct List(EcoVec<Value>);

impl PartialEq for List {
    /// Lists that share their items are equal, so their items are not compared.
    fn eq(&self, other: &List) -> bool {
        self.shares(other) || self.0 == other.0
    }
}

impl List {
    /// Whether both are the same list in memory: clones of each other that have not been changed.
    #[inline]
    pub fn shares(&self, other: &List) -> bool {
        self.0.as_ptr() == other.0.as_ptr() && self.0.len() == other.0.len()
    }

    /// A copy in which `replace` replaces items, or `None` when it replaces none.
    pub fn replaced(&self, mut replace: impl FnMut(&Value) -> Option<Value>) -> Option<List> {
        let mut copy: Option<List> = None;
        for (index, item) in self.iter().enumerate() {
            if let Some(item) = replace(item) {
                copy.get_or_insert_with(|| self.clone()).make_mut()[index] = item;
            }
        }
        copy
    }

    /// An empty list.
    pub fn new() -> List {
        List(EcoVec::new())
    }

    /// An empty list with room for `capacity` items.
    pub fn with_capacity(capacity: usize) -> List {
        List(EcoVec::with_capacity(capacity))
    }

    /// Appends an item.
    pub fn push(&mut self, value: Value) {
        self.0.push(value);
    }

    /// Inserts an item before the one at `index`, which may be at most `len`.
    pub fn insert(&mut self, index: usize, value: Value) {
        self.0.insert(index, value);
    }

    /// Removes the item at `index`, which must exist.
    pub fn remove(&mut self, index: usize) -> Value {
        self.0.remove(index)
    }

    /// The items for editing. Copies the list first when it is shared.
    pub fn make_mut(&mut self) -> &mut [Value] {
        self.0.make_mut()
    }

    /// The item at `index` for editing.
    pub fn get_mut(&mut self, index: usize) -> Option<&mut Value> {
        if index < self.0.len() { self.0.make_mut().get_mut(index) } else { None }
    }

    /// Keeps only the items for which `keep` returns true.
    pub fn retain(&mut self, keep: impl FnMut(&mut Value) -> bool) {
        self.0.retain(keep);
    }

    /// Removes all items and returns them.
    pub fn take(&mut self) -> impl Iterator<Item = Value> + use<> {
        std::mem::take(&mut self.0).into_iter()
    }

    pub(super) fn detach_containers(&mut self, pending: &mut Vec<Value>) {
        detach_items(&mut self.0, pending);
    }
}

/// For items with other owners, dropping only decrements a counter.
fn detach_items(items: &mut EcoVec<Value>, pending: &mut Vec<Value>) {
    if items.is_unique() {
        detach_containers(items.make_mut().iter_mut(), pending);
    }
}

impl Deref for List {
    type Target = [Value];

    #[inline]
    fn deref(&self) -> &[Value] {
        &self.0
    }
}

impl Index<&str> for Value {
    type Output = Value;

    /// The field `key`, or null when it is absent, like Go's zero values. For tests and for reading.
    fn index(&self, key: &str) -> &Value {
        self.get(key).unwrap_or(&Value::Null)
    }
}

impl FromIterator<Value> for List {
    fn from_iter<I: IntoIterator<Item = Value>>(items: I) -> List {
        List(items.into_iter().collect())
    }
}

impl<'a> IntoIterator for &'a List {
    type Item = &'a Value;
    type IntoIter = std::slice::Iter<'a, Value>;

    fn into_iter(self) -> Self::IntoIter {
        self.0.iter()
    }
}

impl Drop for List {
    fn drop(&mut self) {
        if self.0.is_unique() {
            release(std::mem::take(&mut self.0), detach_items);
        }
    }
}
