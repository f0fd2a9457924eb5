//! Authenticator for the tokens of service accounts.

use super::bound;
use super::keys::VerificationKeys;
use super::legacy::{self, LegacyTokenUses, Lookup};
use super::objects::TokenObjects;
use crate::authentication::jwt::{Algorithm, Claims, Json, Jwt};
use crate::authentication::token::{intersect_audiences, quoted};
use crate::authentication::{TokenAuthenticator, TokenError, TokenUser};
use futures_util::future::BoxFuture;
use pintle_meta::field::go_quote;
use pintle_sources::Sources;
use std::sync::Arc;

/// Accepts tokens of some issuers that one of the keys signed.
///
/// Upstream: serviceaccount.jwtTokenAuthenticator
#[derive(Debug)]
pub struct ServiceAccountTokens {
    issuers: Vec<String>,
    keys: VerificationKeys,
    /// Audiences of this API server.
    audiences: Vec<String>,
    objects: Arc<TokenObjects>,
    kind: Kind,
    sources: Sources,
}

#[derive(Debug)]
enum Kind {
    Bound,
    /// The uses are `None` if tokens need not exist in a Secret.
    Legacy(Option<Arc<LegacyTokenUses>>),
}

impl Kind {
    /// Whether an object that go-jose decodes has a name twice.
    fn has_duplicate_claims(&self, claims: &Json) -> bool {
        if claims.has_duplicates() {
            return true;
        }
        if !matches!(self, Kind::Bound) {
            return false;
        }

        let Some(private) = claims.get("kubernetes.io") else { return false };
        let references = ["serviceaccount", "pod", "secret", "node"];
        private.has_duplicates()
            || references.iter().filter_map(|name| private.get(name)).any(Json::has_duplicates)
    }
}

impl ServiceAccountTokens {
    /// Accepts legacy tokens, which are stored in Secrets. `lookup` is `None` if a token may be valid without
    /// its Secret.
    pub fn legacy(
        keys: VerificationKeys,
        audiences: Vec<String>,
        objects: Arc<TokenObjects>,
        lookup: Option<Arc<LegacyTokenUses>>,
    ) -> ServiceAccountTokens {
        let issuers = vec![legacy::ISSUER.to_owned()];
        ServiceAccountTokens {
            issuers,
            keys,
            audiences,
            objects,
            kind: Kind::Legacy(lookup),
            sources: Sources,
        }
    }

    /// Accepts the bound tokens of `issuers`.
    pub fn bound(
        issuers: Vec<String>,
        keys: VerificationKeys,
        audiences: Vec<String>,
        objects: Arc<TokenObjects>,
    ) -> ServiceAccountTokens {
        ServiceAccountTokens { issuers, keys, audiences, objects, kind: Kind::Bound, sources: Sources }
    }

    /// `is_use` is false for the token of an open watch.
    async fn find(
        &self,
        token: &str,
        audiences: &[String],
        is_use: bool,
    ) -> Result<Option<TokenUser>, TokenError> {
        let Some(jwt) = Jwt::parse(token) else { return Ok(None) };
        if !jwt.unverified_issuer().is_some_and(|issuer| self.accepts_issuer(issuer)) {
            return Ok(None);
        }

        let keys = self.keys.for_token(jwt.key_id()).await;
        let claims =
            keys.verify(&jwt, &Algorithm::ALL).map_err(|invalid| TokenError::Invalid(invalid.to_string()))?;
        if self.kind.has_duplicate_claims(jwt.unverified_payload()) {
            return Err(TokenError::Invalid("json: duplicate key in object".to_owned()));
        }

        let registered = Claims::read(claims).map_err(|invalid| TokenError::Invalid(invalid.to_string()))?;
        // Unlike the first reading of the issuer, this one respects the case of the name.
        if !self.accepts_issuer(&registered.issuer) {
            return Err(TokenError::Invalid(format!(
                "token issuer {} is invalid",
                go_quote(&registered.issuer)
            )));
        }

        let shared = self.shared_audiences(&registered.audiences, audiences)?;
        let now = self.sources.since_epoch();
        let mut found = match &self.kind {
            Kind::Bound => bound::authenticate(&self.objects, &registered, claims, now).await?,
            Kind::Legacy(uses) => {
                let now = i64::try_from(now.as_secs()).unwrap_or(i64::MAX);
                let lookup = match uses {
                    None => Lookup::Skipped,
                    Some(uses) if is_use => Lookup::Use(uses),
                    Some(_) => Lookup::WithoutUse,
                };
                legacy::authenticate(&self.objects, lookup, token, &registered, claims, now).await?
            }
        };
        self.keys.limit(&mut found.validity, Arc::clone(&keys));

        if registered.audiences.is_empty() {
            let annotation = ("authentication.k8s.io/legacy-token".to_owned(), registered.subject);
            found.annotations.insert(0, annotation);
        }
        Ok(Some(TokenUser { audiences: shared, ..found }))
    }

    fn accepts_issuer(&self, issuer: &str) -> bool {
        self.issuers.iter().any(|accepted| accepted == issuer)
    }

    /// Requested audiences for which the token is valid. A token without audiences is valid for this API
    /// server, and a request without them is for this API server.
    fn shared_audiences(&self, token: &[String], requested: &[String]) -> Result<Vec<String>, TokenError> {
        let or_own =
            |given: &[String]| if given.is_empty() { self.audiences.clone() } else { given.to_vec() };
        let token = or_own(token);
        let requested = or_own(requested);

        let shared = intersect_audiences(&requested, &token);
        if shared.is_empty() && !self.audiences.is_empty() {
            return Err(TokenError::Invalid(format!(
                "token audiences {} is invalid for the target audiences {}",
                quoted(&token),
                quoted(&requested)
            )));
        }
        Ok(shared)
    }
}

impl TokenAuthenticator for ServiceAccountTokens {
    fn name(&self) -> &'static str {
        "service account token"
    }

    fn authenticate<'a>(
        &'a self,
        token: &'a str,
        audiences: &'a [String],
    ) -> BoxFuture<'a, Result<Option<TokenUser>, TokenError>> {
        Box::pin(self.find(token, audiences, true))
    }

    fn recheck<'a>(
        &'a self,
        token: &'a str,
        audiences: &'a [String],
    ) -> BoxFuture<'a, Result<Option<TokenUser>, TokenError>> {
        Box::pin(self.find(token, audiences, false))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn duplicates_count_in_the_claims_that_are_decoded() {
        for (claims, expected) in [
            (r#"{"exp":1,"exp":2}"#, true),
            (r#"{"kubernetes.io":{"pod":{},"pod":null}}"#, true),
            (r#"{"kubernetes.io":{"pod":{"uid":"a","uid":"b"}}}"#, true),
            (r#"{"exp":1,"EXP":2,"other":{"a":1,"a":2}}"#, false),
        ] {
            let parsed = Json::parse(claims.as_bytes()).unwrap();
            assert_eq!(Kind::Bound.has_duplicate_claims(&parsed), expected, "{claims}");
        }
    }
}
