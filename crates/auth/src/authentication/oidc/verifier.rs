//! Verification of tokens.

use super::id_token::{IdToken, SourceError};
use super::remote_keys::{KeysError, RemoteKeys};
use super::unverified_issuer;
use crate::authentication::jwt::{Algorithm, InvalidClaim, Jwt, is_after, is_before};
use crate::authentication::token::quoted;
use pintle_meta::Value;
use pintle_meta::field::go_quote;
use pintle_meta::time::Time;
use std::time::Duration;

/// Difference that clocks may have for tokens that are not valid yet. There is none for those that have
/// expired.
const LEEWAY: Duration = Duration::from_secs(60);

/// Verifies the tokens of one issuer.
#[derive(Debug)]
pub(super) struct Verifier {
    pub(super) issuer: String,
    /// A token must have one of them.
    pub(super) audiences: Vec<String>,
    pub(super) algorithms: Vec<Algorithm>,
    pub(super) keys: RemoteKeys,
}

/// Invalid ID token.
#[derive(Debug, thiserror::Error)]
pub(super) enum VerifyError {
    #[error("oidc: failed to unmarshal claims: {0}")]
    Claims(#[from] InvalidClaim),
    #[error(transparent)]
    Sources(#[from] SourceError),
    #[error(
        "oidc: id token issued by a different provider, expected {} got {}",
        go_quote(.expected),
        go_quote(.found)
    )]
    Issuer { expected: String, found: String },
    #[error("oidc: expected audience in {} got {}", quoted(.expected), quoted(.found))]
    Audience { expected: Vec<String>, found: Vec<String> },
    #[error("oidc: token is expired (Token Expiry: {0})")]
    Expired(Time),
    #[error("oidc: current time before the nbf (not before) time")]
    NotValidYet,
    #[error("oidc: id token signed with unsupported algorithm, expected {}", quoted(.expected))]
    Algorithm { expected: Vec<&'static str> },
    #[error("failed to verify signature: {0}")]
    Signature(#[from] KeysError),
}

impl Verifier {
    /// Claims of a token that is valid at `now`, the time since the Unix epoch. Checks the claims first, so
    /// that an invalid token does not cause a request for keys.
    ///
    /// Upstream: oidc.IDTokenVerifier.Verify
    pub(super) async fn verify<'a>(&self, jwt: &'a Jwt<'_>, now: Duration) -> Result<&'a Value, VerifyError> {
        let claims = IdToken::read(jwt.unverified_payload())?;
        claims.check_sources()?;
        if unverified_issuer(jwt) != self.issuer {
            return Err(VerifyError::Issuer {
                expected: self.issuer.clone(),
                found: claims.issuer.to_owned(),
            });
        }
        self.check_audiences(&claims.audiences)?;
        check_times(claims.expires, claims.not_before, now)?;

        self.check_algorithm(jwt)?;
        self.keys.verify(jwt, &self.algorithms).await?;

        Ok(jwt.unverified_claims())
    }

    fn check_audiences(&self, found: &[&str]) -> Result<(), VerifyError> {
        if self.audiences.iter().any(|audience| found.contains(&audience.as_str())) {
            return Ok(());
        }

        let found = found.iter().copied().map(str::to_owned).collect();
        Err(VerifyError::Audience { expected: self.audiences.clone(), found })
    }

    fn check_algorithm(&self, jwt: &Jwt<'_>) -> Result<(), VerifyError> {
        if jwt.algorithm().is_some_and(|algorithm| self.algorithms.contains(&algorithm)) {
            return Ok(());
        }

        let expected = self.algorithms.iter().copied().map(Algorithm::name).collect();
        Err(VerifyError::Algorithm { expected })
    }
}

fn check_times(expires: Option<i64>, not_before: Option<i64>, now: Duration) -> Result<(), VerifyError> {
    // A token without `exp` has expired at Go's zero time.
    let expires = expires.unwrap_or_else(|| Time::ZERO.unix());
    if is_before(expires, now) {
        return Err(VerifyError::Expired(Time::from_unix(expires)));
    }

    if not_before.is_some_and(|start| is_after(start, now + LEEWAY)) {
        return Err(VerifyError::NotValidYet);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn leeway_is_for_tokens_that_are_not_valid_yet() {
        let check = |expires, not_before, milliseconds| {
            check_times(expires, not_before, Duration::from_millis(milliseconds))
                .map_err(|error| error.to_string())
        };

        assert_eq!(check(Some(1000), None, 1_000_000), Ok(()));
        assert_eq!(
            check(Some(1000), None, 1_000_001),
            Err("oidc: token is expired (Token Expiry: 1970-01-01T00:16:40Z)".to_owned())
        );
        assert!(check(None, None, 0).is_err());

        assert_eq!(check(Some(1000), Some(160), 100_000), Ok(()));
        assert!(check(Some(1000), Some(161), 100_000).is_err());
    }
}
