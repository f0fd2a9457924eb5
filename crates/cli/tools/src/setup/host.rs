//! The address or name of a machine. It goes into URLs, file names and settings, so only a valid one can be made.

use pintle_meta::names::dns1123_subdomain;
use pintle_meta::net::is_global_unicast;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::net::IpAddr;
use std::num::NonZeroU16;
use std::str::FromStr;

pub(super) const CLIENT_PORT: u16 = 2379;
pub(super) const PEER_PORT: u16 = 2380;
pub(super) const METRICS_PORT: u16 = 2381;
pub(super) const API_PORT: u16 = 6443;
const HTTPS_PORT: u16 = 443;

/// A longer name would not fit into that of a file.
const NAME_LENGTH_MAX: usize = 200;

/// In its canonical form, so that two spellings are equal.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub(super) enum Host {
    Address(IpAddr),
    Name(String),
}

/// Where clients reach the API servers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Endpoint {
    pub(super) host: Host,
    pub(super) port: u16,
}

impl Host {
    pub(super) fn with_port(&self, port: u16) -> String {
        pintle_transport::authority(&self.to_string(), &port.to_string())
    }

    pub(super) fn url(&self, port: u16) -> String {
        format!("https://{}", self.with_port(port))
    }

    /// For names of members and files. scp would take a colon for the end of a host.
    pub(super) fn label(&self) -> String {
        self.to_string().replace(':', "_")
    }

    pub(super) fn address(&self) -> Option<IpAddr> {
        match self {
            Host::Address(address) => Some(*address),
            Host::Name(_) => None,
        }
    }

    pub(super) fn is_loopback(&self) -> bool {
        match self {
            Host::Address(address) => address.is_loopback(),
            Host::Name(name) => name == "localhost",
        }
    }
}

/// For messages.
pub(super) fn listed<'a>(hosts: impl IntoIterator<Item = &'a Host>) -> String {
    Vec::from_iter(hosts.into_iter().map(Host::to_string)).join(", ")
}

impl FromStr for Host {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Host, &'static str> {
        let text = text.trim();
        let bare = text.strip_prefix('[').and_then(|text| text.strip_suffix(']')).unwrap_or(text);
        if let Ok(address) = bare.parse::<IpAddr>() {
            let address = address.to_canonical();
            if !is_global_unicast(address) && !address.is_loopback() {
                return Err("other machines can't connect to this address");
            }
            return Ok(Host::Address(address));
        }

        let name = text.strip_suffix('.').unwrap_or(text).to_ascii_lowercase();
        if name.is_empty() {
            return Err("a name is missing; separate the names by commas or by spaces, but not by both");
        }
        if name.contains(':') {
            return Err("expected an IP address or DNS name without a port or a scheme, such as 10.0.0.1");
        }
        if is_mistyped_address(&name) {
            return Err("this looks like a mistyped IP address; expected one such as 10.0.0.1");
        }
        if name.len() > NAME_LENGTH_MAX || !dns1123_subdomain(&name).is_empty() {
            return Err("expected one IP address or DNS name, such as 10.0.0.1 or a.example.com");
        }
        Ok(Host::Name(name))
    }
}

/// Whether a name ends with a number, as no domain does, or is an IPv4 address but for one part, as `10.0.0.l` is.
fn is_mistyped_address(name: &str) -> bool {
    let is_number = |label: &&str| label.parse::<u64>().is_ok();
    let labels = Vec::from_iter(name.split('.'));
    labels.last().is_some_and(is_number) || (labels.len() == 4 && labels[..3].iter().all(is_number))
}

impl FromStr for Endpoint {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Endpoint, &'static str> {
        const EXPECTED: &str = "expected a host and an optional port, such as api.example.com:443 or https://api.example.com:443";
        // As for kubectl, a URL without a port has that of HTTPS.
        let (text, port) = match text.strip_prefix("https://") {
            Some(authority) => (authority.trim_end_matches('/'), HTTPS_PORT),
            None => (text, API_PORT),
        };
        let alone = text.parse().map(|host| Endpoint { host, port });
        let Some((host, port)) = text.rsplit_once(':').filter(|_| alone.is_err()) else { return alone };
        let port: NonZeroU16 = port.parse().map_err(|_| EXPECTED)?;
        Ok(Endpoint { host: host.parse().map_err(|_| EXPECTED)?, port: port.get() })
    }
}

impl fmt::Display for Host {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Host::Address(address) => address.fmt(formatter),
            Host::Name(name) => name.fmt(formatter),
        }
    }
}

impl TryFrom<String> for Host {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Host, &'static str> {
        text.parse()
    }
}

impl From<Host> for String {
    fn from(host: Host) -> String {
        host.to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn endpoint_may_be_a_url() {
        for (text, port) in
            [("a.example.com", 6443), ("https://a.example.com", 443), ("https://a.example.com:8443/", 8443)]
        {
            assert_eq!(text.parse(), Ok(Endpoint { host: Host::Name("a.example.com".to_owned()), port }));
        }
        assert!("http://a.example.com".parse::<Endpoint>().is_err());
    }

    #[test]
    fn mistyped_address_is_no_name() {
        for text in ["10.0.0.l", "10.0.O.1", "10.0.0.256"] {
            assert!(text.parse::<Host>().unwrap_err().contains("mistyped IP address"), "{text}");
        }
        assert!("10.0.0.1.example.com".parse::<Host>().is_ok());
    }
}
