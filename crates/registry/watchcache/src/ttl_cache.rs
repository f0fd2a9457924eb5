//! Bounded cache whose entries expire, for tokens and the responses of webhooks.

use crate::caches::{Cache, CacheSize};
use lru::LruCache;
use parking_lot::RwLock;
use std::fmt;
use std::hash::Hash;
use std::num::NonZeroUsize;
use std::time::Duration;
use tokio::time::Instant;

/// Estimated memory of an entry, such as the user of a token.
const ENTRY_BYTES: usize = 1024;

/// Values with their expiry times. When it is full, the least recently used one is removed.
///
/// Upstream: cache.LRUExpireCache
pub struct TtlCache<K, V> {
    entries: RwLock<LruCache<K, Entry<V>>>,
    capacity: usize,
}

struct Entry<V> {
    value: V,
    expires: Instant,
}

impl<K: Hash + Eq, V: Clone> TtlCache<K, V> {
    /// Cache of at most `capacity` values, and at least one. It takes memory only as it fills.
    pub fn new(capacity: usize) -> TtlCache<K, V> {
        let mut entries = LruCache::unbounded();
        entries.resize(at_least_one(capacity));
        TtlCache { entries: RwLock::new(entries), capacity }
    }

    /// Value that has not expired. It becomes the most recently used one.
    pub fn get(&self, key: &K) -> Option<V> {
        self.entries.write().get(key)?.unexpired()
    }

    /// Like [`get`](Self::get), but does not count as a use, so that readers don't wait for each other.
    pub fn peek(&self, key: &K) -> Option<V> {
        self.entries.read().peek(key)?.unexpired()
    }

    /// Keeps a value for `ttl`; not at all if that is zero, or longer than the clock can tell.
    pub fn insert(&self, key: K, value: V, ttl: Duration) {
        if ttl.is_zero() {
            return;
        }

        let now = Instant::now();
        let Some(expires) = now.checked_add(ttl) else { return };

        let mut entries = self.entries.write();
        while entries.peek_lru().is_some_and(|(_, entry)| entry.expires <= now) {
            entries.pop_lru();
        }
        entries.put(key, Entry { value, expires });
    }
}

impl<K: Hash + Eq + Clone + Send + Sync, V: Send + Sync> Cache for TtlCache<K, V> {
    fn size(&self) -> CacheSize {
        let entries = self.entries.read().len();
        CacheSize { entries, bytes: entries * ENTRY_BYTES }
    }

    fn set_limit(&self, bytes: usize) {
        let capacity = self.capacity.min(bytes / ENTRY_BYTES);
        self.entries.write().resize(at_least_one(capacity));
    }

    /// An insertion only removes the expired values that were used least recently.
    fn drop_unused(&self) {
        let now = Instant::now();
        let mut entries = self.entries.write();

        let expired = entries.iter().filter(|(_, entry)| entry.expires <= now);
        let keys: Vec<K> = expired.map(|(key, _)| key.clone()).collect();
        for key in keys {
            entries.pop(&key);
        }
    }
}

fn at_least_one(capacity: usize) -> NonZeroUsize {
    NonZeroUsize::new(capacity).unwrap_or(NonZeroUsize::MIN)
}

impl<V: Clone> Entry<V> {
    fn unexpired(&self) -> Option<V> {
        if Instant::now() < self.expires { Some(self.value.clone()) } else { None }
    }
}

/// Prints the number of entries, which may hold secrets.
impl<K: Hash + Eq, V> fmt::Debug for TtlCache<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "TtlCache({} entries)", self.entries.read().len())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TTL: Duration = Duration::from_secs(120);

    #[tokio::test(start_paused = true)]
    async fn values_expire() {
        let cache = TtlCache::new(3);
        cache.insert("valid", Some(1), TTL);
        cache.insert("rejected", None, TTL);
        tokio::time::advance(TTL - Duration::from_secs(1)).await;
        assert_eq!(cache.get(&"valid"), Some(Some(1)));
        assert_eq!(cache.peek(&"rejected"), Some(None));

        tokio::time::advance(Duration::from_secs(1)).await;
        assert_eq!(cache.get(&"valid"), None);
        assert_eq!(cache.peek(&"rejected"), None);
        cache.insert("new", None, TTL);
        assert_eq!(format!("{cache:?}"), "TtlCache(1 entries)");
    }

    #[tokio::test(start_paused = true)]
    async fn cache_can_be_disabled_and_is_bounded() {
        let cache = TtlCache::new(2);
        cache.insert("used", 1, TTL);
        cache.insert("peeked", 2, TTL);
        cache.insert("disabled", 3, Duration::ZERO);
        assert_eq!(cache.get(&"disabled"), None);
        assert_eq!(cache.get(&"used"), Some(1));
        assert_eq!(cache.peek(&"peeked"), Some(2));

        cache.insert("new", 4, TTL);
        assert_eq!(["used", "peeked", "new"].map(|key| cache.get(&key)), [Some(1), None, Some(4)]);
    }

    #[tokio::test(start_paused = true)]
    async fn expired_values_leave_without_an_insertion() {
        let cache = TtlCache::new(3);
        cache.insert("long", 1, 2 * TTL);
        cache.insert("short", 2, TTL);

        tokio::time::advance(TTL).await;
        cache.drop_unused();
        assert_eq!(cache.size().entries, 1);
        assert_eq!(cache.get(&"long"), Some(1));
    }

    #[tokio::test(start_paused = true)]
    async fn limit_applies_below_the_capacity() {
        let cache = TtlCache::new(3);
        for (limit, wanted) in [(2, 2), (0, 1), (10, 3)] {
            cache.set_limit(limit * ENTRY_BYTES);
            for key in 0..10 {
                cache.insert(key, (), TTL);
            }
            assert_eq!(cache.size().entries, wanted, "{limit}");
        }
    }
}
