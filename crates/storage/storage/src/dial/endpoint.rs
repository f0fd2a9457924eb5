//! Endpoints of members, in the format of kube-apiserver's `--etcd-servers`.

use std::fmt;
use std::path::PathBuf;

use http::Uri;

use super::error::ConfigError;

/// Endpoint of a member.
#[derive(Clone, Debug)]
pub struct Endpoint {
    /// URL as configured, for messages.
    text: Box<str>,
    /// Address to connect to.
    pub target: EndpointTarget,
    /// Scheme and authority of requests.
    pub origin: Uri,
}

/// Address to connect to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum EndpointTarget {
    /// TCP address.
    Tcp {
        /// Host name or IP address, without brackets.
        host: Box<str>,
        /// Port.
        port: u16,
        /// Whether to use TLS.
        tls: bool,
    },
    /// Unix domain socket.
    Unix {
        /// Path of the socket.
        path: PathBuf,
        /// Name that the certificate of the member must have; `None` without TLS.
        server_name: Option<Box<str>>,
    },
}

impl Endpoint {
    /// Parses an endpoint.
    ///
    /// # Errors
    /// [`ConfigError::Endpoint`].
    pub fn parse(endpoint: &str) -> Result<Endpoint, ConfigError> {
        parse(endpoint)
            .map(|(target, origin)| Endpoint { text: endpoint.into(), target, origin })
            .map_err(|reason| ConfigError::Endpoint { endpoint: endpoint.to_owned(), reason })
    }

    /// Whether the endpoint uses TLS.
    pub fn uses_tls(&self) -> bool {
        matches!(
            self.target,
            EndpointTarget::Tcp { tls: true, .. } | EndpointTarget::Unix { server_name: Some(_), .. }
        )
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.text.fmt(f)
    }
}

fn parse(endpoint: &str) -> Result<(EndpointTarget, Uri), &'static str> {
    if let Some((scheme @ ("unix" | "unixs"), path)) = endpoint.split_once("://") {
        return parse_socket(path, scheme == "unixs");
    }

    let uri: Uri = endpoint.parse().map_err(|_| "invalid URL")?;
    let tls = match uri.scheme_str() {
        Some("http") => false,
        Some("https") => true,
        _ => return Err("must start with http://, https://, unix:// or unixs://"),
    };

    let authority = uri.authority().ok_or("missing host")?;
    if authority.as_str().contains('@') || uri.path() != "/" || uri.query().is_some() {
        return Err("must only contain scheme, host and port");
    }

    let port = authority.port_u16().ok_or("missing port")?;
    let host = authority.host().trim_start_matches('[').trim_end_matches(']');
    if host.is_empty() {
        return Err("missing host");
    }

    Ok((EndpointTarget::Tcp { host: host.into(), port, tls }, uri.clone()))
}

/// With TLS, the name of the server is that of the file, without a port.
///
/// Upstream: endpoint.translateEndpoint
fn parse_socket(path: &str, tls: bool) -> Result<(EndpointTarget, Uri), &'static str> {
    if path.is_empty() {
        return Err("missing socket path");
    }
    if !tls {
        return Ok((
            EndpointTarget::Unix { path: path.into(), server_name: None },
            Uri::from_static("http://localhost"),
        ));
    }

    let file = path.rsplit_once('/').map_or(path, |(_, file)| file);
    let host = file.rsplit_once(':').map_or(file, |(host, _)| host);
    let target = EndpointTarget::Unix { path: path.into(), server_name: Some(host.into()) };
    Ok((target, Uri::from_static("https://localhost")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn endpoints_of_kube_apiserver_are_accepted() {
        let tcp = |host: &str, port, tls| EndpointTarget::Tcp { host: host.into(), port, tls };
        let unix = |path: &str, name: Option<&str>| EndpointTarget::Unix {
            path: path.into(),
            server_name: name.map(Into::into),
        };
        let cases = [
            ("http://127.0.0.1:2379", tcp("127.0.0.1", 2379, false)),
            ("https://etcd-0.etcd:2379/", tcp("etcd-0.etcd", 2379, true)),
            ("https://[::1]:2379", tcp("::1", 2379, true)),
            ("unix:///run/pintle/etcd.sock", unix("/run/pintle/etcd.sock", None)),
            ("unix://etcd.sock", unix("etcd.sock", None)),
            ("unixs:///run/etcd.sock", unix("/run/etcd.sock", Some("etcd.sock"))),
            ("unixs://localhost:2379", unix("localhost:2379", Some("localhost"))),
        ];

        for (endpoint, expected) in cases {
            assert_eq!(Endpoint::parse(endpoint).map(|endpoint| endpoint.target), Ok(expected), "{endpoint}");
        }
    }

    #[test]
    fn invalid_endpoints_are_rejected() {
        let endpoints = [
            "",
            "127.0.0.1:2379",
            "ftp://a:1",
            "http://a",
            "http://:2379",
            "http://a:2379/v3",
            "http://me@a:2379",
            "unix://",
            "http://a:99999",
        ];
        for endpoint in endpoints {
            assert!(Endpoint::parse(endpoint).is_err(), "{endpoint}");
        }
    }
}
