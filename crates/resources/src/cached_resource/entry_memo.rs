//! Cache of what was computed from the entries of the watch cache.

use parking_lot::RwLock;
use pintle_watchcache::{Caches, ClockMap};
use std::hash::Hash;
use std::sync::Arc;

/// Values by the ID of their watch cache entry, which stands for one object at one resource version. When
/// their total size reaches the maximum, those that are not read make room. They also leave after some
/// minutes. If values depend on more than the entry, the key `K` has that, too.
#[derive(Debug)]
pub struct EntryMemo<T, K = u64>(Arc<RwLock<ClockMap<K, Arc<T>>>>);

impl<T: Send + Sync + 'static, K: Clone + Eq + Hash + Send + Sync + 'static> EntryMemo<T, K> {
    /// Empty cache with this maximum size, in bytes. It becomes one of `caches`.
    pub fn new(caches: &Caches, name: &'static str, size_max: usize) -> EntryMemo<T, K> {
        let values = Arc::new(RwLock::new(ClockMap::new(size_max)));
        caches.add(name, &values);
        EntryMemo(values)
    }

    /// The value that was kept for an entry, unless it has been evicted since.
    pub fn get(&self, entry: K) -> Option<Arc<T>> {
        self.0.read().get(&entry).cloned()
    }

    /// Keeps the value of an entry. `size` is its memory, in bytes.
    pub fn keep(&self, entry: K, size: usize, value: Arc<T>) {
        self.0.write().insert(entry, size, value);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn full_cache_evicts_one_value_that_is_not_read() {
        let memo: EntryMemo<u64> = EntryMemo::new(&Caches::default(), "numbers", 10);
        for entry in 0..5 {
            memo.keep(entry, 2, Arc::new(entry));
            memo.keep(entry, 2, Arc::new(entry));
        }
        assert_eq!(memo.get(0).as_deref(), Some(&0));

        memo.keep(5, 2, Arc::new(5));
        let kept: Vec<u64> = (0..=5).filter_map(|entry| memo.get(entry)).map(|value| *value).collect();
        assert_eq!(kept, [0, 2, 3, 4, 5]);
    }
}
