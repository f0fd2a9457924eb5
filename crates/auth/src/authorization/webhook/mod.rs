//! `--authorization-mode=Webhook`: a server that decides about requests. It gets a SubjectAccessReview for
//! each request whose response is not cached.

mod cache;
pub(super) mod match_conditions;
mod metrics;
mod review;

use super::{Attributes, Authorizer, Decision, Evaluation, UserRules};
use bytes::Bytes;
use cache::{Key, ResponseCache};
use futures_util::future::BoxFuture;
use pintle_config::{AuthorizationWebhookConfig, EgressSelector, FailurePolicy, Network};
use pintle_identity::User;
use pintle_meta::Value;
use pintle_meta::value::to_json;
use pintle_sources::Sources;
use pintle_transport::{Kubeconfig, KubeconfigError, WebhookClient, WebhookRetry};
use pintle_watchcache::Caches;
use review::{ReviewError, ReviewStatus};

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
        tracing::error!(webhook, %error, ?policy, "authorization webhook failed; applying the failure policy");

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
}
