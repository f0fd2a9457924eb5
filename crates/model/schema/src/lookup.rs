//! Map of borrowed keys that needs no allocation for up to 16 of them. More keys are hashed, so that long lists can be
//! checked in linear time.

use std::collections::HashMap;
use std::hash::Hash;

/// Keys that are searched one by one; more are hashed.
const INLINE_MAX: usize = 16;

/// Map with unique keys; a set if `V` is `()`.
#[derive(Debug)]
pub struct Lookup<K, V = ()> {
    few: [Option<(K, V)>; INLINE_MAX],
    many: Option<HashMap<K, V>>,
}

impl<K: Copy + Eq + Hash, V: Copy> Lookup<K, V> {
    /// Empty map.
    pub fn new() -> Lookup<K, V> {
        Lookup { few: [None; INLINE_MAX], many: None }
    }

    /// Inserts a key. If it exists, its value stays and the result is false.
    pub fn insert(&mut self, key: K, value: V) -> bool {
        for slot in &mut self.few {
            match slot {
                Some((other, _)) if *other == key => return false,
                Some(_) => {}
                None => {
                    *slot = Some((key, value));
                    return true;
                }
            }
        }

        let many = self.many.get_or_insert_default();
        if many.contains_key(&key) {
            return false;
        }
        many.insert(key, value);
        true
    }

    /// Value of a key.
    pub fn get(&self, key: K) -> Option<V> {
        let mut few = self.few.iter().map_while(|slot| *slot);
        match few.find(|(other, _)| *other == key) {
            Some((_, value)) => Some(value),
            None => self.many.as_ref()?.get(&key).copied(),
        }
    }

    /// Whether there are no keys.
    pub fn is_empty(&self) -> bool {
        self.few[0].is_none()
    }

    /// Whether the key exists.
    pub fn has(&self, key: K) -> bool {
        self.get(key).is_some()
    }
}

impl<K: Copy + Eq + Hash, V: Copy> Default for Lookup<K, V> {
    fn default() -> Lookup<K, V> {
        Lookup::new()
    }
}

impl<K: Copy + Eq + Hash> Lookup<K, usize> {
    /// Last index of each key.
    pub fn last(keys: impl DoubleEndedIterator<Item = K> + ExactSizeIterator) -> Lookup<K, usize> {
        let mut lookup = Lookup::new();
        for (index, key) in keys.enumerate().rev() {
            lookup.insert(key, index);
        }
        lookup
    }
}

impl<K: Copy + Eq + Hash> Lookup<K> {
    /// Set of `keys`.
    pub fn of(keys: impl Iterator<Item = K>) -> Lookup<K> {
        let mut lookup = Lookup::new();
        for key in keys {
            lookup.add(key);
        }
        lookup
    }

    /// Inserts a key into a set; false if it exists already.
    pub fn add(&mut self, key: K) -> bool {
        self.insert(key, ())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_keys_of_small_and_large_maps() {
        let mut lookup = Lookup::new();
        for key in 0..100 {
            assert!(!lookup.has(key));
            assert!(lookup.insert(key, key + 1));
            assert!(!lookup.insert(key, 0));
        }

        assert!((0..100).all(|key| lookup.get(key) == Some(key + 1)));
        assert!(lookup.get(100).is_none());
    }

    #[test]
    fn last_returns_last_index_of_duplicates() {
        let last = Lookup::last(["a", "b", "a"].into_iter());
        assert_eq!([last.get("a"), last.get("b"), last.get("c")], [Some(2), Some(1), None]);
    }
}
