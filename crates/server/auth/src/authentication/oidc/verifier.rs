//! Verification of tokens.

use super::remote_keys::{KeysError, RemoteKeys};
use super::unverified_issuer;
use crate::authentication::jwt::{Algorithm, InvalidClaim, Json, Jwt, go_seconds, is_after, is_before};
use crate::authentication::token::quoted;
use pintle_meta::Value;
use pintle_meta::field::go_quote;
use pintle_meta::time::Time;
use pintle_meta::value::parse;
use std::collections::{HashMap, HashSet};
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

impl VerifyError {
    /// Whether it is not known if the token is valid.
    pub(super) fn is_failure(&self) -> bool {
        matches!(self, VerifyError::Signature(KeysError::Fetch(_) | KeysError::Decode))
    }
}

/// Unix time at which a verified token ends.
pub(super) fn expiry(jwt: &Jwt<'_>) -> Option<i64> {
    IdToken::read(jwt.unverified_payload()).ok()?.expires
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

/// Claims that decide whether a token is valid. Times are Unix times. They are decoded as Go's encoding/json does: the
/// case of names is ignored, every duplicate must be valid, and the last one counts.
///
/// Upstream: oidc.idToken
#[derive(Debug, Default, PartialEq, Eq)]
struct IdToken<'a> {
    issuer: &'a str,
    audiences: Vec<&'a str>,
    expires: Option<i64>,
    not_before: Option<i64>,
    /// Name of the source of each distributed claim.
    claim_names: HashMap<&'a str, &'a str>,
    claim_sources: HashSet<&'a str>,
}

/// Distributed claim without a source.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum SourceError {
    #[error("oidc: failed to obtain source from claim name")]
    Unnamed,
    #[error("oidc: source does not exist")]
    Unknown,
}

impl<'a> IdToken<'a> {
    fn read(claims: &'a Json) -> Result<IdToken<'a>, InvalidClaim> {
        let text = |name: &'static str| claims.text_field(name).ok_or(InvalidClaim(name));
        let mut token = IdToken { issuer: text("iss")?, ..IdToken::default() };

        // These are not used, but must have the right type.
        for name in ["sub", "nonce", "at_hash"] {
            text(name)?;
        }

        for value in claims.field("aud") {
            token.audiences = audiences(value).ok_or(InvalidClaim("aud"))?;
        }

        for value in claims.field("iat") {
            time(value).ok_or(InvalidClaim("iat"))?;
        }
        for value in claims.field("exp") {
            token.expires = Some(time(value).ok_or(InvalidClaim("exp"))?);
        }
        // Only this time is a pointer in Go, and can be null.
        for value in claims.field("nbf") {
            token.not_before = time(value);
            if token.not_before.is_none() && !value.is_null() {
                return Err(InvalidClaim("nbf"));
            }
        }

        for value in claims.field("_claim_names") {
            token.read_claim_names(value).ok_or(InvalidClaim("_claim_names"))?;
        }
        for value in claims.field("_claim_sources") {
            token.read_claim_sources(value).ok_or(InvalidClaim("_claim_sources"))?;
        }
        Ok(token)
    }

    /// Checks that every distributed claim has a source.
    fn check_sources(&self) -> Result<(), SourceError> {
        for source in self.claim_names.values() {
            if source.is_empty() {
                return Err(SourceError::Unnamed);
            }
            if !self.claim_sources.contains(source) {
                return Err(SourceError::Unknown);
            }
        }
        Ok(())
    }

    fn read_claim_names(&mut self, names: &'a Json) -> Option<()> {
        if names.is_null() {
            self.claim_names.clear();
            return Some(());
        }

        let Json::Object(names) = names else { return None };
        for (claim, source) in names {
            self.claim_names.insert(claim.as_str(), source.as_text()?);
        }
        Some(())
    }

    fn read_claim_sources(&mut self, sources: &'a Json) -> Option<()> {
        if sources.is_null() {
            self.claim_sources.clear();
            return Some(());
        }

        let Json::Object(sources) = sources else { return None };
        for (name, source) in sources {
            if !matches!(source, Json::Object(_) | Json::Scalar(Value::Null)) {
                return None;
            }
            source.text_field("endpoint")?;
            source.text_field("access_token")?;

            self.claim_sources.insert(name.as_str());
        }
        Some(())
    }
}

/// Upstream: oidc.audience.UnmarshalJSON
fn audiences(value: &Json) -> Option<Vec<&str>> {
    match value {
        Json::List(items) => items.iter().map(Json::as_text).collect(),
        one => Some(vec![one.as_text()?]),
    }
}

/// A number, or a string that contains nothing but a JSON number.
///
/// Upstream: oidc.jsonTime.UnmarshalJSON
fn time(value: &Json) -> Option<i64> {
    match value {
        Json::Scalar(Value::String(text)) if text.trim() == text.as_str() => {
            go_seconds(&parse(text.as_bytes()).ok()?)
        }
        Json::Scalar(number) => go_seconds(number),
        Json::Object(_) | Json::List(_) => None,
    }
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

    fn claims(members: &str) -> Json {
        Json::parse(format!("{{{members}}}").as_bytes()).unwrap()
    }

    #[test]
    fn claims_that_go_can_not_decode_are_rejected() {
        for (members, name) in [
            (r#""iat":null"#, "iat"),
            (r#""IAT":true"#, "iat"),
            (r#""iat":"x","iat":1"#, "iat"),
            (r#""exp":null"#, "exp"),
            (r#""exp":"inf""#, "exp"),
            (r#""exp":"+1""#, "exp"),
            (r#""exp":" 1""#, "exp"),
            (r#""exp":"\"1\"""#, "exp"),
            (r#""nbf":"NaN""#, "nbf"),
            (r#""nonce":1"#, "nonce"),
            (r#""at_hash":{}"#, "at_hash"),
            (r#""\u017fub":1"#, "sub"),
            (r#""aud":["a",1]"#, "aud"),
            (r#""_claim_names":["g"]"#, "_claim_names"),
            (r#""_claim_sources":"a""#, "_claim_sources"),
            (r#""_claim_sources":{"a":{"Endpoint":1}}"#, "_claim_sources"),
        ] {
            assert_eq!(IdToken::read(&claims(members)), Err(InvalidClaim(name)), "{members}");
        }
    }

    #[test]
    fn last_claim_of_any_case_counts() {
        let claims = claims(
            r#""iss":"a","ISS":"b","iss":null,"aud":"a","Aud":["b",null],"exp":99,"EXP":"12.5",
                "nbf":1,"nbf":null,"jti":7"#,
        );

        let expected =
            IdToken { issuer: "b", audiences: vec!["b", ""], expires: Some(12), ..IdToken::default() };
        assert_eq!(IdToken::read(&claims), Ok(expected));
    }

    #[test]
    fn every_claim_name_needs_a_source() {
        let check = |members: &str| IdToken::read(&claims(members)).unwrap().check_sources();
        assert_eq!(check(""), Ok(()));
        assert_eq!(check(r#""_claim_names":{"g":"a"},"_claim_sources":{"a":{}}"#), Ok(()));

        for members in [
            r#""_claim_names":{"g":""}"#,
            r#""_claim_names":{"g":"a"}"#,
            r#""_Claim_Names":{"g":"a"},"_claim_names":{}"#,
            r#""_claim_names":{"g":"a"},"_claim_sources":{"b":{}}"#,
        ] {
            assert!(check(members).is_err(), "{members}");
        }
    }
}
