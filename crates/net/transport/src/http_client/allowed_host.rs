//! The hosts that the copy of a cluster may connect to. Its objects name the servers of the original.

use super::dialer::{Endpoint, authority};
use crate::Egress;
use http::uri::Authority;
use std::io;
use std::str::FromStr;

/// `HOST`, `HOST:PORT`, or either of them followed by `=HOST:PORT`.
#[derive(Clone, Debug)]
pub struct AllowedHost {
    host: String,
    /// `None` allows all ports.
    port: Option<u16>,
    /// Where the connections go in place of the host.
    stand_in: Option<Endpoint>,
}

impl FromStr for AllowedHost {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<AllowedHost, &'static str> {
        const EXPECTED: &str =
            "expected HOST, HOST:PORT or HOST=HOST:PORT, such as hook.shop.svc=127.0.0.1:9443";

        let (allowed, stand_in) = match text.split_once('=') {
            Some((allowed, stand_in)) => {
                let Some((host, Some(port))) = split_port(stand_in) else { return Err(EXPECTED) };
                (allowed, Some((host, port)))
            }
            None => (text, None),
        };
        let (host, port) = split_port(allowed).ok_or(EXPECTED)?;
        Ok(AllowedHost { host, port, stand_in })
    }
}

fn split_port(text: &str) -> Option<(String, Option<u16>)> {
    let parsed = Authority::from_str(text).ok()?;
    let host = parsed.host();
    if host.is_empty() || host.contains(['*', ',']) {
        return None;
    }

    // A mistake in the port must not allow all ports.
    let port = match text.strip_prefix(host)? {
        "" => None,
        rest => Some(rest.strip_prefix(':')?.parse().ok()?),
    };
    Some((host.trim_matches(['[', ']']).to_owned(), port))
}

impl Egress {
    /// Checks a host by its name, so that not even a DNS query leaves for a refused one. Returns the address that stands
    /// in for the host, if there is one.
    ///
    /// # Errors
    /// If this is the egress of a copy, and the user has not allowed the host.
    pub fn permit(&self, host: &str, port: u16) -> io::Result<Option<(String, u16)>> {
        let Egress::Only(hosts) = self else { return Ok(None) };
        let mut named = hosts.iter().filter(|allowed| allowed.host.eq_ignore_ascii_case(host));
        match named.find(|allowed| allowed.port.is_none_or(|allowed| allowed == port)) {
            Some(allowed) => Ok(allowed.stand_in.clone()),
            None => Err(io::Error::other(format!(
                "this copy of a cluster does not connect to {} without --allow-address",
                authority(host, &port.to_string())
            ))),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_named_hosts_and_ports_are_permitted() {
        let egress =
            Egress::Only(["a.svc=[::1]:9443", "b:443", "[fd00::1]"].map(|text| text.parse().unwrap()).into());
        assert_eq!(egress.permit("A.svc", 1).unwrap(), Some(("::1".to_owned(), 9443)));
        assert_eq!(egress.permit("b", 443).unwrap(), None);
        assert_eq!(egress.permit("fd00::1", 1).unwrap(), None);
        for (host, port) in [("b", 444), ("x.a.svc", 1), ("::1", 9443)] {
            assert!(egress.permit(host, port).is_err(), "{host}");
        }

        for text in ["", "*", "a:", "a:99999", "a=b", "u@a", "https://a", "10.0.0.0/8"] {
            assert!(text.parse::<AllowedHost>().is_err(), "{text}");
        }
    }
}
