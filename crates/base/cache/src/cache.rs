//! One cache: its values, their size, and their eviction. Values are dropped outside of its locks, because freeing a
//! large one takes a millisecond.

use crate::caches::{AnyCache, CacheSize, Caches};
use crate::clock::{Chances, Clock, Slot, Step};
use crate::computation::Computations;
use crate::value::{CacheKey, CacheValue};
use foldhash::fast::RandomState;
use parking_lot::RwLock;
use std::convert::Infallible;
use std::fmt;
use std::hash::BuildHasher;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

/// Most values that an eviction spares before it takes one that has chances left.
const SPARED_MAX: usize = 64;

/// Values by their keys. Clones share them. `E` is the error of a computation.
pub struct Cache<K, V, E = Infallible> {
    values: Arc<Values<K, V>>,
    pub(crate) computations: Arc<Computations<K, V, E>>,
}

struct Values<K, V> {
    shards: Box<[RwLock<Clock<K, V>>]>,
    hasher: RandomState,
    /// Counts the steps of the hand, which takes each in the next shard.
    steps: AtomicUsize,
    entries: AtomicUsize,
    bytes: AtomicUsize,
    bytes_max: usize,
    caches: Caches,
}

impl<K: CacheKey, V: CacheValue, E> Cache<K, V, E> {
    /// An empty cache of at most `bytes_max`, within the limit of `caches`. `name` is its label in metrics.
    pub fn new(caches: &Caches, name: &'static str, bytes_max: usize) -> Cache<K, V, E> {
        Cache::with_shards(caches, name, bytes_max, 1)
    }

    /// Like [`new`](Self::new), with a lock for each shard, for a cache into which all threads insert.
    pub fn with_shards(
        caches: &Caches,
        name: &'static str,
        bytes_max: usize,
        shards: usize,
    ) -> Cache<K, V, E> {
        assert!(shards > 0, "each key needs a shard");
        let values = Arc::new(Values {
            shards: (0..shards).map(|_| RwLock::new(Clock::new())).collect(),
            hasher: RandomState::default(),
            steps: AtomicUsize::new(0),
            entries: AtomicUsize::new(0),
            bytes: AtomicUsize::new(0),
            bytes_max,
            caches: caches.clone(),
        });

        caches.register(name, Arc::<Values<K, V>>::downgrade(&values));
        Cache { values, computations: Arc::default() }
    }

    /// The value of a key, unless it is obsolete or has been evicted.
    pub fn get(&self, key: &K) -> Option<V> {
        self.values.shard(key).read().get(key)
    }

    /// Sets the value of a key, and evicts others to make room for it. `bytes` is its memory. A value above the maximum
    /// of the cache is not kept.
    pub fn insert(&self, key: K, bytes: usize, value: V) {
        let values = &self.values;
        if bytes > values.bytes_max {
            return;
        }

        while !values.has_room(bytes) && values.evict_one() {}
        values.insert(key, bytes, value);
    }

    /// Like [`insert`](Self::insert), but gives up at the first value that has been read lately. So repeated scans of
    /// several times what fits keep the same values, instead of evicting each before it is read again.
    pub fn offer(&self, key: K, bytes: usize, make: impl FnOnce() -> V) {
        let values = &self.values;
        if bytes > values.bytes_max {
            return;
        }

        while !values.has_room(bytes) {
            let Step::Evicted(_) = values.step(Chances::Respected) else { return };
        }
        values.insert(key, bytes, make());
    }

    /// Removes the values of the keys for which `keep` is false. They are no longer counted, even if they are held.
    pub fn retain(&self, keep: impl Fn(&K) -> bool) {
        for shard in &self.values.shards {
            let removed = shard.write().remove_where(|key, _| !keep(key));
            self.values.subtract(&removed);
        }
    }

    /// Number of values, and their memory.
    pub fn size(&self) -> CacheSize {
        self.values.size()
    }
}

impl<K: CacheKey, V: CacheValue> Values<K, V> {
    fn shard(&self, key: &K) -> &RwLock<Clock<K, V>> {
        match &*self.shards {
            [only] => only,
            // Upper bits, because the maps in the shards use the lower ones.
            shards => &shards[(self.hasher.hash_one(key) >> 32) as usize % shards.len()],
        }
    }

    fn has_room(&self, bytes: usize) -> bool {
        self.bytes.load(Relaxed).saturating_add(bytes) <= self.bytes_max
    }

    fn insert(&self, key: K, bytes: usize, value: V) {
        // Before the value can be evicted, so that no count falls below zero.
        self.entries.fetch_add(1, Relaxed);
        self.bytes.fetch_add(bytes, Relaxed);
        self.caches.add_bytes(bytes);

        let replaced = self.shard(&key).write().insert(key, bytes, value);
        self.subtract(replaced.as_slice());
        self.caches.make_room();
    }

    fn step(&self, chances: Chances) -> Step<V> {
        let shard = &self.shards[self.steps.fetch_add(1, Relaxed) % self.shards.len()];
        let step = shard.write().step(chances);
        if let Step::Evicted(slot) = &step {
            self.subtract(std::slice::from_ref(slot));
        }
        step
    }

    fn subtract(&self, removed: &[Slot<V>]) {
        for slot in removed {
            self.entries.fetch_sub(1, Relaxed);
            self.bytes.fetch_sub(slot.bytes, Relaxed);
            self.caches.subtract_bytes(slot.bytes);
        }
    }
}

impl<K: CacheKey, V: CacheValue> AnyCache for Values<K, V> {
    fn size(&self) -> CacheSize {
        CacheSize { entries: self.entries.load(Relaxed), bytes: self.bytes.load(Relaxed) }
    }

    fn evict_one(&self) -> bool {
        let mut spared = 0;
        // Steps since the hand last met a value that is not held. After a whole round of them, all values are held.
        let mut fruitless = 0;
        while fruitless < self.entries.load(Relaxed) + self.shards.len() {
            let chances = if spared < SPARED_MAX { Chances::Respected } else { Chances::Ignored };
            match self.step(chances) {
                Step::Evicted(_) => return true,
                Step::Empty | Step::Held => fruitless += 1,
                Step::Spared => {
                    spared += 1;
                    fruitless = 0;
                }
            }
        }
        false
    }

    fn drop_unused(&self) {
        for shard in &self.shards {
            let removed = shard.write().remove_unused();
            self.subtract(&removed);
        }
    }
}

impl<K, V> Drop for Values<K, V> {
    fn drop(&mut self) {
        self.caches.subtract_bytes(*self.bytes.get_mut());
    }
}

impl<K, V, E> Clone for Cache<K, V, E> {
    fn clone(&self) -> Cache<K, V, E> {
        Cache { values: Arc::clone(&self.values), computations: Arc::clone(&self.computations) }
    }
}

/// Prints only the number of values, which may hold secrets.
impl<K, V, E> fmt::Debug for Cache<K, V, E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Cache({} entries)", self.values.entries.load(Relaxed))
    }
}
