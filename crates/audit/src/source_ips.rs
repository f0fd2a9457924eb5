//! Addresses from which a request came.

use http::{HeaderMap, HeaderName};
use pintle_meta::net::parse_ip;
use std::net::IpAddr;

const FORWARDED_FOR: HeaderName = HeaderName::from_static("x-forwarded-for");
const REAL_IP: HeaderName = HeaderName::from_static("x-real-ip");

/// Addresses in `X-Forwarded-For` and `X-Real-Ip`, which a client can choose, and that of the connection at
/// the end.
///
/// Upstream: net.SourceIPs
pub(super) fn source_ips(headers: &HeaderMap, peer: IpAddr) -> Vec<IpAddr> {
    let text = |name: &HeaderName| headers.get(name)?.to_str().ok();
    let parse = |text: &str| parse_ip(text).map(|address| address.to_canonical());

    let mut found = Vec::new();
    if let Some(forwarded) = text(&FORWARDED_FOR) {
        found.extend(forwarded.split(',').filter_map(|part| parse(part.trim())));
    }
    if let Some(address) = text(&REAL_IP).and_then(parse)
        && !found.contains(&address)
    {
        found.push(address);
    }

    let peer = peer.to_canonical();
    if found.last() != Some(&peer) {
        found.push(peer);
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn address_of_the_connection_is_the_last_one() {
        let seen = |headers: &[(&'static str, &str)]| {
            let headers = headers.iter().map(|(name, value)| {
                (http::HeaderName::from_static(name), http::HeaderValue::from_str(value).unwrap())
            });
            let seen = source_ips(&headers.collect(), "10.0.0.1".parse().unwrap());
            seen.iter().map(ToString::to_string).collect::<Vec<_>>().join(" ")
        };

        assert_eq!(seen(&[]), "10.0.0.1");
        assert_eq!(
            seen(&[("x-forwarded-for", "1.2.3.4, x, 5.6.7.8"), ("x-real-ip", "9.9.9.9")]),
            "1.2.3.4 5.6.7.8 9.9.9.9 10.0.0.1"
        );
        assert_eq!(seen(&[("x-forwarded-for", "1.2.3.4"), ("x-real-ip", "1.2.3.4")]), "1.2.3.4 10.0.0.1");
        assert_eq!(seen(&[("x-forwarded-for", "::ffff:10.0.0.1")]), "10.0.0.1");
    }
}
