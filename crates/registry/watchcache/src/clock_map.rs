//! Map with a size limit, for values that can be computed again.
//!
//! Eviction is CLOCK with several chances: the hand takes one from each value that it passes, and evicts a value that
//! has none left. A read restores them. Time takes chances too, so that a map does not fill up with values that nobody
//! can ask for any more.

use std::collections::{HashMap, VecDeque};
use std::hash::Hash;
use std::sync::atomic::{AtomicU8, Ordering};

use foldhash::fast::RandomState;
use parking_lot::RwLock;

use crate::caches::{Cache, CacheSize};

/// Chances of a value that has been read. A new one has one less.
const CHANCES: u8 = 4;

/// Most values that the hand skips for an insertion before it evicts one that has chances left.
const SKIPPED_MAX: usize = 64;

/// Values whose sizes add up to no more than a maximum, in bytes.
#[derive(Debug)]
pub struct ClockMap<K, V> {
    slots: HashMap<K, Slot<V>, RandomState>,
    /// All keys. The hand is at the front.
    clock: VecDeque<K>,
    size: usize,
    size_max: usize,
    /// `size_max`, or less while memory is short.
    limit: usize,
}

#[derive(Debug)]
struct Slot<V> {
    value: V,
    size: usize,
    /// Atomic, so that readers can share a lock.
    chances: AtomicU8,
}

impl<K: Clone + Eq + Hash, V> ClockMap<K, V> {
    /// Creates an empty map.
    pub fn new(size_max: usize) -> ClockMap<K, V> {
        ClockMap { slots: HashMap::default(), clock: VecDeque::new(), size: 0, size_max, limit: size_max }
    }

    /// The value of a key, unless it has been evicted.
    pub fn get(&self, key: &K) -> Option<&V> {
        let slot = self.slots.get(key)?;
        // Readers of a popular value only load its cache line, and do not contend for it.
        if slot.chances.load(Ordering::Relaxed) != CHANCES {
            slot.chances.store(CHANCES, Ordering::Relaxed);
        }
        Some(&slot.value)
    }

    /// Adds a value, and evicts others to make room for it. Has no effect if the key has a value already, or if
    /// `size` exceeds the maximum.
    pub fn insert(&mut self, key: K, size: usize, value: V) {
        if !self.accepts(&key, size) {
            return;
        }

        self.make_room(size);
        self.push(key, size, value);
    }

    /// Like [`insert`](Self::insert), but also if the key has a value.
    pub fn replace(&mut self, key: K, size: usize, value: V) {
        let Some(slot) = self.slots.get_mut(&key) else {
            self.insert(key, size, value);
            return;
        };

        self.size = self.size - slot.size + size;
        slot.size = size;
        slot.value = value;

        while !self.has_room(0) {
            self.evict();
        }
    }

    /// Like [`insert`](Self::insert), but gives up at the first value that has a chance left. So repeated scans of
    /// several times what fits keep the same values, instead of evicting each before it is read again.
    pub(crate) fn offer(&mut self, key: K, size: usize, make: impl FnOnce() -> V) {
        if !self.accepts(&key, size) {
            return;
        }

        while !self.has_room(size) {
            if self.take_chance() {
                return;
            }
            self.evict();
        }
        self.push(key, size, make());
    }

    /// Number of values, and the sum of their sizes.
    pub fn size(&self) -> CacheSize {
        CacheSize { entries: self.slots.len(), bytes: self.size }
    }

    /// See [`Cache::set_limit`].
    pub fn set_limit(&mut self, bytes: usize) {
        self.limit = bytes.min(self.size_max);
        self.make_room(0);
    }

    /// Removes the values for which `keep` is false.
    pub fn retain(&mut self, keep: impl Fn(&K, &V) -> bool) {
        self.retain_slots(|key, slot| keep(key, &slot.value));
    }

    /// Takes a chance from each value, and removes those that had none left. So a value that is not read is gone
    /// after five calls.
    pub(crate) fn age(&mut self) {
        self.retain_slots(|_, slot| slot.take_chance());
    }

    fn retain_slots(&mut self, mut keep: impl FnMut(&K, &mut Slot<V>) -> bool) {
        self.slots.retain(|key, slot| {
            let is_kept = keep(key, slot);
            if !is_kept {
                self.size -= slot.size;
            }
            is_kept
        });

        if self.clock.len() > self.slots.len() {
            self.clock.retain(|key| self.slots.contains_key(key));
            self.clock.shrink_to(2 * self.slots.len());
            self.slots.shrink_to(2 * self.slots.len());
        }
    }

    fn make_room(&mut self, size: usize) {
        while !self.has_room(size) {
            for _ in 0..SKIPPED_MAX {
                if !self.take_chance() {
                    break;
                }
            }
            self.evict();
        }
    }

    fn accepts(&self, key: &K, size: usize) -> bool {
        size <= self.limit && !self.slots.contains_key(key)
    }

    fn has_room(&self, size: usize) -> bool {
        self.size + size <= self.limit
    }

    /// Takes a chance from the value at the hand, and moves the hand on. Returns false if the value has none.
    fn take_chance(&mut self) -> bool {
        let Some(slot) = self.clock.front().and_then(|key| self.slots.get_mut(key)) else { return false };
        if !slot.take_chance() {
            return false;
        }

        self.clock.rotate_left(1);
        true
    }

    /// Removes the value at the hand.
    fn evict(&mut self) {
        let key = self.clock.pop_front().expect("a map without room is not empty");
        let slot = self.slots.remove(&key).expect("each key of the clock has a value");
        self.size -= slot.size;
    }

    fn push(&mut self, key: K, size: usize, value: V) {
        self.clock.push_back(key.clone());
        self.slots.insert(key, Slot { value, size, chances: AtomicU8::new(CHANCES - 1) });
        self.size += size;
    }
}

impl<V> Slot<V> {
    /// Returns false if the value has no chance left.
    fn take_chance(&mut self) -> bool {
        let chances = self.chances.get_mut();
        if *chances == 0 {
            return false;
        }

        *chances -= 1;
        true
    }
}

impl<K: Clone + Eq + Hash + Send + Sync, V: Send + Sync> Cache for RwLock<ClockMap<K, V>> {
    fn size(&self) -> CacheSize {
        self.read().size()
    }

    fn set_limit(&self, bytes: usize) {
        self.write().set_limit(bytes);
    }

    fn drop_unused(&self) {
        self.write().age();
    }
}

#[cfg(test)]
mod tests {
    use std::ops::Range;
    use std::sync::Arc;

    use super::*;
    use crate::caches::Caches;

    /// Reads the keys, and offers the missing ones. Returns how many were found.
    fn scan(map: &mut ClockMap<u32, ()>, keys: Range<u32>) -> usize {
        let mut found = 0;
        for key in keys {
            match map.get(&key) {
                Some(()) => found += 1,
                None => map.offer(key, 1, || ()),
            }
            assert!(map.size <= map.size_max);
        }
        found
    }

    #[test]
    fn recently_used_values_are_kept() {
        let mut map = ClockMap::new(1000);
        map.insert(0, 100, ());
        for key in 1..1000 {
            assert!(map.get(&0).is_some(), "asked for before key {key}");
            map.insert(key, 100, ());
            assert!(map.size <= map.size_max);
        }
        assert!(map.get(&1).is_none());
    }

    #[test]
    fn too_large_value_is_not_kept_and_evicts_nothing() {
        let mut map = ClockMap::new(1000);
        map.insert(1, 100, ());
        map.insert(2, 5000, ());
        map.offer(3, 5000, || ());

        assert_eq!((map.slots.len(), map.get(&1)), (1, Some(&())));
    }

    #[test]
    fn value_of_a_key_is_counted_once() {
        let mut map = ClockMap::new(1000);
        map.insert(1, 100, "first");
        map.insert(1, 100, "second");
        map.offer(1, 100, || "third");

        assert_eq!((map.size, map.get(&1)), (100, Some(&"first")));
    }

    #[test]
    fn insertion_into_a_full_map_evicts_only_what_it_needs() {
        let mut map = ClockMap::new(1000);
        scan(&mut map, 0..1000);

        map.insert(1000, 3, ());
        assert_eq!((map.slots.len(), map.get(&1000)), (998, Some(&())));
    }

    #[test]
    fn scans_of_more_than_fits_keep_the_same_values() {
        let mut map = ClockMap::new(100);
        scan(&mut map, 0..400);
        for _ in 0..10 {
            assert_eq!(scan(&mut map, 0..400), 100);
        }
    }

    #[test]
    fn offered_values_replace_those_that_are_no_longer_read() {
        let mut map = ClockMap::new(100);
        scan(&mut map, 0..100);
        for _ in 0..CHANCES {
            scan(&mut map, 100..200);
        }
        assert_eq!(scan(&mut map, 100..200), 100);
    }

    #[test]
    fn values_that_are_not_read_leave_with_time() {
        let mut map = ClockMap::new(1000);
        scan(&mut map, 0..1000);
        assert_eq!(scan(&mut map, 0..1000), 1000);

        for _ in 0..CHANCES {
            map.age();
            assert_eq!(scan(&mut map, 0..10), 10);
        }
        assert_eq!(map.size, 1000);

        map.age();
        assert_eq!(map.size(), CacheSize { entries: 10, bytes: 10 });
        assert!(map.slots.capacity() < 100 && map.clock.capacity() < 100);

        scan(&mut map, 0..2000);
        assert_eq!(map.size, 1000);
    }

    #[test]
    fn maps_share_a_budget_and_grow_again_up_to_their_maximum() {
        let caches = Caches::default();
        let maps = [10, 1000, 1000].map(|size_max| Arc::new(RwLock::new(ClockMap::new(size_max))));
        for map in &maps {
            caches.add("numbers", map);
        }
        let fill = || {
            for map in &maps {
                scan(&mut map.write(), 0..2000);
            }
            maps.each_ref().map(|map| map.size().bytes)
        };
        assert_eq!(fill(), [10, 1000, 1000]);

        caches.set_total_limit(410);
        assert_eq!(caches.sizes(), [("numbers", CacheSize { entries: 410, bytes: 410 })]);
        assert_eq!(fill(), [10, 200, 200]);

        caches.set_total_limit(100_000);
        assert_eq!(fill(), [10, 1000, 1000]);

        drop(maps);
        assert_eq!(caches.sizes(), [("numbers", CacheSize::default())]);
    }
}
