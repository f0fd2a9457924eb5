//! Cache of a webhook's responses: users and rejections, but no errors.

use crate::authentication::TokenUser;
use crate::authentication::token::{CacheKey, CacheSecret};
use parking_lot::Mutex;
use std::collections::HashMap;
use std::fmt;
use std::time::Duration;
use tokio::time::Instant;

/// Maximum number of cached responses.
const RESPONSES_MAX: usize = 32 * 1024;

/// Responses by token and audiences.
pub(super) struct ResponseCache {
    secret: CacheSecret,
    /// How long responses are valid; zero disables the cache.
    ttl: Duration,
    responses: Mutex<HashMap<CacheKey, (Option<TokenUser>, Instant)>>,
}

impl ResponseCache {
    pub(super) fn new(ttl: Duration) -> ResponseCache {
        ResponseCache { secret: CacheSecret::default(), ttl, responses: Mutex::default() }
    }

    pub(super) fn key(&self, token: &str, audiences: &[String]) -> CacheKey {
        self.secret.key(token, audiences)
    }

    pub(super) fn get(&self, key: &CacheKey) -> Option<Option<TokenUser>> {
        let responses = self.responses.lock();
        responses.get(key).filter(|(_, end)| Instant::now() < *end).map(|(user, _)| user.clone())
    }

    pub(super) fn add(&self, key: CacheKey, user: &Option<TokenUser>) {
        let now = Instant::now();
        // No time at all, or longer than the clock can tell.
        let Some(end) = now.checked_add(self.ttl).filter(|_| !self.ttl.is_zero()) else { return };
        let mut responses = self.responses.lock();
        if responses.len() >= RESPONSES_MAX {
            responses.retain(|_, (_, end)| now < *end);
        }
        if responses.len() >= RESPONSES_MAX {
            responses.clear();
        }
        responses.insert(key, (user.clone(), end));
    }
}

/// Prints the number of responses.
impl fmt::Debug for ResponseCache {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ResponseCache({} responses)", self.responses.lock().len())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn users_and_rejections_expire() {
        let cache = ResponseCache::new(Duration::from_secs(120));
        let (user, audiences) = (Some(TokenUser::default()), ["x".to_owned()]);
        let [valid, rejected] = ["a", "b"].map(|token| cache.key(token, &audiences));
        cache.add(valid, &user);
        cache.add(rejected, &None);
        tokio::time::advance(Duration::from_secs(119)).await;
        assert_eq!((cache.get(&valid), cache.get(&rejected)), (Some(user), Some(None)));
        assert_eq!(cache.get(&cache.key("a", &[])), None);
        tokio::time::advance(Duration::from_secs(1)).await;
        assert_eq!((cache.get(&valid), cache.get(&rejected)), (None, None));
    }

    #[tokio::test(start_paused = true)]
    async fn cache_can_be_disabled_and_is_bounded() {
        let disabled = ResponseCache::new(Duration::ZERO);
        disabled.add(disabled.key("a", &[]), &None);
        assert_eq!(disabled.get(&disabled.key("a", &[])), None);
        let cache = ResponseCache::new(Duration::from_secs(120));
        (0..=RESPONSES_MAX).for_each(|number| cache.add(cache.key(&number.to_string(), &[]), &None));
        assert!(cache.responses.lock().len() <= RESPONSES_MAX);
    }
}
