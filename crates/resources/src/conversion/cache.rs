//! Cache of what conversion webhooks have returned.
//!
//! A result depends on the stored object, the CRD and the version, which are in its key, and on the code of the
//! webhook. That changes without notice, so results expire, and consistent gets and writes don't use them.

use parking_lot::Mutex;
use pintle_meta::Str;
use pintle_schema::Resource;
use pintle_schema::resource::Version;
use pintle_watchcache::{ClockMap, Entry};
use std::cell::Cell;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// Age at which the next reader of a result asks the webhook again.
pub(super) const TTL: Duration = Duration::from_secs(60);
/// Maximum size of all results, in bytes.
const SIZE_MAX: usize = 64 * 1024 * 1024;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Key {
    entry: u64,
    generation: u64,
    version: Str,
}

impl Key {
    /// `None` for an entry that was read for a single response.
    pub(super) fn of(resource: &Resource, version: &Version, stored: &Entry) -> Option<Key> {
        Some(Key { entry: stored.id()?, generation: resource.generation, version: version.name.clone() })
    }
}

#[derive(Debug)]
pub(super) struct ConversionCache<T = Arc<Entry>>(Mutex<ClockMap<Key, Cached<T>>>);

#[derive(Debug)]
struct Cached<T> {
    result: T,
    expires: Cell<Instant>,
}

impl<T> Default for ConversionCache<T> {
    fn default() -> ConversionCache<T> {
        ConversionCache(Mutex::new(ClockMap::new(SIZE_MAX)))
    }
}

impl<T: Clone> ConversionCache<T> {
    /// The result, even if it has expired.
    pub(super) fn get(&self, key: &Key) -> Option<T> {
        self.0.lock().get(key).map(|cached| cached.result.clone())
    }

    pub(super) fn put(&self, key: Key, size: usize, result: T) {
        let expires = Cell::new(Instant::now() + TTL);
        self.0.lock().replace(key, size, Cached { result, expires });
    }

    /// Whether the result has expired. Only one caller learns that, and has to refresh it.
    pub(super) fn claim_refresh(&self, key: &Key) -> bool {
        let now = Instant::now();
        let results = self.0.lock();
        let Some(expired) = results.get(key).filter(|cached| cached.expires.get() <= now) else {
            return false;
        };

        expired.expires.set(now + TTL);
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn one_caller_refreshes_an_expired_result_while_others_use_it() {
        let cache = ConversionCache::default();
        let key = Key { entry: 1, generation: 1, version: "v2".into() };
        cache.put(key.clone(), 1, "old");
        assert!(!cache.claim_refresh(&key));

        tokio::time::advance(TTL).await;
        assert!(cache.claim_refresh(&key));
        assert!(!cache.claim_refresh(&key));
        assert_eq!(cache.get(&key), Some("old"));

        cache.put(key.clone(), SIZE_MAX, "new");
        assert_eq!(cache.get(&key), Some("new"));
        cache.put(key.clone(), SIZE_MAX + 1, "too large");
        assert_eq!(cache.get(&key), None);
    }
}
