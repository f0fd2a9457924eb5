//! Settings of the HTTPS port: how it is opened, what it offers, and under which name clients know it.

use super::Config;
use http::HeaderValue;
use pintle_meta::regexp::Regexp;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Settings of the HTTPS port. The defaults are those of kube-apiserver, except that `profiling` is off.
#[derive(Clone, Debug, Default)]
pub struct ServingConfig {
    /// Whether `/debug/pprof` is served.
    pub profiling: bool,
    /// Whether the version of the server lacks the suffix `+pintle`.
    pub plain_git_version: bool,
    /// Values of all flags by name, for `/flagz`. They contain no secrets.
    pub flags: BTreeMap<&'static str, String>,
    /// Host, with or without a port, at which clients outside of the cluster reach the server; `None` for the
    /// advertised address.
    pub external_hostname: Option<String>,
    /// Port that is published to the cluster, if it is not the listening one.
    pub advertise_port: Option<u16>,
    /// Whether other processes may listen on the same address and port (`SO_REUSEPORT`).
    pub share_port: bool,
    /// Whether only HTTP/1.1 is served.
    pub disable_http2: bool,
    /// Key exchanges of TLS by IANA number; empty for the default ones.
    pub key_exchanges: Vec<u16>,
    /// Value of the header `Strict-Transport-Security`.
    pub strict_transport_security: Option<HeaderValue>,
    /// Origins of web pages that may read responses. The expressions are valid.
    pub cors_origins: Arc<[Regexp]>,
    /// Limits of concurrent requests.
    pub concurrency: super::ConcurrencyConfig,
}

impl Config {
    /// Port at which members of the cluster reach a server that listens on `listening_port`.
    pub fn advertised_port(&self, listening_port: u16) -> u16 {
        self.serving.advertise_port.unwrap_or(listening_port)
    }

    /// `host:port` in discovery documents, for a server that listens on `listening_port`.
    ///
    /// Upstream: genericapiserver.Config.ExternalAddress
    pub fn external_address(&self, listening_port: u16) -> String {
        let port = self.advertised_port(listening_port);
        match &self.serving.external_hostname {
            Some(host) => with_default_port(host, port),
            None => with_default_port(&self.advertise_address.to_string(), port),
        }
    }
}

fn with_default_port(host: &str, port: u16) -> String {
    let is_bare_ipv6 = !host.starts_with('[') && host.matches(':').count() > 1;
    if is_bare_ipv6 {
        return format!("[{host}]:{port}");
    }

    let has_port = host.contains(':') && !host.ends_with(']');
    if has_port { host.to_owned() } else { format!("{host}:{port}") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn port_is_added_unless_the_host_has_one() {
        for (host, address) in [
            ("api.example.com", "api.example.com:6443"),
            ("api.example.com:443", "api.example.com:443"),
            ("192.0.2.1", "192.0.2.1:6443"),
            ("2001:db8::1", "[2001:db8::1]:6443"),
            ("[2001:db8::1]", "[2001:db8::1]:6443"),
            ("[2001:db8::1]:443", "[2001:db8::1]:443"),
        ] {
            assert_eq!(with_default_port(host, 6443), address);
        }
    }
}
