//! Cache of what was computed from the entries of the watch cache.

use parking_lot::RwLock;
use std::collections::HashMap;
use std::hash::Hash;
use std::sync::Arc;

/// Values by the ID of their watch cache entry, which stands for one object at one resource version. When
/// their total size reaches the maximum, the cache is cleared. If values depend on more than the entry, the
/// key `K` has that, too.
#[derive(Debug)]
pub struct EntryMemo<T, K = u64> {
    size_max: usize,
    kept: RwLock<MemoValues<T, K>>,
}

#[derive(Debug)]
struct MemoValues<T, K> {
    size: usize,
    values: HashMap<K, Arc<T>>,
}

impl<T, K: Eq + Hash> EntryMemo<T, K> {
    /// Empty cache with this maximum size, in the unit of [`keep`](Self::keep).
    pub fn new(size_max: usize) -> EntryMemo<T, K> {
        EntryMemo { size_max, kept: RwLock::new(MemoValues { size: 0, values: HashMap::new() }) }
    }

    /// The value that was kept for an entry, unless the cache has been cleared since.
    pub fn get(&self, entry: K) -> Option<Arc<T>> {
        self.kept.read().values.get(&entry).cloned()
    }

    /// Keeps the value of an entry. `size` counts against the maximum; any unit will do.
    pub fn keep(&self, entry: K, size: usize, value: Arc<T>) {
        let mut kept = self.kept.write();
        // Another request may have computed the same value.
        if kept.values.contains_key(&entry) {
            return;
        }

        if kept.size + size > self.size_max {
            *kept = MemoValues { size: 0, values: HashMap::new() };
        }
        kept.values.insert(entry, value);
        kept.size += size;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cache_is_cleared_when_full() {
        let memo: EntryMemo<u64> = EntryMemo::new(10);
        for entry in 0..5 {
            memo.keep(entry, 2, Arc::new(entry));
            memo.keep(entry, 2, Arc::new(entry));
        }
        assert_eq!(memo.get(0).as_deref(), Some(&0));

        memo.keep(5, 2, Arc::new(5));
        assert_eq!((memo.get(0), memo.get(5).as_deref()), (None, Some(&5)));
    }
}
