//! `--authentication-token-webhook-config-file`: a server that reviews tokens which no other authenticator
//! accepts. It gets a TokenReview.
//!
//! Upstream: webhook.WebhookTokenAuthenticator

mod review;

use super::token::{CacheKey, CacheSecret};
use super::{TokenAuthenticator, TokenError, TokenUser};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use pintle_config::{EgressSelector, Network, TokenWebhookConfig};
use pintle_meta::value::to_json;
use pintle_sources::Sources;
use pintle_transport::{Kubeconfig, KubeconfigError, WebhookClient, WebhookRetry};
use pintle_watchcache::{Caches, TtlCache};
use review::{ReviewError, ReviewStatus};
use std::sync::Arc;
use std::time::Duration;

/// Time limit for one response.
const TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum number of cached responses.
const RESPONSES_MAX: usize = 32 * 1024;

/// Webhook that reviews tokens.
#[derive(Debug)]
pub struct TokenWebhook {
    client: WebhookClient,
    /// `apiVersion` of the reviews.
    api_version: String,
    /// Audiences of this API server, for responses without audiences.
    implicit: Vec<String>,
    secret: CacheSecret,
    /// Users and rejections, but no errors, by token and audiences. `cache_ttl` covers changes in the webhook.
    responses: Arc<TtlCache<CacheKey, Option<TokenUser>>>,
    cache_ttl: Duration,
    sources: Sources,
}

impl TokenWebhook {
    /// Client of the webhook. `audiences` are those of this API server.
    ///
    /// # Errors
    /// [`KubeconfigError`] for an invalid kubeconfig file.
    pub fn new(
        config: &TokenWebhookConfig,
        audiences: &[String],
        egress: &EgressSelector,
        sources: Sources,
        caches: &Caches,
    ) -> Result<TokenWebhook, KubeconfigError> {
        let kubeconfig = Kubeconfig::read(&config.config_file)?;
        let responses = Arc::new(TtlCache::new(RESPONSES_MAX));
        caches.add("token_webhook", &responses);

        Ok(TokenWebhook {
            client: WebhookClient::new(kubeconfig.with_egress(egress.to(Network::ControlPlane)))?,
            api_version: format!("authentication.k8s.io/{}", config.version),
            implicit: audiences.to_vec(),
            secret: CacheSecret::default(),
            responses,
            cache_ttl: config.cache_ttl,
            sources,
        })
    }

    async fn review(&self, token: &str, audiences: &[String]) -> Result<Option<TokenUser>, TokenError> {
        let key = self.secret.key(token, audiences);
        if let Some(user) = self.responses.peek(&key) {
            return Ok(user);
        }

        let status = match self.request(token, audiences).await {
            Ok(status) => status,
            Err(error) => {
                let error = without_token(error.to_string(), token);
                tracing::error!(error, "token webhook request failed; rejecting the token");
                return Err(TokenError(error));
            }
        };

        let user = status.user(audiences, &self.implicit)?;
        self.responses.insert(key, user.clone(), self.cache_ttl);
        Ok(user)
    }

    async fn request(&self, token: &str, audiences: &[String]) -> Result<ReviewStatus, ReviewError> {
        let body = Bytes::from(to_json(&review::review_request(&self.api_version, token, audiences)));
        let post = || self.client.post_bytes(body.clone(), TIMEOUT);

        let response = WebhookRetry::default().retry(self.sources, post).await?;
        ReviewStatus::read(&response, &self.api_version)
    }
}

impl TokenAuthenticator for TokenWebhook {
    fn name(&self) -> &'static str {
        "token webhook"
    }

    fn authenticate<'a>(
        &'a self,
        token: &'a str,
        audiences: &'a [String],
    ) -> BoxFuture<'a, Result<Option<TokenUser>, TokenError>> {
        Box::pin(self.review(token, audiences))
    }
}

/// The webhook may repeat the request in its error.
fn without_token(error: String, token: &str) -> String {
    if token.is_empty() {
        return error;
    }
    error.replace(token, "[token]")
}
