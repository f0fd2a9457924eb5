//! Authenticator for the tokens of one issuer.

use super::client::ProviderClient;
use super::distributed_claims::DistributedClaims;
use super::provider::{Provider, Verifiers};
use super::user::user;
use super::verifier::Verifier;
use crate::authentication::configuration::JwtIssuer;
use crate::authentication::jwt::Jwt;
use pintle_config::{Egress, EgressSelector, Sources, User};
use pintle_meta::field::go_quote;
use pintle_retry::{Backoff, Outage};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::JoinSet;

/// Wait after the first failed request for the discovery document. It doubles up to [`RETRY_MAX`].
const RETRY_MIN: Duration = Duration::from_millis(500);
/// Longest wait between two requests for the discovery document.
const RETRY_MAX: Duration = Duration::from_secs(10);
/// Interval at which the keys are fetched again, so that a token whose key was revoked becomes invalid.
const KEYS_FETCHED_EVERY: Duration = Duration::from_secs(300);

/// Issuer, and what is known of it.
#[derive(Debug)]
pub(super) struct JwtAuthenticator {
    issuer: JwtIssuer,
    /// Error until the issuer has responded.
    verifier: watch::Receiver<Result<Arc<Verifier>, String>>,
    distributed_claims: Option<DistributedClaims>,
    sources: Sources,
    /// Fetches the discovery document and the keys. Ends with this value.
    _fetching: JoinSet<()>,
}

impl JwtAuthenticator {
    /// Starts to fetch the issuer's keys. The issuer may respond later, because it may run in this cluster.
    pub(super) fn new(
        issuer: JwtIssuer,
        egress: &EgressSelector,
        sources: Sources,
    ) -> Result<JwtAuthenticator, String> {
        let client = ProviderClient::new(&issuer.certificate_authority, egress_of(&issuer, egress)?)?;
        let verifiers = Verifiers::new(&issuer, client);
        let not_ready =
            format!("oidc: authenticator for issuer {} is not initialized", go_quote(&issuer.url));
        let (sender, verifier) = watch::channel(Err(not_ready));
        let mut fetching = JoinSet::new();
        fetching.spawn(fetch(issuer.url.clone(), verifiers.clone(), sender));
        let claim = issuer.groups.as_ref().map(|groups| groups.claim.clone());
        let distributed_claims = claim.map(|claim| DistributedClaims::new(claim, verifiers));
        Ok(JwtAuthenticator { issuer, verifier, distributed_claims, sources, _fetching: fetching })
    }

    pub(super) fn issuer_url(&self) -> &str {
        &self.issuer.url
    }

    /// Returns when the issuer has responded.
    pub(super) async fn ready(&self) {
        // The sender ends with this value.
        let _ = self.verifier.clone().wait_for(Result::is_ok).await;
    }

    /// Why the issuer's tokens can't be verified yet.
    pub(super) fn failure(&self) -> Option<String> {
        let verifier = self.verifier.borrow();
        let failure = verifier.as_ref().err()?;
        let issuer = go_quote(&self.issuer.url);
        Some(format!("oidc: authenticator for issuer {issuer} is not healthy: {failure}"))
    }

    /// User of a token that names this issuer.
    ///
    /// Upstream: oidc.jwtAuthenticator.AuthenticateToken
    pub(super) async fn authenticate(&self, jwt: &Jwt<'_>) -> Result<User, String> {
        let verifier = self.verifier.borrow().clone().map_err(|_| "oidc: authenticator not initialized")?;
        let now = self.sources.since_epoch();
        let claims = verifier.verify(jwt, now).await;
        let mut claims = claims.map_err(|error| format!("oidc: verify token: {error}"))?.clone();
        if let Some(distributed) = &self.distributed_claims {
            let resolved = distributed.resolve(jwt.unverified_payload(), &mut claims, now).await;
            resolved.map_err(|error| format!("oidc: could not expand distributed claims: {error}"))?;
        }
        user(&self.issuer, &claims)
    }
}

/// Fetches the discovery document until the issuer responds, and then its keys from time to time.
async fn fetch(issuer: String, verifiers: Verifiers, ready: watch::Sender<Result<Arc<Verifier>, String>>) {
    let mut backoff = Backoff::new(RETRY_MIN, RETRY_MAX);
    let mut outage = Outage::default();
    let verifier = loop {
        match Provider::discover(&verifiers, &issuer).await {
            Ok(provider) => break Arc::new(verifiers.verifier(provider)),
            Err(error) => {
                if outage.begin() {
                    tracing::warn!(issuer, error, "OpenID Connect discovery failed; retrying");
                }
                ready.send_modify(|verifier| *verifier = Err(error));
            }
        }
        tokio::time::sleep(backoff.next_delay()).await;
    };
    tracing::info!(issuer, "OpenID Connect issuer is ready");
    ready.send_modify(|state| *state = Ok(Arc::clone(&verifier)));
    loop {
        if let Err(error) = verifier.keys.fetch().await {
            tracing::warn!(issuer, error, "fetching the keys of the OpenID Connect issuer failed");
        }
        tokio::time::sleep(KEYS_FETCHED_EVERY).await;
    }
}

/// The way to the servers of an issuer. One that names a network is never reached in another way.
///
/// Upstream: oidc.egressLookupForType
fn egress_of(issuer: &JwtIssuer, selector: &EgressSelector) -> Result<Egress, String> {
    let Some(network) = issuer.network else { return Ok(Egress::Direct) };
    selector.configured(network).cloned().ok_or_else(|| {
        format!(
            "oidc: egress lookup for {:?} is not configured in --egress-selector-config-file",
            network.name()
        )
    })
}
