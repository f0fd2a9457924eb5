//! Authenticator for the tokens of one issuer.
//!
//! Distributed claims (OpenID Connect Core, section 5.6.2): a token can name a URL for the groups of its
//! user, which returns them as another token.
//!
//! ```json
//! {"_claim_names": {"groups": "a"}, "_claim_sources": {"a": {"endpoint": "https://b/c", "access_token": "d"}}}
//! ```

use super::client::{DiscoveryError, FetchError, Provider, ProviderClient, Verifiers};
use super::remote_keys::KEY_REFRESH_INTERVAL;
use super::unverified_issuer;
use super::user::{UserError, user};
use super::verifier::{Verifier, VerifyError, expiry};
use crate::authentication::configuration::JwtIssuer;
use crate::authentication::jwt::{Json, Jwt};
use crate::validity::{Validity, end_after};
use parking_lot::Mutex;
use pintle_config::{Egress, EgressSelector, Network};
use pintle_identity::User;
use pintle_meta::Value;
use pintle_meta::field::go_quote;
use pintle_retry::{Backoff, Outage};
use pintle_sources::Sources;
use pintle_tls::TlsError;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{OnceCell, watch};
use tokio::task::JoinSet;

/// Wait after the first failed request for the discovery document. It doubles up to [`RETRY_MAX`].
const RETRY_MIN: Duration = Duration::from_millis(500);
/// Longest wait between two requests for the discovery document.
const RETRY_MAX: Duration = Duration::from_secs(10);
/// How long an open watch keeps the groups of a distributed claim. Requests keep them as long, in the token cache.
const DISTRIBUTED_CLAIM_TTL: Duration = Duration::from_secs(10);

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

impl JwtError {
    /// Whether it is not known if the token is valid.
    pub(super) fn is_failure(&self) -> bool {
        match self {
            JwtError::Verify(error) | JwtError::DistributedClaims(ResolveError::Verify(error)) => {
                error.is_failure()
            }
            JwtError::NotInitialized | JwtError::DistributedClaims(_) => true,
            JwtError::User(_) => false,
        }
    }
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

    /// User of a token that names this issuer. `validity` gets what that depends on.
    ///
    /// Upstream: oidc.jwtAuthenticator.AuthenticateToken
    pub(super) async fn authenticate(
        &self,
        jwt: &Jwt<'_>,
        validity: &mut Validity,
    ) -> Result<User, JwtError> {
        let verifier = self.verifier().ok_or(JwtError::NotInitialized)?;
        let now = self.sources.since_epoch();
        validity.require_generation(&verifier.keys.generation);
        let mut claims = verifier.verify(jwt, now).await?.clone();
        if let Some(expires) = expiry(jwt) {
            validity.expire_at(expires);
        }

        if let Some(distributed) = &self.distributed_claims
            && distributed.resolve(jwt.unverified_payload(), &mut claims, now).await?
        {
            validity.end_at(end_after(DISTRIBUTED_CLAIM_TTL));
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

/// Maximum number of issuers of distributed claims.
const ISSUERS_MAX: usize = 64;

/// Resolver of one claim.
#[derive(Debug)]
pub(super) struct DistributedClaims {
    claim: String,
    verifiers: Verifiers,
    /// Verifiers by issuer. Each is created with the first token of the issuer.
    by_issuer: Mutex<HashMap<String, Arc<OnceCell<Verifier>>>>,
}

/// Endpoint that returns a claim.
struct Source<'a> {
    url: &'a str,
    access_token: Option<&'a str>,
}

/// Distributed claim that can't be resolved.
#[derive(Debug, thiserror::Error)]
pub(super) enum ResolveError {
    #[error("oidc: no claim sources")]
    NoSources,
    #[error("oidc: could not parse claim sources: JWT is not a string")]
    InvalidSources,
    #[error("id token _claim_names contained a source {0} missing in _claims_sources")]
    UnknownSource(String),
    #[error("while getting distributed claim {}: {error}", go_quote(.claim))]
    Fetch { claim: String, error: FetchError },
    #[error("the endpoint {url} returned no token for the claim {}", go_quote(.claim))]
    NoToken { url: String, claim: String },
    #[error("too many issuers of distributed claims")]
    TooManyIssuers,
    #[error("verifying untrusted issuer {issuer} failed: {error}")]
    Discovery { issuer: String, error: DiscoveryError },
    #[error("verify distributed claim token: {0}")]
    Verify(#[from] VerifyError),
    #[error("jwt returned by distributed claim endpoint {url:?} did not contain claim: {claim}")]
    NoClaim { url: String, claim: String },
}

impl DistributedClaims {
    pub(super) fn new(claim: String, verifiers: Verifiers) -> DistributedClaims {
        DistributedClaims { claim, verifiers, by_issuer: Mutex::default() }
    }

    /// Adds the claim to `claims` if `payload`, from which they were read, says where it is. Returns whether it has.
    ///
    /// Upstream: oidc.claimResolver.expand
    async fn resolve(&self, payload: &Json, claims: &mut Value, now: Duration) -> Result<bool, ResolveError> {
        if claims.get(&self.claim).is_some() {
            return Ok(false);
        }
        let Some(source) = source(payload, &self.claim)? else { return Ok(false) };

        let value = self.fetch(source, now).await?;
        if let Some(claims) = claims.as_map_mut() {
            claims.insert(self.claim.as_str(), value);
        }
        Ok(true)
    }

    /// Value of the claim, from the verified token that `source` returns.
    async fn fetch(&self, source: Source<'_>, now: Duration) -> Result<Value, ResolveError> {
        let Source { url, access_token } = source;
        let claim = &self.claim;

        let body = self.verifiers.client.get(url, access_token).await;
        let body = body.map_err(|error| ResolveError::Fetch { claim: claim.clone(), error })?;
        let Some(jwt) = std::str::from_utf8(&body).ok().and_then(|token| Jwt::parse(token.trim())) else {
            return Err(ResolveError::NoToken { url: url.to_owned(), claim: claim.clone() });
        };

        let issuer = unverified_issuer(&jwt);
        let cell = self.verifier_cell(issuer)?;
        let verifier = cell.get_or_try_init(|| self.discover(issuer)).await?;
        verifier.keys.refresh_if_due().await;
        let claims = verifier.verify(&jwt, now).await?;

        match claims.get(claim) {
            Some(value) => Ok(value.clone()),
            None => Err(ResolveError::NoClaim { url: url.to_owned(), claim: claim.clone() }),
        }
    }

    fn verifier_cell(&self, issuer: &str) -> Result<Arc<OnceCell<Verifier>>, ResolveError> {
        let mut by_issuer = self.by_issuer.lock();
        if by_issuer.len() >= ISSUERS_MAX && !by_issuer.contains_key(issuer) {
            // Issuers that never responded make room.
            by_issuer.retain(|_, verifier| verifier.initialized());
            if by_issuer.len() >= ISSUERS_MAX {
                return Err(ResolveError::TooManyIssuers);
            }
        }

        Ok(Arc::clone(by_issuer.entry(issuer.to_owned()).or_default()))
    }

    async fn discover(&self, issuer: &str) -> Result<Verifier, ResolveError> {
        match Provider::discover(&self.verifiers, issuer).await {
            Ok(provider) => Ok(self.verifiers.verifier(provider)),
            Err(error) => Err(ResolveError::Discovery { issuer: issuer.to_owned(), error }),
        }
    }
}

/// Source of a claim; `None` if the token does not name one. A source without an endpoint has the claim in a
/// token of its own (`JWT`), which is not supported. Verification has checked the other types.
fn source<'a>(claims: &'a Json, claim: &str) -> Result<Option<Source<'a>>, ResolveError> {
    let Some(names) = claims.get("_claim_names") else { return Ok(None) };
    let sources = claims.get("_claim_sources").ok_or(ResolveError::NoSources)?;
    if sources.members().iter().any(|(_, source)| source.text_field("jwt").is_none()) {
        return Err(ResolveError::InvalidSources);
    }

    let Some(name) = names.get(claim).and_then(Json::as_text) else { return Ok(None) };
    let source = sources.get(name).ok_or_else(|| ResolveError::UnknownSource(name.to_owned()))?;

    let text = |field: &'static str| source.text_field(field).filter(|text| !text.is_empty());
    Ok(text("endpoint").map(|url| Source { url, access_token: text("access_token") }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_need_valid_sources() {
        for claims in [
            r#"{"_claim_names":{}}"#,
            r#"{"_claim_names":{},"_claim_sources":{"a":{"JWT":1}}}"#,
            r#"{"_claim_names":{"g":"a"},"_claim_sources":{},"_CLAIM_SOURCES":{"a":{}}}"#,
        ] {
            assert!(source(&Json::parse(claims.as_bytes()).unwrap(), "g").is_err(), "{claims}");
        }
    }

    #[test]
    fn source_can_have_an_access_token() {
        let claims = r#"{"_claim_names":{"g":"a","h":"b","i":"c"},"_claim_sources":{"a":{"endpoint":"https://x",
            "access_token":"t"},"b":{"endpoint":"https://y"},"c":{"JWT":"z"}}}"#;
        let claims = Json::parse(claims.as_bytes()).unwrap();
        let found = |claim| source(&claims, claim).unwrap().map(|source| (source.url, source.access_token));

        assert_eq!(found("g"), Some(("https://x", Some("t"))));
        assert_eq!(found("h"), Some(("https://y", None)));
        assert_eq!(found("i"), None);
        assert_eq!(found("j"), None);
    }
}
