//! Bounded cache whose entries expire, for tokens and the responses of webhooks.

use lru::LruCache;
use parking_lot::RwLock;
use std::fmt;
use std::hash::Hash;
use std::num::NonZeroUsize;
use std::time::Duration;
use tokio::time::Instant;

/// Values with their expiry times. When it is full, the least recently used one is removed.
///
/// Upstream: cache.LRUExpireCache
pub struct TtlCache<K, V>(RwLock<LruCache<K, Entry<V>>>);

struct Entry<V> {
    value: V,
    expires: Instant,
}

impl<K: Hash + Eq, V: Clone> TtlCache<K, V> {
    /// Cache of at most `capacity` values, and at least one. It takes memory only as it fills.
    pub fn new(capacity: usize) -> TtlCache<K, V> {
        let mut entries = LruCache::unbounded();
        entries.resize(NonZeroUsize::new(capacity).unwrap_or(NonZeroUsize::MIN));
        TtlCache(RwLock::new(entries))
    }

    /// Value that has not expired. It becomes the most recently used one.
    pub fn get(&self, key: &K) -> Option<V> {
        self.0.write().get(key)?.unexpired()
    }

    /// Like [`get`](Self::get), but does not count as a use, so that readers don't wait for each other.
    pub fn peek(&self, key: &K) -> Option<V> {
        self.0.read().peek(key)?.unexpired()
    }

    /// Keeps a value for `ttl`; not at all if that is zero, or longer than the clock can tell.
    pub fn insert(&self, key: K, value: V, ttl: Duration) {
        if ttl.is_zero() {
            return;
        }

        let now = Instant::now();
        let Some(expires) = now.checked_add(ttl) else { return };

        let mut entries = self.0.write();
        while entries.peek_lru().is_some_and(|(_, entry)| entry.expires <= now) {
            entries.pop_lru();
        }
        entries.put(key, Entry { value, expires });
    }
}

impl<V: Clone> Entry<V> {
    fn unexpired(&self) -> Option<V> {
        if Instant::now() < self.expires { Some(self.value.clone()) } else { None }
    }
}

/// Prints the number of entries, which may hold secrets.
impl<K: Hash + Eq, V> fmt::Debug for TtlCache<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "TtlCache({} entries)", self.0.read().len())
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
}
