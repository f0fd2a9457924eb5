//! Distributed claims (OpenID Connect Core, section 5.6.2): a token can name a URL for the groups of its user, which returns
//! them as another token.
//!
//! ```json
//! {"_claim_names": {"groups": "a"}, "_claim_sources": {"a": {"endpoint": "https://b/c", "access_token": "d"}}}
//! ```

use super::issuer;
use super::provider::{Provider, Verifiers};
use super::verifier::Verifier;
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

/// Where a claim is.
struct Source<'a> {
    url: &'a str,
    access_token: Option<&'a str>,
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
    ) -> Result<(), String> {
        if claims.get(&self.claim).is_some() {
            return Ok(());
        }
        let Some(Source { url, access_token }) = source(payload, &self.claim)? else { return Ok(()) };
        let claim = go_quote(&self.claim);
        let token = self.verifiers.client.get(url, access_token).await;
        let token = token.map_err(|error| format!("while getting distributed claim {claim}: {error}"))?;
        let jwt = std::str::from_utf8(&token).ok().and_then(|token| Jwt::parse(token.trim()));
        let jwt = jwt.ok_or_else(|| format!("the endpoint {url} returned no token for the claim {claim}"))?;
        let verifier = self.verifier(issuer(&jwt)).await?;
        let found = verifier.get().ok_or("verifier not initialized")?.verify(&jwt, now).await;
        let found = found.map_err(|error| format!("verify distributed claim token: {error}"))?;
        let value = found.get(&self.claim).cloned().ok_or_else(|| {
            format!(
                "jwt returned by distributed claim endpoint {url:?} did not contain claim: {}",
                self.claim
            )
        })?;
        if let Some(claims) = claims.as_map_mut() {
            claims.insert(self.claim.as_str(), value);
        }
        Ok(())
    }

    /// Initialized verifier of an issuer.
    async fn verifier(&self, issuer: &str) -> Result<Arc<OnceCell<Verifier>>, String> {
        let cell = {
            let mut by_issuer = self.by_issuer.lock();
            if by_issuer.len() >= ISSUERS_MAX && !by_issuer.contains_key(issuer) {
                // Issuers that never responded.
                by_issuer.retain(|_, verifier| verifier.initialized());
                if by_issuer.len() >= ISSUERS_MAX {
                    return Err("too many issuers of distributed claims".to_owned());
                }
            }
            Arc::clone(by_issuer.entry(issuer.to_owned()).or_default())
        };
        let discover = async {
            let provider = Provider::discover(&self.verifiers, issuer).await;
            provider.map(|provider| self.verifiers.verifier(provider))
        };
        let created = cell.get_or_try_init(|| discover).await.map(drop);
        created.map_err(|error| format!("verifying untrusted issuer {issuer} failed: {error}"))?;
        Ok(cell)
    }
}

/// Source of a claim; `None` if the token does not name one. A source without an endpoint has the claim in a
/// token of its own (`JWT`), which is not supported. Verification has checked the other types.
fn source<'a>(claims: &'a Json, claim: &str) -> Result<Option<Source<'a>>, String> {
    let Some(names) = claims.get("_claim_names") else { return Ok(None) };
    let sources = claims.get("_claim_sources").ok_or("oidc: no claim sources")?;
    if sources.members().iter().any(|(_, source)| source.text_field("jwt").is_none()) {
        return Err("oidc: could not parse claim sources: JWT is not a string".to_owned());
    }

    let Some(name) = names.get(claim).and_then(Json::as_text) else { return Ok(None) };
    let source = sources.get(name).ok_or_else(|| {
        format!("id token _claim_names contained a source {name} missing in _claims_sources")
    })?;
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
        assert_eq!((found("i"), found("j")), (None, None));
    }
}
