//! Header filters for proxied requests and responses.

use http::header::{self, HeaderMap, HeaderName, HeaderValue};
use pintle_auth::{FrontProxy, TOKEN_PROTOCOL};
use pintle_transport::ClientConnection;
pub(in crate::request::route) use pintle_transport::websocket::asks_upgrade;

/// Hop-by-hop headers (RFC 9110, section 7.6.1).
const HOP_BY_HOP: [HeaderName; 8] = [
    header::CONNECTION,
    HeaderName::from_static("keep-alive"),
    HeaderName::from_static("proxy-connection"),
    header::PROXY_AUTHENTICATE,
    header::PROXY_AUTHORIZATION,
    header::TE,
    header::TRAILER,
    header::TRANSFER_ENCODING,
];
const FORWARDED_FOR: HeaderName = HeaderName::from_static("x-forwarded-for");
/// Prefix of the headers for impersonation.
const IMPERSONATION: &str = "impersonate-";

/// Returns the headers for the backend, without the credentials and the identity of the user. `front_proxy`
/// has the names of further headers with an identity.
pub(in crate::request::route) fn of_request(
    headers: &HeaderMap,
    front_proxy: &FrontProxy,
    client: &ClientConnection,
    upgrades: bool,
) -> HeaderMap {
    let mut headers = headers.clone();
    headers.remove(header::AUTHORIZATION);
    remove_token_protocol(&mut headers);
    remove_identity(&mut headers, front_proxy);
    if !upgrades {
        remove_hop_by_hop(&mut headers);
        headers.remove(header::UPGRADE);
    }

    append_forwarded_for(&mut headers, client);
    headers
}

fn remove_identity(headers: &mut HeaderMap, front_proxy: &FrontProxy) {
    let is_identity =
        |name: &&HeaderName| name.as_str().starts_with(IMPERSONATION) || front_proxy.has_identity(name);
    let names: Vec<HeaderName> = headers.keys().filter(is_identity).cloned().collect();

    for name in names {
        headers.remove(name);
    }
}

fn append_forwarded_for(headers: &mut HeaderMap, client: &ClientConnection) {
    let address = client.address.ip().to_string();
    let mut hops: Vec<&str> =
        headers.get_all(&FORWARDED_FOR).iter().filter_map(|value| value.to_str().ok()).collect();
    hops.push(&address);

    if let Ok(hops) = HeaderValue::from_str(&hops.join(", ")) {
        headers.insert(FORWARDED_FOR, hops);
    }
}

/// Removes bearer tokens from the offered WebSocket subprotocols.
fn remove_token_protocol(headers: &mut HeaderMap) {
    let offered = headers.get_all(header::SEC_WEBSOCKET_PROTOCOL).iter();
    let offered =
        offered.flat_map(|value| value.as_bytes().split(|byte| *byte == b',')).map(<[u8]>::trim_ascii);
    let (tokens, others): (Vec<&[u8]>, Vec<&[u8]>) =
        offered.partition(|protocol| protocol.starts_with(TOKEN_PROTOCOL.as_bytes()));
    if tokens.is_empty() {
        return;
    }

    match HeaderValue::from_bytes(&others.join(&b", "[..])) {
        Ok(others) if !others.is_empty() => headers.insert(header::SEC_WEBSOCKET_PROTOCOL, others),
        _ => headers.remove(header::SEC_WEBSOCKET_PROTOCOL),
    };
}

/// Removes hop-by-hop headers, including those that `Connection` names.
pub(super) fn remove_hop_by_hop(headers: &mut HeaderMap) {
    let named: Vec<HeaderName> = headers
        .get_all(header::CONNECTION)
        .iter()
        .filter_map(|value| value.to_str().ok())
        .flat_map(|text| text.split(','))
        .filter_map(|name| name.trim().parse().ok())
        .collect();

    for name in named.iter().chain(&HOP_BY_HOP) {
        headers.remove(name);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Arc;

    #[test]
    fn credentials_and_hop_by_hop_headers_are_not_forwarded() {
        let client = ClientConnection {
            address: ([10, 0, 0, 7], 1).into(),
            certificate: Arc::default(),
            last_token: None,
            cpu: Default::default(),
            draining: tokio_util::sync::CancellationToken::new(),
            goaway: tokio_util::sync::CancellationToken::new(),
            handover: Default::default(),
            last_request: Default::default(),
            unsent_changes: Arc::default(),
            opened: tokio::time::Instant::now(),
            last_heartbeat: Arc::default(),
        };
        let front_proxy = FrontProxy::new(&pintle_config::FrontProxyConfig {
            username_headers: vec!["X-SSO-User".to_owned()],
            extra_prefixes: vec!["X-SSO-Extra-".to_owned()],
            ..pintle_config::FrontProxyConfig::default()
        });

        let mut headers = HeaderMap::new();
        for (name, value) in [
            ("authorization", "Bearer x"),
            ("x-remote-user", "me"),
            ("x-remote-extra-scope", "all"),
            ("x-sso-user", "me"),
            ("x-sso-extra-scope", "all"),
            ("impersonate-user", "you"),
            ("connection", "Upgrade, x-hop"),
            ("upgrade", "websocket"),
            ("x-hop", "1"),
            ("x-forwarded-for", "10.0.0.1"),
            ("accept", "*/*"),
            ("sec-websocket-protocol", "base64url.bearer.authorization.k8s.io.YQ, v4.channel.k8s.io"),
        ] {
            headers.insert(name, HeaderValue::from_static(value));
        }
        assert!(asks_upgrade(&headers));

        let names = |headers: &HeaderMap| {
            let mut names: Vec<String> = headers.keys().map(ToString::to_string).collect();
            names.sort();
            names.join(" ")
        };

        let plain = of_request(&headers, &front_proxy, &client, false);
        assert_eq!(names(&plain), "accept sec-websocket-protocol x-forwarded-for");
        assert_eq!(plain["x-forwarded-for"], "10.0.0.1, 10.0.0.7");
        assert_eq!(plain["sec-websocket-protocol"], "v4.channel.k8s.io");

        let upgrade = of_request(&headers, &front_proxy, &client, true);
        assert_eq!(names(&upgrade), "accept connection sec-websocket-protocol upgrade x-forwarded-for x-hop");
    }
}
