//! Cache of valid tokens, and lookups that concurrent requests with the same token share.
//!
//! Upstream: cache.cachedTokenAuthenticator

use super::{TokenError, TokenUser};
use aws_lc_rs::hmac;
use aws_lc_rs::rand::SystemRandom;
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
    users: TtlCache<CacheKey, Arc<TokenUser>>,
    /// Weak, so that a lookup ends when all requests that wait for it have ended.
    lookups: Mutex<HashMap<CacheKey, WeakShared<Lookup>>>,
}

impl TokenCache {
    pub(super) fn new(caches: &Caches) -> TokenCache {
        TokenCache {
            secret: CacheSecret::default(),
            users: TtlCache::new(caches, "tokens", TOKENS_MAX),
            lookups: Mutex::default(),
        }
    }

    pub(super) fn key(&self, token: &str, audiences: &[String]) -> CacheKey {
        self.secret.key(token, audiences)
    }

    /// User of the token with this key: a cached one, or the outcome of `lookup`. If another request already
    /// waits for the same lookup, its outcome is used, even if that request ends earlier.
    pub(super) async fn get_or(&self, key: CacheKey, lookup: impl FnOnce() -> Lookup) -> Outcome {
        // Unlike in kube-apiserver, a token does not outlive its service account or pod.
        if let Some(user) = self.users.get(&key)
            && user.objects.iter().all(ObjectInUse::exists)
        {
            return Ok(user);
        }

        let outcome = self.share(key, lookup).await;
        // Requests that shared the lookup do not extend the time.
        if let Ok(user) = &outcome
            && self.users.get(&key).is_none_or(|cached| cached.objects != user.objects)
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
        Err(_) => Err(TokenError::failed("context deadline exceeded")),
    }
}

/// Key of a token for certain audiences: a message authentication code with a random secret, so that tokens are not
/// kept in memory, and a client can't choose tokens whose keys collide.
///
/// It must be a hash such as HMAC-SHA256. With the faster tag of a cipher, an attacker who reads the secret from memory could
/// forge a token with the key of another user's.
///
/// Upstream: cache.keyFunc
pub(in crate::authentication) type CacheKey = pintle_identity::TokenHash;

/// Secret of one cache. `Debug` prints only its algorithm.
#[derive(Debug)]
pub(in crate::authentication) struct CacheSecret(hmac::Key);

impl Default for CacheSecret {
    fn default() -> CacheSecret {
        let secret = hmac::Key::generate(hmac::HMAC_SHA256, &SystemRandom::new());
        CacheSecret(secret.expect("the system has random numbers"))
    }
}

impl CacheSecret {
    /// Key of a token. Lengths separate the texts, so that different ones never give the same input.
    pub(in crate::authentication) fn key(&self, token: &str, audiences: &[String]) -> CacheKey {
        let mut context = hmac::Context::with_key(&self.0);
        for text in std::iter::once(token).chain(audiences.iter().map(String::as_str)) {
            context.update(&text.len().to_be_bytes());
            context.update(text.as_bytes());
        }

        context.sign().as_ref().try_into().expect("HMAC-SHA256 has 32 bytes")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;
    use std::sync::atomic::{AtomicUsize, Ordering};
    use tokio::sync::Notify;

    #[tokio::test(start_paused = true)]
    async fn only_valid_tokens_are_cached_for_ten_seconds() {
        let cache = TokenCache::new(&Caches::default());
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
        let cache = TokenCache::new(&Caches::default());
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
        let cache = TokenCache::new(&Caches::default());
        let outcome = cache.get_or(cache.key("a", &[]), || std::future::pending().boxed()).await;
        assert_eq!(outcome, Err(TokenError::failed("context deadline exceeded")));
    }

    #[tokio::test(start_paused = true)]
    async fn cache_is_bounded() {
        let cache = TokenCache::new(&Caches::default());
        for number in 0..=TOKENS_MAX {
            let lookup = || std::future::ready(Ok(Arc::default())).boxed();
            assert!(cache.get_or(cache.key(&number.to_string(), &[]), lookup).await.is_ok());
        }

        assert_eq!(format!("{:?}", cache.users), format!("TtlCache({TOKENS_MAX} entries)"));
    }

    #[test]
    fn key_depends_on_token_and_audiences() {
        let secret = CacheSecret::default();
        let key = |token: &str, audiences: &[&str]| {
            secret.key(token, &audiences.iter().map(ToString::to_string).collect::<Vec<_>>())
        };
        let inputs: [(&str, &[&str]); 6] = [
            ("ab", &[]),
            ("a", &["b"]),
            ("a", &["b", "c"]),
            ("a", &["bc"]),
            ("a", &["c", "b"]),
            ("", &["ab"]),
        ];

        let keys: BTreeSet<CacheKey> =
            inputs.iter().map(|(token, audiences)| key(token, audiences)).collect();
        assert_eq!(keys.len(), inputs.len());
        assert_ne!(key("a", &[]), CacheSecret::default().key("a", &[]));
    }

    #[test]
    fn key_depends_on_each_byte_and_on_the_length_of_a_token() {
        let secret = CacheSecret::default();
        let token = "a".repeat(300);

        let mut tokens = vec![token.clone(), format!("{token}\0")];
        for at in 0..token.len() {
            tokens.push(format!("{}b{}", &token[..at], &token[at + 1..]));
            tokens.push(token[..at].to_owned());
        }

        let keys: BTreeSet<CacheKey> = tokens.iter().map(|token| secret.key(token, &[])).collect();
        assert_eq!(keys.len(), tokens.len());
        assert_eq!(secret.key(&token, &[]), secret.key(&token, &[]));
    }
}
