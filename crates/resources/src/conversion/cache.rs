//! Cache of what conversion webhooks have returned.
//!
//! A result depends on the stored object, the CRD and the version, which are in its key, and on the code of the
//! webhook. That changes without notice, so results expire, and consistent gets and writes don't use them.
//! An expired result stays as long as its object does, because lists need it while the webhook is down.

use parking_lot::Mutex;
use pintle_meta::Str;
use pintle_schema::Resource;
use pintle_schema::resource::Version;
use pintle_watchcache::{Cache, CacheSize, ClockMap, Entry};
use std::cell::Cell;
use std::collections::HashSet;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::time::Instant;

/// Age at which the next reader of a result asks the webhook again.
pub(super) const TTL: Duration = Duration::from_secs(60);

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
pub(super) struct ConversionCache<T = Entry>(Mutex<ClockMap<Key, Cached<T>>>);

#[derive(Debug)]
struct Cached<T> {
    /// What was converted. It is dropped when it leaves the history of the watch cache.
    stored: Weak<T>,
    result: Arc<T>,
    expires: Cell<Instant>,
}

impl<T> Default for ConversionCache<T> {
    fn default() -> ConversionCache<T> {
        // Only the memory budget limits it: a list that does not fit sends all of its objects to the webhook again.
        ConversionCache(Mutex::new(ClockMap::new(usize::MAX)))
    }
}

impl<T> ConversionCache<T> {
    /// The result, even if it has expired.
    pub(super) fn get(&self, key: &Key) -> Option<Arc<T>> {
        self.0.lock().get(key).map(|cached| Arc::clone(&cached.result))
    }

    pub(super) fn put(&self, key: Key, stored: &Arc<T>, size: usize, result: Arc<T>) {
        let expires = Cell::new(Instant::now() + TTL);
        self.0.lock().replace(key, size, Cached { stored: Arc::downgrade(stored), result, expires });
    }

    /// Drops the results for all other generations of CRDs.
    pub(super) fn keep_generations(&self, generations: &HashSet<u64>) {
        self.0.lock().retain(|key, _| generations.contains(&key.generation));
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

impl<T: Send + Sync> Cache for ConversionCache<T> {
    fn size(&self) -> CacheSize {
        self.0.lock().size()
    }

    fn set_limit(&self, bytes: usize) {
        self.0.lock().set_limit(bytes);
    }

    fn drop_unused(&self) {
        self.0.lock().retain(|_, cached| cached.stored.strong_count() > 0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn one_caller_refreshes_an_expired_result_while_others_use_it() {
        let cache = ConversionCache::default();
        let key = Key { entry: 1, generation: 1, version: "v2".into() };
        let stored = Arc::new("stored");
        cache.put(key.clone(), &stored, 1, Arc::new("old"));
        assert!(!cache.claim_refresh(&key));

        tokio::time::advance(TTL).await;
        assert!(cache.claim_refresh(&key));
        assert!(!cache.claim_refresh(&key));
        assert_eq!(cache.get(&key), Some(Arc::new("old")));

        let limit = 1 << 30;
        cache.set_limit(limit);
        cache.put(key.clone(), &stored, limit, Arc::new("new"));
        assert_eq!(cache.get(&key), Some(Arc::new("new")));
        cache.put(key.clone(), &stored, limit + 1, Arc::new("too large"));
        assert_eq!(cache.get(&key), None);
    }

    #[tokio::test(start_paused = true)]
    async fn result_stays_as_long_as_its_object() {
        let cache = ConversionCache::default();
        let stored = Arc::new("stored");
        cache.put(Key { entry: 1, generation: 1, version: "v2".into() }, &stored, 1, Arc::new("result"));

        for _ in 0..10 {
            tokio::time::advance(TTL).await;
            cache.drop_unused();
        }
        assert_eq!(cache.size().entries, 1);

        drop(stored);
        cache.drop_unused();
        assert_eq!(cache.size(), CacheSize::default());
    }

    #[tokio::test]
    async fn results_leave_with_the_generation_of_their_crd() {
        let cache = ConversionCache::default();
        let stored = Arc::new("stored");
        let keys = [1, 2].map(|generation| Key { entry: 1, generation, version: "v2".into() });
        for key in &keys {
            cache.put(key.clone(), &stored, 1, Arc::new("result"));
        }

        cache.keep_generations(&HashSet::from([2]));
        assert_eq!(keys.map(|key| cache.get(&key).is_some()), [false, true]);
    }
}
