//! Cache of a webhook's responses.

use super::review::ReviewStatus;
use aws_lc_rs::digest::{SHA256, digest};
use pintle_meta::Value;
use pintle_meta::value::to_json;
use pintle_watchcache::{Caches, TtlCache};
use std::sync::Arc;
use std::time::Duration;

/// Maximum number of cached responses. The least recently used one is removed first.
const RESPONSES_MAX: usize = 8192;

/// SHA-256 of the `spec` of a review. It has all that the webhook knows of the request, and can be long.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Key([u8; 32]);

impl Key {
    pub(super) fn of(spec: &Value) -> Key {
        let mut key = [0; 32];
        key.copy_from_slice(digest(&SHA256, &to_json(spec)).as_ref());
        Key(key)
    }
}

/// Responses of one webhook, by request. Their expiry covers changes of its policy.
#[derive(Debug)]
pub(super) struct ResponseCache {
    responses: Arc<TtlCache<Key, ReviewStatus>>,
    authorized_ttl: Duration,
    unauthorized_ttl: Duration,
}

impl ResponseCache {
    /// Keeps responses for these times; zero for not at all.
    pub(super) fn new(
        authorized_ttl: Duration,
        unauthorized_ttl: Duration,
        caches: &Caches,
    ) -> ResponseCache {
        let responses = Arc::new(TtlCache::new(RESPONSES_MAX));
        caches.add("authorization_webhook", &responses);
        ResponseCache { responses, authorized_ttl, unauthorized_ttl }
    }

    pub(super) fn get(&self, key: &Key) -> Option<ReviewStatus> {
        self.responses.get(key)
    }

    pub(super) fn add(&self, key: Key, status: &ReviewStatus) {
        let ttl = if status.is_allowed { self.authorized_ttl } else { self.unauthorized_ttl };
        if status.is_cacheable() {
            self.responses.insert(key, status.clone(), ttl);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn responses_expire() {
        let cache = ResponseCache::new(Duration::from_secs(300), Duration::from_secs(30), &Caches::default());
        let [allowed, rejected] = ["a", "b"].map(|name| Key::of(&name.into()));
        let yes = ReviewStatus { is_allowed: true, ..ReviewStatus::default() };
        cache.add(allowed, &yes);
        cache.add(rejected, &ReviewStatus::default());

        tokio::time::advance(Duration::from_secs(29)).await;
        assert_eq!(cache.get(&allowed), Some(yes.clone()));
        assert_eq!(cache.get(&rejected), Some(ReviewStatus::default()));

        tokio::time::advance(Duration::from_secs(2)).await;
        assert_eq!(cache.get(&allowed), Some(yes));
        assert_eq!(cache.get(&rejected), None);

        tokio::time::advance(Duration::from_secs(270)).await;
        assert_eq!(cache.get(&allowed), None);
    }

    #[tokio::test(start_paused = true)]
    async fn cache_can_be_disabled_and_is_bounded() {
        let key = |number: i64| Key::of(&number.into());
        let cache = ResponseCache::new(Duration::from_secs(300), Duration::ZERO, &Caches::default());
        cache.add(key(0), &ReviewStatus::default());
        assert_eq!(cache.get(&key(0)), None);

        let yes = ReviewStatus { is_allowed: true, ..ReviewStatus::default() };
        for number in 0..=8192 {
            cache.add(key(number), &yes);
        }
        assert_eq!(cache.get(&key(0)), None);
        assert_eq!(cache.get(&key(1)), Some(yes.clone()));

        cache.add(key(0), &ReviewStatus { reason: "x".repeat(10_000), ..yes });
        assert_eq!(cache.get(&key(0)), None);
    }
}
