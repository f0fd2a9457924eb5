//! A map that knows which of its values have not been read lately.
//!
//! It is a CLOCK with several chances: the hand takes one from each value that it passes, and evicts a value that has
//! none left. A read restores them. Time takes chances too, so that a map does not fill up with values that nobody
//! asks for any more.

use crate::value::{CacheKey, CacheValue};
use foldhash::fast::RandomState;
use std::collections::{HashMap, VecDeque};
use std::sync::atomic::{AtomicU8, Ordering};

/// Chances of a value that has been read. A new one has one less.
pub(crate) const CHANCES: u8 = 4;

pub(crate) struct Clock<K, V> {
    slots: HashMap<K, Slot<V>, RandomState>,
    /// All keys. The hand is at the front.
    keys: VecDeque<K>,
}

pub(crate) struct Slot<V> {
    value: V,
    pub(crate) bytes: usize,
    /// Atomic, so that readers can share a lock.
    chances: AtomicU8,
}

/// What the hand has done with one value.
pub(crate) enum Step<V> {
    /// The map has no value.
    Empty,
    /// It has passed a value that a request holds.
    Held,
    /// It has taken a chance from a value.
    Spared,
    Evicted(Slot<V>),
}

/// Whether the hand spares a value that has a chance left.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Chances {
    Respected,
    Ignored,
}

impl<K: CacheKey, V: CacheValue> Clock<K, V> {
    pub(crate) fn new() -> Clock<K, V> {
        Clock { slots: HashMap::default(), keys: VecDeque::new() }
    }

    pub(crate) fn get(&self, key: &K) -> Option<V> {
        let slot = self.slots.get(key).filter(|slot| !slot.value.is_obsolete())?;
        // Readers of a popular value only load its cache line, and do not contend for it.
        if slot.chances.load(Ordering::Relaxed) != CHANCES {
            slot.chances.store(CHANCES, Ordering::Relaxed);
        }
        Some(slot.value.clone())
    }

    /// Returns what the key had before.
    pub(crate) fn insert(&mut self, key: K, bytes: usize, value: V) -> Option<Slot<V>> {
        let slot = Slot { value, bytes, chances: AtomicU8::new(CHANCES - 1) };
        let replaced = self.slots.insert(key.clone(), slot);
        if replaced.is_none() {
            self.keys.push_back(key);
        }
        replaced
    }

    /// Moves the hand past one value, or evicts it.
    pub(crate) fn step(&mut self, chances: Chances) -> Step<V> {
        let Some(key) = self.keys.pop_front() else { return Step::Empty };
        let slot = self.slots.get_mut(&key).expect("each key of the clock has a value");

        let step = if slot.value.is_held() {
            Step::Held
        } else if chances == Chances::Respected && slot.take_chance() {
            Step::Spared
        } else {
            return Step::Evicted(self.slots.remove(&key).expect("the key was just found"));
        };
        self.keys.push_back(key);
        step
    }

    /// Takes a chance from each value that expires. Returns those that had none left, and the obsolete ones.
    pub(crate) fn remove_unused(&mut self) -> Vec<Slot<V>> {
        self.remove_where(|_, slot| {
            if slot.value.is_held() {
                return false;
            }
            slot.value.is_obsolete() || (V::EXPIRES_UNREAD && !slot.take_chance())
        })
    }

    pub(crate) fn remove_where(&mut self, is_removed: impl FnMut(&K, &mut Slot<V>) -> bool) -> Vec<Slot<V>> {
        let removed: Vec<Slot<V>> = self.slots.extract_if(is_removed).map(|(_, slot)| slot).collect();
        if !removed.is_empty() {
            self.keys.retain(|key| self.slots.contains_key(key));
            self.keys.shrink_to(2 * self.slots.len());
            self.slots.shrink_to(2 * self.slots.len());
        }
        assert_eq!(self.keys.len(), self.slots.len(), "the clock has each key once");
        removed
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
