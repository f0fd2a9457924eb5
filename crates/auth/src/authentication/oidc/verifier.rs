//! Verification of tokens.

use super::id_token::IdToken;
use super::issuer;
use super::remote_keys::RemoteKeys;
use crate::authentication::jwt::{Algorithm, Jwt, is_after, is_before};
use crate::authentication::token::quoted;
use pintle_meta::field::go_quote;
use pintle_meta::{Value, time};
use std::time::Duration;

/// Difference that clocks may have for tokens that are not valid yet. There is none for those that have expired.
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

impl Verifier {
    /// Claims of a token that is valid at `now`, the time since the Unix epoch. Checks the claims first, so that an invalid
    /// token does not cause a request for keys.
    ///
    /// Upstream: oidc.IDTokenVerifier.Verify
    pub(super) async fn verify<'a>(&self, jwt: &'a Jwt<'_>, now: Duration) -> Result<&'a Value, String> {
        let claims = IdToken::read(jwt.unverified_payload())
            .map_err(|error| format!("oidc: failed to unmarshal claims: {error}"))?;
        claims.check_sources()?;
        if issuer(jwt) != self.issuer {
            return Err(format!(
                "oidc: id token issued by a different provider, expected {} got {}",
                go_quote(&self.issuer),
                go_quote(claims.issuer)
            ));
        }
        if !self.audiences.iter().any(|audience| claims.audiences.contains(&audience.as_str())) {
            let (expected, found) = (quoted(&self.audiences), quoted(&claims.audiences));
            return Err(format!("oidc: expected audience in {expected} got {found}"));
        }
        check_times(claims.expires, claims.not_before, now)?;
        if !jwt.algorithm().is_some_and(|algorithm| self.algorithms.contains(&algorithm)) {
            let names: Vec<&str> = self.algorithms.iter().copied().map(Algorithm::name).collect();
            let expected = quoted(&names);
            return Err(format!("oidc: id token signed with unsupported algorithm, expected {expected}"));
        }
        self.keys.verify(jwt, &self.algorithms).await?;
        Ok(jwt.unverified_claims())
    }
}

fn check_times(expires: Option<i64>, not_before: Option<i64>, now: Duration) -> Result<(), String> {
    let expires = expires.unwrap_or_else(|| time::Time::ZERO.unix());
    if is_before(expires, now) {
        let expires = time::Time::from_unix(expires);
        return Err(format!("oidc: token is expired (Token Expiry: {expires})"));
    }
    if not_before.is_some_and(|start| is_after(start, now + LEEWAY)) {
        return Err("oidc: current time before the nbf (not before) time".to_owned());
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
