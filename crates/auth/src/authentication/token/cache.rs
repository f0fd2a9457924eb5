//! Cache of valid tokens, and lookups that concurrent requests with the same token share.
//!
//! Upstream: cache.cachedTokenAuthenticator

use super::cache_key::{CacheKey, CacheSecret};
use super::{TokenError, TokenUser};
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, Shared, WeakShared};
use parking_lot::Mutex;
use pintle_resources::ObjectInUse;
use pintle_watchcache::{Caches, TtlCache};
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

/// How long a valid token is cached. A token that is revoked may stay valid for this time.
const TTL: Duration = Duration::from_secs(10);
/// Maximum number of cached tokens: twice that of a cluster with 5000 nodes and 10,000 namespaces.
const TOKENS_MAX: usize = 32 * 1024;
/// Maximum duration of a shared lookup.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(30);
/// Number of lookups from which abandoned ones are removed.
const LOOKUPS_BEFORE_CLEANUP: usize = 1024;

pub(super) type Outcome = Result<Arc<TokenUser>, TokenError>;
type Lookup = BoxFuture<'static, Outcome>;

/// Users of valid tokens, by token and audiences. Each hit checks that the objects of a bound token exist. Only [`TTL`]
/// covers the other inputs: the time, signing keys, the configuration, and what webhooks respond.
#[derive(Debug)]
pub(super) struct TokenCache {
    secret: CacheSecret,
    users: Arc<TtlCache<CacheKey, Arc<TokenUser>>>,
    /// Weak, so that a lookup ends when all requests that wait for it have ended.
    lookups: Mutex<HashMap<CacheKey, WeakShared<Lookup>>>,
}

impl Default for TokenCache {
    fn default() -> TokenCache {
        TokenCache {
            secret: CacheSecret::default(),
            users: Arc::new(TtlCache::new(TOKENS_MAX)),
            lookups: Mutex::default(),
        }
    }
}

impl TokenCache {
    pub(super) fn new(caches: &Caches) -> TokenCache {
        let cache = TokenCache::default();
        caches.add("tokens", &cache.users);
        cache
    }

    pub(super) fn key(&self, token: &str, audiences: &[String]) -> CacheKey {
        self.secret.key(token, audiences)
    }

    /// User of the token with this key: a cached one, or the outcome of `lookup`. If another request already
    /// waits for the same lookup, its outcome is used, even if that request ends earlier.
    pub(super) async fn get_or(&self, key: CacheKey, lookup: impl FnOnce() -> Lookup) -> Outcome {
        // Unlike in kube-apiserver, a token does not outlive its service account or pod.
        if let Some(user) = self.users.peek(&key)
            && user.objects.iter().all(ObjectInUse::exists)
        {
            return Ok(user);
        }

        let outcome = self.share(key, lookup).await;
        // Requests that shared the lookup do not extend the time.
        if let Ok(user) = &outcome
            && self.users.peek(&key).is_none_or(|cached| cached.objects != user.objects)
        {
            self.users.insert(key, Arc::clone(user), TTL);
        }

        self.lookups.lock().remove(&key);
        outcome
    }

    fn share(&self, key: CacheKey, lookup: impl FnOnce() -> Lookup) -> Shared<Lookup> {
        let mut lookups = self.lookups.lock();
        if let Some(running) = lookups.get(&key).and_then(WeakShared::upgrade) {
            return running;
        }

        if lookups.len() >= LOOKUPS_BEFORE_CLEANUP {
            lookups.retain(|_, lookup| lookup.upgrade().is_some());
        }

        let shared = with_timeout(lookup()).boxed().shared();
        if let Some(weak) = shared.downgrade() {
            lookups.insert(key, weak);
        }
        shared
    }
}

async fn with_timeout(lookup: Lookup) -> Outcome {
    match tokio::time::timeout(LOOKUP_TIMEOUT, lookup).await {
        Ok(outcome) => outcome,
        Err(_) => Err(TokenError("context deadline exceeded".to_owned())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::atomic::{AtomicUsize, Ordering};
    use tokio::sync::Notify;

    #[tokio::test(start_paused = true)]
    async fn only_valid_tokens_are_cached_for_ten_seconds() {
        let cache = TokenCache::default();
        let lookups = Arc::new(AtomicUsize::new(0));
        let find = async |is_valid: bool| {
            let lookups = Arc::clone(&lookups);
            let lookup = move || {
                lookups.fetch_add(1, Ordering::SeqCst);
                let outcome = if is_valid { Ok(Arc::default()) } else { Err(TokenError::unknown()) };
                std::future::ready(outcome).boxed()
            };
            cache.get_or(cache.key(if is_valid { "valid" } else { "invalid" }, &[]), lookup).await.is_ok()
        };

        assert!(find(true).await);
        assert!(find(true).await);
        assert_eq!(lookups.load(Ordering::SeqCst), 1);

        assert!(!find(false).await);
        assert!(!find(false).await);
        assert_eq!(lookups.load(Ordering::SeqCst), 3);

        tokio::time::advance(TTL).await;
        assert!(find(true).await);
        assert!(find(true).await);
        assert_eq!(lookups.load(Ordering::SeqCst), 4);
        assert!(cache.lookups.lock().is_empty());
    }

    #[tokio::test]
    async fn shared_lookup_goes_on_when_its_first_caller_leaves() {
        let cache = TokenCache::default();
        let release = Arc::new(Notify::new());
        let lookups = AtomicUsize::new(0);
        let find = || {
            cache.get_or(cache.key("a", &[]), || {
                lookups.fetch_add(1, Ordering::SeqCst);
                let release = Arc::clone(&release);
                async move {
                    release.notified().await;
                    Ok(Arc::default())
                }
                .boxed()
            })
        };

        let mut first = Box::pin(find());
        let mut second = Box::pin(find());
        assert!(futures_util::poll!(&mut first).is_pending());
        assert!(futures_util::poll!(&mut second).is_pending());

        drop(first);
        release.notify_one();
        assert!(second.await.is_ok());
        assert_eq!(lookups.load(Ordering::SeqCst), 1);

        // Without any caller it ends, and the next caller starts a new one.
        tokio::time::pause();
        tokio::time::advance(TTL).await;
        let mut third = Box::pin(find());
        assert!(futures_util::poll!(&mut third).is_pending());
        drop(third);

        release.notify_one();
        assert!(find().await.is_ok());
        assert_eq!(lookups.load(Ordering::SeqCst), 3);
    }

    #[tokio::test(start_paused = true)]
    async fn lookup_has_a_time_limit() {
        let cache = TokenCache::default();
        let outcome = cache.get_or(cache.key("a", &[]), || std::future::pending().boxed()).await;
        assert_eq!(outcome, Err(TokenError("context deadline exceeded".to_owned())));
    }

    #[tokio::test(start_paused = true)]
    async fn cache_is_bounded() {
        let cache = TokenCache::default();
        for number in 0..=TOKENS_MAX {
            let lookup = || std::future::ready(Ok(Arc::default())).boxed();
            assert!(cache.get_or(cache.key(&number.to_string(), &[]), lookup).await.is_ok());
        }

        assert_eq!(format!("{:?}", cache.users), format!("TtlCache({TOKENS_MAX} entries)"));
    }
}
