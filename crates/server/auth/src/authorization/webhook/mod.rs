//! `--authorization-mode=Webhook`: a server that decides about requests. It gets a SubjectAccessReview for
//! each request whose response is not cached.

pub(super) mod match_conditions;
mod review;

use super::{Attributes, Authorizer, Decision, Evaluation, UserRules};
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

/// Webhook that authorizes requests.
///
/// Upstream: webhook.WebhookAuthorizer
#[derive(Debug)]
pub(crate) struct Webhook {
    config: AuthorizationWebhookConfig,
    client: WebhookClient,
    responses: ResponseCache,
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
        Ok(Webhook { config, client, responses, sources })
    }

    async fn decide(&self, attributes: &Attributes<'_>) -> Evaluation {
        match match_conditions::matches(&self.config.match_conditions, attributes, &self.config.name) {
            Ok(true) => {}
            Ok(false) => return Evaluation::default(),
            Err(error) => return self.failed(error.to_string()),
        }

        let spec = review::spec(attributes, &self.config.version);
        let key = Key::of(&spec);
        if let Some(status) = self.responses.get(&key) {
            return status.into();
        }

        let status = match self.request(spec).await {
            Ok(status) => status,
            Err(error) => return self.failed(error.to_string()),
        };

        if review::is_cacheable(attributes) {
            self.responses.add(key, &status);
        }
        status.into()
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

/// Responses of one webhook, by request. Their expiry covers changes of its policy.
#[derive(Debug)]
struct ResponseCache {
    responses: Arc<TtlCache<Key, ReviewStatus>>,
    authorized_ttl: Duration,
    unauthorized_ttl: Duration,
}

impl ResponseCache {
    /// Keeps responses for these times; zero for not at all.
    fn new(authorized_ttl: Duration, unauthorized_ttl: Duration, caches: &Caches) -> ResponseCache {
        let responses = Arc::new(TtlCache::new(caches, "authorization_webhook", RESPONSES_MAX));
        ResponseCache { responses, authorized_ttl, unauthorized_ttl }
    }

    fn get(&self, key: &Key) -> Option<ReviewStatus> {
        self.responses.get(key)
    }

    fn add(&self, key: Key, status: &ReviewStatus) {
        let ttl = if status.is_allowed { self.authorized_ttl } else { self.unauthorized_ttl };
        if status.is_cacheable() {
            self.responses.insert(key, status.clone(), ttl);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
        assert_eq!((0..=8192).filter_map(|number| cache.get(&key(number))).count(), 8192);
        assert_eq!(cache.get(&key(8192)), Some(yes.clone()));

        cache.add(key(-1), &ReviewStatus { reason: "x".repeat(10_000), ..yes });
        assert_eq!(cache.get(&key(-1)), None);
    }
}
