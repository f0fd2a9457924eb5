//! Changes of a map. Each one copies shared entries and clears the mark.

use super::{Content, Entry, Map, ORDERED_MAX, search};
use crate::value::{Str, Value, same_text};
use ecow::EcoVec;

/// Up to this number of entries, inserting them one by one is cheaper than making a new map.
const INSERTED_SINGLY_MAX: usize = 8;

impl Map {
    /// The value of `key` for editing. Copies the map first when it is shared.
    pub fn get_mut(&mut self, key: &str) -> Option<&mut Value> {
        let at = self.find(key).ok()?;
        Some(&mut self.edit().make_mut()[at].1)
    }

    /// The value of `key`, which is inserted as null when it is absent.
    pub fn entry(&mut self, key: &str) -> &mut Value {
        let at = match self.find(key) {
            Ok(at) => at,
            Err(_) => self.put(Str::from(key), Value::Null),
        };
        &mut self.edit().make_mut()[at].1
    }

    /// Sets `key` and returns its old value. In a small map, a new key is the last one.
    pub fn insert(&mut self, key: impl Into<Str>, value: impl Into<Value>) -> Option<Value> {
        let key = key.into();
        match self.find(&key) {
            Ok(at) => Some(std::mem::replace(&mut self.edit().make_mut()[at].1, value.into())),
            Err(_) => {
                self.put(key, value.into());
                None
            }
        }
    }

    /// Appends a key that must be absent, for code that inserts the fields of a type in order.
    #[inline]
    pub fn push(&mut self, key: Str, value: Value) {
        debug_assert!(!self.contains_key(&key), "{key} stands in the map already");
        self.put(key, value);
    }

    /// Inserts an absent key before the entry at `index`, which may be at most `len`. A sorted map remains sorted.
    pub fn insert_at(&mut self, index: usize, key: Str, value: Value) {
        if self.len() < ORDERED_MAX {
            self.edit().insert(index, (key, value));
        } else {
            self.put_sorted(key, value);
        }
    }

    /// Makes room for `additional` entries. Copies the map when it is shared.
    pub fn reserve(&mut self, additional: usize) {
        self.edit().reserve(additional);
    }

    /// Removes `key` and returns its value.
    pub fn remove(&mut self, key: &str) -> Option<Value> {
        let at = self.find(key).ok()?;
        // Unlike the removal, this keeps the capacity of a shared map: the key often comes back.
        self.reserve(0);
        Some(self.edit().remove(at).1)
    }

    /// Removes many keys in a time that is linear in the size of the map. Removing one by one would take that time for
    /// each key.
    pub fn remove_all<'a>(&mut self, keys: impl IntoIterator<Item = &'a str>) {
        let mut removed: Vec<usize> = keys.into_iter().filter_map(|key| self.find(key).ok()).collect();
        if removed.is_empty() {
            return;
        }

        removed.sort_unstable();
        removed.dedup();

        let mut removed = removed.into_iter().peekable();
        let mut index = 0;
        self.edit().retain(|_| {
            let is_removed = removed.next_if_eq(&index).is_some();
            index += 1;
            !is_removed
        });
    }

    /// Sets many keys in linear time, which inserting one by one into a large map would not.
    pub fn extend(&mut self, entries: impl IntoIterator<Item = (Str, Value)>) {
        let entries: Vec<(Str, Value)> = entries.into_iter().collect();
        if entries.len() <= INSERTED_SINGLY_MAX {
            for (key, value) in entries {
                self.insert(key, value);
            }
            return;
        }

        let mut all: Vec<(Str, Value)> = self.take().collect();
        all.extend(entries);
        let mut combined = Map::from_entries(all, |_| {});
        *self.edit() = std::mem::take(combined.edit());
    }

    /// Keeps only the entries for which `keep` returns true.
    pub fn retain(&mut self, mut keep: impl FnMut(&str, &mut Value) -> bool) {
        self.edit().retain(|(key, value)| keep(key, value));
    }

    /// The entries in order, values for editing.
    pub fn iter_mut(&mut self) -> impl ExactSizeIterator<Item = (&Str, &mut Value)> {
        self.edit().make_mut().iter_mut().map(|(key, value)| (&*key, value))
    }

    /// Removes all entries and returns them.
    pub fn take(&mut self) -> impl ExactSizeIterator<Item = (Str, Value)> + use<> {
        std::mem::take(self.edit()).into_iter()
    }

    /// A copy in which `replace` replaces values, or `None` when it replaces none.
    pub fn replaced(&self, mut replace: impl FnMut(&str, &Value) -> Option<Value>) -> Option<Map> {
        let mut copy: Option<Map> = None;
        for (at, (key, value)) in self.iter().enumerate() {
            if let Some(value) = replace(key, value) {
                copy.get_or_insert_with(|| self.clone()).edit().make_mut()[at].1 = value;
            }
        }
        copy
    }

    /// Sorts the entries by key, as Go prints a map.
    pub fn sort(&mut self) {
        if !self.keys().is_sorted() {
            self.edit().make_mut().sort_unstable_by(|a, b| a.0.cmp(&b.0));
        }
    }

    /// The entries for a change. All changes begin here, because they must clear the mark.
    #[inline]
    fn edit(&mut self) -> &mut EcoVec<Entry> {
        let map = if matches!(self.0, Content::Entries { .. }) { self } else { self.without_text() };

        let Content::Entries { entries, mark } = &mut map.0 else { unreachable!("a parsed map has entries") };
        *mark.get_mut() = 0;
        entries
    }

    /// `Ok(index)` of `key`, or `Err(index)` where it would be inserted.
    fn find(&self, key: &str) -> Result<usize, usize> {
        let entries = self.entries();
        if entries.len() > ORDERED_MAX {
            return search(entries, key);
        }
        entries.iter().position(|(entry_key, _)| same_text(entry_key, key)).ok_or(entries.len())
    }

    /// Inserts a key that must be absent and returns its index.
    #[inline]
    fn put(&mut self, key: Str, value: Value) -> usize {
        let entries = self.edit();
        if entries.len() >= ORDERED_MAX {
            return self.put_sorted(key, value);
        }

        entries.push((key, value));
        entries.len() - 1
    }

    /// [`Map::put`] for a map that is large, or becomes so.
    fn put_sorted(&mut self, key: Str, value: Value) -> usize {
        // With this entry the map becomes large, and lookups begin to rely on its order.
        if self.len() == ORDERED_MAX {
            self.sort();
        }

        let at = search(self.entries(), &key).unwrap_or_else(|index| index);
        self.edit().insert(at, (key, value));
        at
    }
}
