//! Bearer tokens: `Authorization: Bearer TOKEN`.
//!
//! Upstream: bearertoken.AuthenticateRequest
//!
//! Browsers can't set that header for a WebSocket, so they offer the token as an extra subprotocol.
//!
//! Upstream: websocket.ProtocolAuthenticator

use super::{Rejected, jwt};
use http::HeaderMap;
use http::header::AUTHORIZATION;
use pintle_context::{Warnings, header_text};
use pintle_transport::websocket;
use std::borrow::Cow;

const SCHEME: &[u8] = b"bearer ";

/// Prefix of the subprotocol with the token, which follows in unpadded base64url.
pub const TOKEN_PROTOCOL: &str = "base64url.bearer.authorization.k8s.io.";
const EXTRA_SPACE: &str =
    "the provided Authorization header contains extra space before the bearer token, and is ignored";

/// Bearer token of a request. Bytes that are not UTF-8 are replaced, so that no such token is valid.
pub(super) fn token<'a>(headers: &'a HeaderMap, warnings: &Warnings) -> Option<Cow<'a, str>> {
    let value = headers.get(AUTHORIZATION)?.as_bytes().trim_ascii();
    let extra_space = b"bearer  ";
    if value.get(..extra_space.len()).is_some_and(|start| start.eq_ignore_ascii_case(extra_space)) {
        warnings.add(EXTRA_SPACE);
    }

    token_of(value).map(header_text)
}

/// Token after `Bearer` and exactly one space. The rest of the value is ignored.
pub(super) fn token_of(value: &[u8]) -> Option<&[u8]> {
    let (scheme, rest) = value.trim_ascii().split_at_checked(SCHEME.len())?;
    if !scheme.eq_ignore_ascii_case(SCHEME) {
        return None;
    }

    let length = memchr::memchr(b' ', rest).unwrap_or(rest.len());
    if length == 0 { None } else { Some(&rest[..length]) }
}

/// Token in the offered subprotocols.
pub(super) fn websocket_token(headers: &HeaderMap) -> Result<Option<String>, Rejected> {
    let offered = websocket::protocols(headers);
    let (encoded, others): (Vec<_>, Vec<_>) =
        offered.iter().partition(|protocol| protocol.starts_with(TOKEN_PROTOCOL));

    let encoded = match encoded[..] {
        [] => return Ok(None),
        [protocol] => &protocol[TOKEN_PROTOCOL.len()..],
        _ => return Err(Rejected::Subprotocol("multiple tokens")),
    };

    let token = jwt::decode(encoded).ok_or(Rejected::Subprotocol("the token is not unpadded base64url"))?;
    let token = String::from_utf8(token).map_err(|_| Rejected::Subprotocol("the token is not UTF-8"))?;

    if token.is_empty() {
        return Ok(None);
    }
    if others.is_empty() {
        return Err(Rejected::Subprotocol("missing additional subprotocol for the response"));
    }
    Ok(Some(token))
}

#[cfg(test)]
mod tests {
    use super::*;
    use http::HeaderValue;

    #[test]
    fn token_is_second_word_of_header() {
        for (value, want) in [
            ("Bearer abc", Some("abc")),
            ("  bEARER abc  ", Some("abc")),
            ("Bearer abc def", Some("abc")),
            ("Bearer  abc", None),
            ("Bearer", None),
            ("Bearerabc def", None),
            ("Bearer\tabc", None),
            ("Basic abc", None),
            ("", None),
        ] {
            assert_eq!(token_of(value.as_bytes()), want.map(str::as_bytes), "{value:?}");
        }
    }

    #[test]
    fn token_is_read_from_offered_subprotocols() {
        // `a-token`, a byte that is not UTF-8, and nothing.
        let [good, binary, empty] = ["YS10b2tlbg", "_w", ""].map(|text| format!("{TOKEN_PROTOCOL}{text}"));
        let token = |upgrade: &'static str, protocols: String| {
            let mut headers = HeaderMap::new();
            headers.insert("connection", HeaderValue::from_static("Upgrade"));
            headers.insert("upgrade", HeaderValue::from_static(upgrade));
            headers.insert("sec-websocket-protocol", protocols.parse().unwrap());
            websocket_token(&headers).map_err(|rejected| rejected.to_string())
        };

        assert_eq!(token("websocket", format!("{good}, v4.channel.k8s.io")), Ok(Some("a-token".to_owned())));
        assert_eq!(token("websocket", format!("{empty}, v4.channel.k8s.io")), Ok(None));
        assert_eq!(token("websocket", "v4.channel.k8s.io".to_owned()), Ok(None));
        assert_eq!(token("SPDY/3.1", format!("{good}, v4.channel.k8s.io")), Ok(None));

        for rejected in
            [good.clone(), format!("{binary}, x"), format!("{good}, {good}, x"), format!("{good}=, x")]
        {
            assert!(token("websocket", rejected.clone()).is_err(), "{rejected}");
        }
    }
}
