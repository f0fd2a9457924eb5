//! Address of a collector, in the syntax of gRPC names: `host:port`, `dns:///host:port` or `unix:///path`.

use pintle_transport::with_client_limits;
use std::time::Duration;
use tonic::transport::{Channel, Endpoint};

/// Address if none is configured, as in kube-apiserver and etcd.
const DEFAULT: &str = "localhost:4317";
/// Port of a name without one, as in gRPC.
const DEFAULT_PORT: u16 = 443;
/// Time limit for connecting.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// Address of a collector.
#[derive(Clone, Debug)]
pub(crate) struct CollectorAddress {
    /// URI of the HTTP/2 connection: `http://host:port` or `unix:///path`.
    uri: String,
    endpoint: Endpoint,
}

impl CollectorAddress {
    /// Parses an address; "" is the default one.
    ///
    /// Upstream: v1.validateEndpoint
    ///
    /// # Errors
    /// The reason why it is invalid.
    pub(crate) fn parse(text: &str) -> Result<CollectorAddress, String> {
        let uri = match text.split_once(':') {
            _ if text.is_empty() => format!("http://{DEFAULT}"),
            Some(("unix", path)) => format!("unix://{}", path.strip_prefix("//").unwrap_or(path)),
            Some(("unix-abstract", _)) => {
                return Err("abstract sockets are not supported; use unix".to_owned());
            }
            // The part between the slashes is the DNS server, for which the system's one is used.
            Some(("dns", name)) => {
                let after_server = name.strip_prefix("//").and_then(|name| name.split_once('/'));
                let name = after_server.map_or(name, |(_, name)| name);
                format!("http://{}", with_port(name.trim_start_matches('/')))
            }
            Some((scheme, rest)) if rest.starts_with("//") => {
                return Err(format!("unsupported scheme: {scheme}.  Options are none, dns, or unix"));
            }
            _ => format!("http://{}", with_port(text)),
        };

        let endpoint = Endpoint::from_shared(uri.clone()).map_err(|_| "invalid address".to_owned())?;
        Ok(CollectorAddress { uri, endpoint: with_client_limits(endpoint).connect_timeout(CONNECT_TIMEOUT) })
    }

    /// Connection that is opened when it is used. Must be called in a tokio runtime.
    pub(super) fn connect_lazily(&self) -> Channel {
        self.endpoint.connect_lazy()
    }
}

impl PartialEq for CollectorAddress {
    fn eq(&self, other: &CollectorAddress) -> bool {
        self.uri == other.uri
    }
}

impl Eq for CollectorAddress {}

fn with_port(name: &str) -> String {
    let has_port = name.rsplit_once(':').is_some_and(|(host, port)| {
        (!host.contains(':') || host.ends_with(']')) && port.parse::<u16>().is_ok()
    });
    if has_port { name.to_owned() } else { format!("{name}:{DEFAULT_PORT}") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_have_the_syntax_of_grpc_names() {
        for (text, uri) in [
            ("", "http://localhost:4317"),
            ("collector:4317", "http://collector:4317"),
            ("192.0.2.1", "http://192.0.2.1:443"),
            ("[2001:db8::1]:4317", "http://[2001:db8::1]:4317"),
            ("dns:///collector:4317", "http://collector:4317"),
            ("dns://192.0.2.53/collector:4317", "http://collector:4317"),
            ("dns:collector", "http://collector:443"),
            ("unix:///run/otel.sock", "unix:///run/otel.sock"),
            ("unix:/run/otel.sock", "unix:///run/otel.sock"),
        ] {
            assert_eq!(CollectorAddress::parse(text).unwrap().uri, uri, "{text:?}");
        }

        for (text, error) in [
            ("http://collector:4317", "unsupported scheme: http.  Options are none, dns, or unix"),
            ("collector host:4317", "invalid address"),
            ("unix-abstract:otel", "abstract sockets are not supported; use unix"),
        ] {
            assert_eq!(CollectorAddress::parse(text).unwrap_err(), error);
        }
    }
}
