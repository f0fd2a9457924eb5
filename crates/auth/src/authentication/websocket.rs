//! Bearer tokens in WebSocket subprotocols, for browsers, which can't set an `Authorization` header. The
//! client offers the token as an extra subprotocol.
//!
//! Upstream: websocket.ProtocolAuthenticator

use super::{Rejected, jwt};
use http::HeaderMap;
use pintle_transport::websocket;

/// Prefix of the subprotocol with the token, which follows in unpadded base64url.
pub const TOKEN_PROTOCOL: &str = "base64url.bearer.authorization.k8s.io.";

/// Token in the offered subprotocols.
pub(super) fn token(headers: &HeaderMap) -> Result<Option<String>, Rejected> {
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
    fn token_is_read_from_offered_subprotocols() {
        // `a-token`, a byte that is not UTF-8, and nothing.
        let [good, binary, empty] = ["YS10b2tlbg", "_w", ""].map(|text| format!("{TOKEN_PROTOCOL}{text}"));
        let token = |upgrade: &'static str, protocols: String| {
            let mut headers = HeaderMap::new();
            headers.insert("connection", HeaderValue::from_static("Upgrade"));
            headers.insert("upgrade", HeaderValue::from_static(upgrade));
            headers.insert("sec-websocket-protocol", protocols.parse().unwrap());
            super::token(&headers).map_err(|rejected| rejected.to_string())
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
