//! Authenticator for the tokens of one issuer.

use super::client::ProviderClient;
use super::distributed_claims::{DistributedClaims, ResolveError};
use super::provider::{DiscoveryError, Provider, Verifiers};
use super::remote_keys::KEY_REFRESH_INTERVAL;
use super::user::{UserError, user};
use super::verifier::{Verifier, VerifyError};
use crate::authentication::configuration::JwtIssuer;
use crate::authentication::jwt::Jwt;
use pintle_config::{Egress, EgressSelector, Network};
use pintle_identity::User;
use pintle_meta::field::go_quote;
use pintle_retry::{Backoff, Outage};
use pintle_sources::Sources;
use pintle_tls::TlsError;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::JoinSet;

/// Wait after the first failed request for the discovery document. It doubles up to [`RETRY_MAX`].
const RETRY_MIN: Duration = Duration::from_millis(500);
/// Longest wait between two requests for the discovery document.
const RETRY_MAX: Duration = Duration::from_secs(10);

/// Verifies the tokens of one issuer, and maps their claims to users.
#[derive(Debug)]
pub(super) struct JwtAuthenticator {
    issuer: JwtIssuer,
    discovery: watch::Receiver<Discovery>,
    distributed_claims: Option<DistributedClaims>,
    sources: Sources,
    /// Fetches the discovery document and the keys. Ends with this value.
    _fetching: JoinSet<()>,
}

/// Progress of OpenID Connect discovery.
#[derive(Debug)]
enum Discovery {
    Pending,
    /// The last attempt failed, and will be repeated.
    Failed(DiscoveryError),
    Done(Arc<Verifier>),
}

/// Issuer that can't be used.
#[derive(Debug, thiserror::Error)]
pub enum IssuerError {
    /// Its CA bundle is invalid.
    #[error("oidc: {0}")]
    Tls(#[from] TlsError),
    /// The egress selector lacks its network.
    #[error("oidc: egress lookup for {:?} is not configured in --egress-selector-config-file", .0.name())]
    NoEgress(Network),
    /// One text for each issuer that has not responded.
    #[error("{}", .0.join(", "))]
    NotReady(Vec<String>),
}

/// Rejected token of a known issuer.
#[derive(Debug, thiserror::Error)]
pub(super) enum JwtError {
    #[error("oidc: authenticator not initialized")]
    NotInitialized,
    #[error("oidc: verify token: {0}")]
    Verify(#[from] VerifyError),
    #[error("oidc: could not expand distributed claims: {0}")]
    DistributedClaims(#[from] ResolveError),
    #[error(transparent)]
    User(#[from] UserError),
}

impl JwtAuthenticator {
    /// Starts to fetch the issuer's keys. The issuer may respond later, because it may run in this cluster.
    pub(super) fn new(
        issuer: JwtIssuer,
        egress: &EgressSelector,
        sources: Sources,
    ) -> Result<JwtAuthenticator, IssuerError> {
        let egress = egress_of(&issuer, egress)?;
        let client = ProviderClient::new(&issuer.certificate_authority, egress)?;
        let verifiers = Verifiers::new(&issuer, client);

        let (progress, discovery) = watch::channel(Discovery::Pending);
        let mut fetching = JoinSet::new();
        fetching.spawn(fetch(issuer.url.clone(), verifiers.clone(), progress));

        let distributed_claims =
            issuer.groups.as_ref().map(|groups| DistributedClaims::new(groups.claim.clone(), verifiers));
        Ok(JwtAuthenticator { issuer, discovery, distributed_claims, sources, _fetching: fetching })
    }

    pub(super) fn issuer_url(&self) -> &str {
        &self.issuer.url
    }

    /// Returns when the issuer has responded.
    pub(super) async fn ready(&self) {
        let mut discovery = self.discovery.clone();
        // This can't fail: the sender ends with this value.
        let _ = discovery.wait_for(|state| matches!(state, Discovery::Done(_))).await;
    }

    /// Why the issuer's tokens can't be verified yet.
    pub(super) fn failure(&self) -> Option<String> {
        let issuer = go_quote(&self.issuer.url);
        let failure = match &*self.discovery.borrow() {
            Discovery::Pending => format!("oidc: authenticator for issuer {issuer} is not initialized"),
            Discovery::Failed(error) => error.to_string(),
            Discovery::Done(_) => return None,
        };

        Some(format!("oidc: authenticator for issuer {issuer} is not healthy: {failure}"))
    }

    /// User of a token that names this issuer.
    ///
    /// Upstream: oidc.jwtAuthenticator.AuthenticateToken
    pub(super) async fn authenticate(&self, jwt: &Jwt<'_>) -> Result<User, JwtError> {
        let verifier = self.verifier().ok_or(JwtError::NotInitialized)?;
        let now = self.sources.since_epoch();
        let mut claims = verifier.verify(jwt, now).await?.clone();

        if let Some(distributed) = &self.distributed_claims {
            distributed.resolve(jwt.unverified_payload(), &mut claims, now).await?;
        }

        Ok(user(&self.issuer, &claims)?)
    }

    fn verifier(&self) -> Option<Arc<Verifier>> {
        match &*self.discovery.borrow() {
            Discovery::Done(verifier) => Some(Arc::clone(verifier)),
            Discovery::Pending | Discovery::Failed(_) => None,
        }
    }
}

/// Fetches the discovery document until the issuer responds, and then its keys from time to time.
async fn fetch(issuer: String, verifiers: Verifiers, progress: watch::Sender<Discovery>) {
    let provider = discover(&issuer, &verifiers, &progress).await;
    let verifier = Arc::new(verifiers.verifier(provider));

    tracing::info!(issuer, "OpenID Connect issuer is ready");
    progress.send_replace(Discovery::Done(Arc::clone(&verifier)));

    loop {
        if let Err(error) = verifier.keys.fetch().await {
            let error = error.to_string();
            tracing::warn!(issuer, error, "fetching the keys of the OpenID Connect issuer failed");
        }
        tokio::time::sleep(KEY_REFRESH_INTERVAL).await;
    }
}

/// Retries until the issuer returns a valid discovery document.
async fn discover(issuer: &str, verifiers: &Verifiers, progress: &watch::Sender<Discovery>) -> Provider {
    let mut backoff = Backoff::new(RETRY_MIN, RETRY_MAX);
    let mut outage = Outage::default();

    loop {
        let error = match Provider::discover(verifiers, issuer).await {
            Ok(provider) => return provider,
            Err(error) => error,
        };

        let is_first_failure = outage.begin();
        if is_first_failure {
            tracing::warn!(issuer, error = error.to_string(), "OpenID Connect discovery failed; retrying");
        }
        progress.send_replace(Discovery::Failed(error));

        tokio::time::sleep(backoff.next_delay()).await;
    }
}

/// The way to the servers of an issuer. One that names a network is never reached in another way.
///
/// Upstream: oidc.egressLookupForType
fn egress_of(issuer: &JwtIssuer, selector: &EgressSelector) -> Result<Egress, IssuerError> {
    let Some(network) = issuer.network else { return Ok(Egress::Direct) };
    selector.configured(network).cloned().ok_or(IssuerError::NoEgress(network))
}
