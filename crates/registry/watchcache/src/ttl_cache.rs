//! Cache whose values expire, for tokens and the responses of webhooks.

use pintle_cache::{Cache, CacheKey, CacheValue, Caches};
use std::fmt;
use std::time::Duration;
use tokio::time::Instant;

/// Estimated memory of an entry, such as the user of a token.
const ENTRY_BYTES: usize = 1024;

/// Values with their expiry times. When it is full, one that has not been read lately is removed.
///
/// Upstream: cache.LRUExpireCache
pub struct TtlCache<K, V>(Cache<K, Expiring<V>>);

#[derive(Clone)]
struct Expiring<V> {
    value: V,
    expires: Instant,
}

impl<V: Clone + Send + Sync + 'static> CacheValue for Expiring<V> {
    const EXPIRES_UNREAD: bool = false;

    /// Such values are too small to matter.
    fn is_held(&self) -> bool {
        false
    }

    fn is_obsolete(&self) -> bool {
        Instant::now() >= self.expires
    }
}

impl<K: CacheKey, V: Clone + Send + Sync + 'static> TtlCache<K, V> {
    /// Cache of at most `capacity` values, which becomes one of `caches`. It takes memory only as it fills.
    pub fn new(caches: &Caches, name: &'static str, capacity: usize) -> TtlCache<K, V> {
        TtlCache(Cache::new(caches, name, capacity * ENTRY_BYTES))
    }

    /// Value that has not expired.
    pub fn get(&self, key: &K) -> Option<V> {
        self.0.get(key).map(|found| found.value)
    }

    /// Keeps a value for `ttl`; not at all if that is zero, or longer than the clock can tell.
    pub fn insert(&self, key: K, value: V, ttl: Duration) {
        if ttl.is_zero() {
            return;
        }

        let Some(expires) = Instant::now().checked_add(ttl) else { return };
        self.0.insert(key, ENTRY_BYTES, Expiring { value, expires });
    }
}

/// Prints the number of entries, which may hold secrets.
impl<K, V> fmt::Debug for TtlCache<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Ttl{:?}", self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TTL: Duration = Duration::from_secs(120);

    #[tokio::test(start_paused = true)]
    async fn values_expire() {
        let cache = TtlCache::new(&Caches::default(), "tokens", 3);
        cache.insert("valid", Some(1), TTL);
        cache.insert("rejected", None, TTL);
        tokio::time::advance(TTL - Duration::from_secs(1)).await;
        assert_eq!(cache.get(&"valid"), Some(Some(1)));
        assert_eq!(cache.get(&"rejected"), Some(None));

        tokio::time::advance(Duration::from_secs(1)).await;
        assert_eq!(cache.get(&"valid"), None);
        assert_eq!(cache.get(&"rejected"), None);
    }

    #[tokio::test(start_paused = true)]
    async fn cache_can_be_disabled_and_is_bounded() {
        let cache = TtlCache::new(&Caches::default(), "tokens", 2);
        cache.insert("used", 1, TTL);
        cache.insert("unused", 2, TTL);
        cache.insert("disabled", 3, Duration::ZERO);
        assert_eq!(cache.get(&"disabled"), None);
        assert_eq!(cache.get(&"used"), Some(1));

        cache.insert("new", 4, TTL);
        assert_eq!(["used", "unused", "new"].map(|key| cache.get(&key)), [Some(1), None, Some(4)]);
    }

    #[tokio::test(start_paused = true)]
    async fn expired_values_leave_without_an_insertion() {
        let caches = Caches::default();
        let cache = TtlCache::new(&caches, "tokens", 3);
        cache.insert("long", 1, 2 * TTL);
        cache.insert("short", 2, TTL);

        tokio::time::advance(TTL).await;
        caches.drop_unused();
        assert_eq!(format!("{cache:?}"), "TtlCache(1 entries)");
        assert_eq!(cache.get(&"long"), Some(1));
    }
}
