//! Registered claims (RFC 7519, section 4.1).

use pintle_meta::Value;
use pintle_meta::time::Time;
use std::time::Duration;

/// Registered claims. Absent texts are "".
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Claims {
    /// `iss`.
    pub issuer: String,
    /// `sub`.
    pub subject: String,
    /// `aud`.
    pub audiences: Vec<String>,
    /// `exp`, in Unix time.
    pub expires: Option<i64>,
    /// `nbf`, in Unix time.
    pub not_before: Option<i64>,
    /// `iat`, in Unix time.
    pub issued_at: Option<i64>,
    /// `jti`.
    pub id: String,
}

/// Claim of a wrong type.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("claim {0:?} has a wrong type")]
pub struct InvalidClaim(pub &'static str);

/// Token that is not valid now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TimeError {
    /// After `exp`.
    Expired,
    /// Before `nbf`.
    NotValidYet,
    /// Before `iat`.
    IssuedInTheFuture,
}

impl Claims {
    /// Reads the registered claims as go-jose does.
    ///
    /// # Errors
    /// If a claim has a wrong type.
    pub fn read(claims: &Value) -> Result<Claims, InvalidClaim> {
        let text = |name| match claims.get(name) {
            None | Some(Value::Null) => Ok(String::new()),
            Some(value) => value.as_str().map(str::to_owned).ok_or(InvalidClaim(name)),
        };

        Ok(Claims {
            issuer: text("iss")?,
            subject: text("sub")?,
            audiences: audiences(claims.get("aud"))?,
            expires: time(claims, "exp")?,
            not_before: time(claims, "nbf")?,
            issued_at: time(claims, "iat")?,
            id: text("jti")?,
        })
    }

    /// Compares the times with the time `now` since the Unix epoch. Clocks may differ by `leeway`. Absent
    /// claims are no limit.
    ///
    /// Upstream: jwt.Claims.ValidateWithLeeway
    ///
    /// # Errors
    /// [`TimeError`].
    pub(crate) fn check_times(&self, now: Duration, leeway: Duration) -> Result<(), TimeError> {
        let earliest = now.saturating_sub(leeway);
        let latest = now.saturating_add(leeway);

        if self.not_before.is_some_and(|time| is_after(time, latest)) {
            Err(TimeError::NotValidYet)
        } else if self.expires.is_some_and(|time| is_before(time, earliest)) {
            Err(TimeError::Expired)
        } else if self.issued_at.is_some_and(|time| is_after(time, latest)) {
            Err(TimeError::IssuedInTheFuture)
        } else {
            Ok(())
        }
    }
}

/// Whether a Unix time in seconds is before `moment`, a time since the Unix epoch.
pub(crate) fn is_before(time: i64, moment: Duration) -> bool {
    time < 0 || Duration::from_secs(time.unsigned_abs()) < moment
}

/// Whether a Unix time in seconds is after `moment`.
pub(crate) fn is_after(time: i64, moment: Duration) -> bool {
    time > 0 && Duration::from_secs(time.unsigned_abs()) > moment
}

/// One audience or a list of them.
fn audiences(claim: Option<&Value>) -> Result<Vec<String>, InvalidClaim> {
    let invalid = InvalidClaim("aud");
    match claim {
        None => Ok(Vec::new()),
        Some(Value::String(one)) => Ok(vec![one.to_string()]),
        Some(Value::List(list)) => {
            list.iter().map(|one| one.as_str().map(str::to_owned).ok_or(invalid)).collect()
        }
        Some(_) => Err(invalid),
    }
}

/// Unix time in seconds.
///
/// Upstream: jwt.NumericDate.UnmarshalJSON
pub(crate) fn time(claims: &Value, name: &'static str) -> Result<Option<i64>, InvalidClaim> {
    match claims.get(name) {
        None | Some(Value::Null) => Ok(None),
        Some(number) => go_seconds(number).map(Some).ok_or(InvalidClaim(name)),
    }
}

/// Unix time of a number, without its fraction. Go counts seconds from the year 1, so that a number which
/// overflows then is in the distant past.
///
/// Upstream: time.Unix
pub(crate) fn go_seconds(number: &Value) -> Option<i64> {
    let seconds = match number {
        Value::Int(seconds) => *seconds,
        Value::Float(seconds) => *seconds as i64,
        _ => return None,
    };

    let overflows = seconds.checked_sub(Time::ZERO.unix()).is_none();
    Some(if overflows { i64::MIN } else { seconds })
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::parse;

    fn read(text: &str) -> Result<Claims, InvalidClaim> {
        Claims::read(&parse(text.as_bytes()).unwrap())
    }

    #[test]
    fn claims_have_types() {
        let claims = read(r#"{"iss":"i","sub":"s","aud":"a","exp":1.5,"nbf":2,"jti":null}"#).unwrap();
        assert_eq!(claims.issuer.as_str(), "i");
        assert_eq!(claims.audiences, vec!["a".to_owned()]);
        assert_eq!(claims.expires, Some(1));
        assert_eq!(claims.not_before, Some(2));
        assert_eq!(claims.issued_at, None);

        assert_eq!(read(r#"{"aud":["a","b"]}"#).unwrap().audiences, ["a", "b"]);

        for (text, name) in [
            (r#"{"iss":1}"#, "iss"),
            (r#"{"iss":["i"]}"#, "iss"),
            (r#"{"aud":["a",1]}"#, "aud"),
            (r#"{"aud":{}}"#, "aud"),
            (r#"{"aud":null}"#, "aud"),
            (r#"{"exp":"1"}"#, "exp"),
        ] {
            assert_eq!(read(text), Err(InvalidClaim(name)), "{text}");
        }
    }

    #[test]
    fn expiry_that_overflows_in_go_has_passed() {
        for expiry in ["1e19", "9223372036854775807", "9223372036800000000"] {
            let claims = read(&r#"{"exp":EXPIRY}"#.replace("EXPIRY", expiry)).unwrap();
            assert_eq!(
                claims.check_times(Duration::ZERO, Duration::ZERO),
                Err(TimeError::Expired),
                "{expiry}"
            );
        }

        assert_eq!(read(r#"{"exp":9e18}"#).unwrap().expires, Some(9_000_000_000_000_000_000));
    }

    #[test]
    fn times_have_a_leeway() {
        let claims = read(r#"{"iat":950,"nbf":1000,"exp":2000}"#).unwrap();
        let check =
            |milliseconds| claims.check_times(Duration::from_millis(milliseconds), Duration::from_secs(60));

        assert_eq!(check(939_999), Err(TimeError::NotValidYet));
        assert_eq!(check(940_000), Ok(()));
        assert_eq!(check(2_060_000), Ok(()));
        assert_eq!(check(2_060_001), Err(TimeError::Expired));

        let future = read(r#"{"iat":1000}"#).unwrap();
        assert_eq!(
            future.check_times(Duration::from_secs(999), Duration::ZERO),
            Err(TimeError::IssuedInTheFuture)
        );

        assert_eq!(Claims::default().check_times(Duration::ZERO, Duration::ZERO), Ok(()));
    }
}
