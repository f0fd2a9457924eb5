//! `--authorization-mode=Webhook`: a server that decides about requests. It gets a SubjectAccessReview for
//! each request whose response is not cached.

pub(super) mod match_conditions;
mod review;

use super::{Attributes, Authorizer, Decision, Evaluation, UserRules};
use crate::validity::end_after;
use aws_lc_rs::digest::{SHA256, digest};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use pintle_config::{AuthorizationWebhookConfig, EgressSelector, FailurePolicy, Network};
use pintle_identity::User;
use pintle_meta::Value;
use pintle_meta::value::to_json;
use pintle_retry::is_line_due;
use pintle_sources::Sources;
use pintle_transport::{Kubeconfig, KubeconfigError, WebhookClient, WebhookRetry};
use pintle_watchcache::{Caches, TtlCache};
use review::{ReviewError, ReviewStatus};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::time::Instant;

/// Most calls for open watches at one time. Flow control does not limit them.
const RECHECKS_MAX: usize = 64;

/// Webhook that authorizes requests.
///
/// Upstream: webhook.WebhookAuthorizer
#[derive(Debug)]
pub(crate) struct Webhook {
    config: AuthorizationWebhookConfig,
    client: WebhookClient,
    responses: ResponseCache,
    /// A call for an open watch holds the one that its key selects. So watches with the same question share a call.
    rechecks: [Mutex<Option<EndedCall>>; RECHECKS_MAX],
    sources: Sources,
}

impl Webhook {
    /// Client of the webhook.
    ///
    /// # Errors
    /// [`KubeconfigError`] for an invalid kubeconfig file.
    pub(crate) fn new(
        config: AuthorizationWebhookConfig,
        egress: &EgressSelector,
        sources: Sources,
        caches: &Caches,
    ) -> Result<Webhook, KubeconfigError> {
        let kubeconfig = Kubeconfig::read(&config.config_file)?;
        let client = WebhookClient::new(kubeconfig.with_egress(egress.to(Network::ControlPlane)))?;
        let responses = ResponseCache::new(config.authorized_ttl, config.unauthorized_ttl, caches);
        Ok(Webhook {
            config,
            client,
            responses,
            rechecks: std::array::from_fn(|_| Mutex::new(None)),
            sources,
        })
    }

    async fn decide(&self, attributes: &Attributes<'_>) -> Evaluation {
        match match_conditions::matches(&self.config.match_conditions, attributes, &self.config.name) {
            Ok(true) => {}
            Ok(false) => return Evaluation::default(),
            Err(error) => return self.failed(error.to_string()),
        }

        let Response { status, expires } = self.response(attributes).await;
        attributes.limit_validity(|validity| validity.end_at(expires));
        match status {
            Ok(status) => status.into(),
            Err(error) => self.failed(error),
        }
    }

    /// The cached response, or a new one. Only open watches share a failure: a request always tries for itself.
    async fn response(&self, attributes: &Attributes<'_>) -> Response {
        let spec = review::spec(attributes, &self.config.version);
        let key = Key::of(&spec);
        let is_shared = |response: &Response| response.status.is_ok() || attributes.is_recheck();
        let cached = || self.responses.get(&key).filter(is_shared);
        let call = async {
            let status = self.request(spec).await.map_err(|error| error.to_string());
            let response = self.responses.expiring(status);
            if review::is_cacheable(attributes) && is_shared(&response) {
                self.responses.add(key, &response);
            }
            response
        };

        match cached() {
            Some(response) => response,
            None if attributes.is_recheck() => Box::pin(self.in_turn(key, cached, call)).await,
            None => call.await,
        }
    }

    /// Waits for earlier calls for open watches, and makes this one unless they have asked the same.
    async fn in_turn(
        &self,
        key: Key,
        cached: impl FnOnce() -> Option<Response>,
        call: impl Future<Output = Response>,
    ) -> Response {
        let asked = Instant::now();
        let mut last_call = self.rechecks[usize::from(key.0[0]) % RECHECKS_MAX].lock().await;
        if let Some(response) = cached() {
            return response;
        }
        // Without a cache, the last of many equal watches would wait for the calls of all others.
        if let Some(last) = last_call.as_ref().filter(|last| last.key == key && last.ended >= asked) {
            return last.response.clone();
        }

        let response = call.await;
        *last_call = Some(EndedCall { key, ended: Instant::now(), response: response.clone() });
        response
    }

    async fn request(&self, spec: Value) -> Result<ReviewStatus, ReviewError> {
        let body = Bytes::from(to_json(&review::document(spec, &self.config.version)));
        let post = || self.client.post_bytes(body.clone(), self.config.timeout);

        let response = WebhookRetry::default().retry(self.sources, post).await?;
        ReviewStatus::read(&response, &self.config.version)
    }

    /// Decision of the failure policy.
    fn failed(&self, error: String) -> Evaluation {
        let webhook = &self.config.name;
        let policy = self.config.failure_policy;
        if is_line_due!(webhook) {
            tracing::error!(webhook, %error, ?policy, "authorization webhook failed; applying the failure policy");
        }

        let decision = match policy {
            FailurePolicy::NoOpinion => Decision::NoOpinion,
            FailurePolicy::Deny => Decision::Deny,
        };
        Evaluation { decision, ..Evaluation::failed(error) }
    }
}

impl Authorizer for Webhook {
    fn authorize<'a>(&'a self, attributes: &'a Attributes<'a>) -> BoxFuture<'a, Evaluation> {
        Box::pin(self.decide(attributes))
    }

    fn rules<'a>(&'a self, _: &'a User, _: &'a str) -> BoxFuture<'a, UserRules> {
        let why = "webhook authorizer does not support user rule resolution";
        Box::pin(std::future::ready(UserRules::incomplete(why)))
    }
}

/// A response that both allows and denies the request is an error, and denies it.
impl From<ReviewStatus> for Evaluation {
    fn from(status: ReviewStatus) -> Evaluation {
        let ReviewStatus { is_allowed, is_denied, reason } = status;
        if is_allowed && is_denied {
            let error = "webhook subject access review returned both allow and deny response";
            return Evaluation { decision: Decision::Deny, reason, ..Evaluation::failed(error) };
        }

        let decision = if is_denied {
            Decision::Deny
        } else if is_allowed {
            Decision::Allow
        } else {
            Decision::NoOpinion
        };
        Evaluation { decision, reason, ..Evaluation::default() }
    }
}

/// Maximum number of cached responses. The least recently used one is removed first.
const RESPONSES_MAX: usize = 8192;

/// SHA-256 of the `spec` of a review. It has all that the webhook knows of the request, and can be long.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Key([u8; 32]);

impl Key {
    fn of(spec: &Value) -> Key {
        let mut key = [0; 32];
        key.copy_from_slice(digest(&SHA256, &to_json(spec)).as_ref());
        Key(key)
    }
}

/// Outcome of a call.
#[derive(Clone, Debug)]
struct Response {
    status: Result<ReviewStatus, String>,
    /// An open watch does not ask again before, even if the cache has no room for the response.
    expires: Instant,
}

#[derive(Debug)]
struct EndedCall {
    key: Key,
    ended: Instant,
    response: Response,
}

/// Responses of one webhook, by request. Their expiry covers changes of its policy.
#[derive(Debug)]
struct ResponseCache {
    responses: Arc<TtlCache<Key, Response>>,
    authorized_ttl: Duration,
    unauthorized_ttl: Duration,
}

impl ResponseCache {
    /// Keeps responses for these times; zero for not at all.
    fn new(authorized_ttl: Duration, unauthorized_ttl: Duration, caches: &Caches) -> ResponseCache {
        let responses = Arc::new(TtlCache::new(caches, "authorization_webhook", RESPONSES_MAX));
        ResponseCache { responses, authorized_ttl, unauthorized_ttl }
    }

    fn get(&self, key: &Key) -> Option<Response> {
        self.responses.get(key)
    }

    /// A response that has just arrived.
    fn expiring(&self, status: Result<ReviewStatus, String>) -> Response {
        let ttl = match &status {
            Ok(status) if status.is_allowed => self.authorized_ttl,
            Ok(_) => self.unauthorized_ttl,
            Err(_) => self.authorized_ttl.min(self.unauthorized_ttl),
        };
        Response { status, expires: end_after(ttl) }
    }

    fn add(&self, key: Key, response: &Response) {
        if response.status.as_ref().ok().is_none_or(ReviewStatus::is_cacheable) {
            self.responses.insert(
                key,
                response.clone(),
                response.expires.saturating_duration_since(Instant::now()),
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    impl ResponseCache {
        fn add_status(&self, key: Key, status: &ReviewStatus) {
            self.add(key, &self.expiring(Ok(status.clone())));
        }

        fn status(&self, key: &Key) -> Option<ReviewStatus> {
            self.get(key)?.status.ok()
        }
    }

    #[test]
    fn denial_has_precedence() {
        for (is_allowed, is_denied, decision, fails) in [
            (true, false, Decision::Allow, false),
            (false, true, Decision::Deny, false),
            (false, false, Decision::NoOpinion, false),
            (true, true, Decision::Deny, true),
        ] {
            let status = ReviewStatus { is_allowed, is_denied, reason: "why".to_owned() };
            let evaluation = Evaluation::from(status);
            assert_eq!(evaluation.decision, decision);
            assert_eq!(evaluation.error.is_some(), fails);
            assert_eq!(evaluation.reason, "why");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn responses_expire() {
        let cache = ResponseCache::new(Duration::from_secs(300), Duration::from_secs(30), &Caches::default());
        let [allowed, rejected] = ["a", "b"].map(|name| Key::of(&name.into()));
        let yes = ReviewStatus { is_allowed: true, ..ReviewStatus::default() };
        cache.add_status(allowed, &yes);
        cache.add_status(rejected, &ReviewStatus::default());

        tokio::time::advance(Duration::from_secs(29)).await;
        assert_eq!(cache.status(&allowed), Some(yes.clone()));
        assert_eq!(cache.status(&rejected), Some(ReviewStatus::default()));

        tokio::time::advance(Duration::from_secs(2)).await;
        assert_eq!(cache.status(&allowed), Some(yes));
        assert_eq!(cache.status(&rejected), None);

        tokio::time::advance(Duration::from_secs(270)).await;
        assert_eq!(cache.status(&allowed), None);
    }

    #[tokio::test(start_paused = true)]
    async fn cache_can_be_disabled_and_is_bounded() {
        let key = |number: i64| Key::of(&number.into());
        let cache = ResponseCache::new(Duration::from_secs(300), Duration::ZERO, &Caches::default());
        cache.add_status(key(0), &ReviewStatus::default());
        assert_eq!(cache.status(&key(0)), None);

        let yes = ReviewStatus { is_allowed: true, ..ReviewStatus::default() };
        for number in 0..=8192 {
            cache.add_status(key(number), &yes);
        }
        assert_eq!((0..=8192).filter_map(|number| cache.status(&key(number))).count(), 8192);
        assert_eq!(cache.status(&key(8192)), Some(yes.clone()));

        cache.add_status(key(-1), &ReviewStatus { reason: "x".repeat(10_000), ..yes });
        assert_eq!(cache.status(&key(-1)), None);
    }
}
