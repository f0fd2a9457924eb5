//! Distributed claims (OpenID Connect Core, section 5.6.2): a token can name a URL for the groups of its
//! user, which returns them as another token.
//!
//! ```json
//! {"_claim_names": {"groups": "a"}, "_claim_sources": {"a": {"endpoint": "https://b/c", "access_token": "d"}}}
//! ```

use super::client::FetchError;
use super::provider::{DiscoveryError, Provider, Verifiers};
use super::unverified_issuer;
use super::verifier::{Verifier, VerifyError};
use crate::authentication::jwt::{Json, Jwt};
use parking_lot::Mutex;
use pintle_meta::Value;
use pintle_meta::field::go_quote;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::OnceCell;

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

    /// Adds the claim to `claims` if `payload`, from which they were read, says where it is.
    ///
    /// Upstream: oidc.claimResolver.expand
    pub(super) async fn resolve(
        &self,
        payload: &Json,
        claims: &mut Value,
        now: Duration,
    ) -> Result<(), ResolveError> {
        if claims.get(&self.claim).is_some() {
            return Ok(());
        }
        let Some(source) = source(payload, &self.claim)? else { return Ok(()) };

        let value = self.fetch(source, now).await?;
        if let Some(claims) = claims.as_map_mut() {
            claims.insert(self.claim.as_str(), value);
        }
        Ok(())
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
