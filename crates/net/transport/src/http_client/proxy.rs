//! Forward proxies: which one a request uses, and tunnels through it. The URL of a proxy may have a password,
//! so no error quotes it.
//!
//! Upstream: httpproxy.Config, net.NewProxierWithNoProxyCIDR

use super::dialer::{Dialer, Stream, authority, host_and_port};
use super::{innermost_error, io_kind};
use http::{HeaderValue, Uri};
use hyper_util::client::legacy::connect::proxy::{SocksV5, Tunnel};
use percent_encoding::percent_decode_str;
use pintle_meta::base64;
use pintle_meta::net::{Cidr, parse_ip};
use pintle_meta::url::Url;
use std::net::IpAddr;
use std::sync::{Arc, LazyLock};
use std::{fmt, io};
use tower_service::Service;

/// Proxies by the scheme of a request. The default has none.
#[derive(Debug, Default)]
pub(crate) struct Proxies {
    http: Option<Proxy>,
    https: Option<Proxy>,
    exceptions: Vec<Exception>,
}

/// HTTP or SOCKS 5 proxy.
#[derive(Clone)]
pub(crate) struct Proxy {
    /// Host and port. The scheme says whether the connection to the proxy has TLS.
    pub(super) url: Uri,
    is_socks: bool,
    user: Option<UserInfo>,
}

/// Name and password in a URL. No `Debug`, so that they can't reach a log.
#[derive(Clone)]
pub(crate) struct UserInfo {
    pub(crate) name: String,
    pub(crate) password: String,
}

/// Why the URL of a proxy can't be used.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum ProxyUrlError {
    #[error("the URL is invalid")]
    Invalid,
    #[error("the scheme must be http, https or socks5")]
    UnknownScheme,
}

/// Servers that are called without a proxy.
#[derive(Debug)]
enum Exception {
    All,
    LocalHost,
    Network(Cidr),
    Address {
        address: IpAddr,
        port: Option<u16>,
    },
    /// Names that end with `suffix`, which begins with a dot.
    Domain {
        suffix: String,
        includes_itself: bool,
        port: Option<u16>,
    },
}

impl Proxies {
    /// Those of `HTTP_PROXY`, `HTTPS_PROXY` and `NO_PROXY`, or of their names in lower case.
    pub(crate) fn of_environment() -> Arc<Proxies> {
        static PROXIES: LazyLock<Arc<Proxies>> =
            LazyLock::new(|| Arc::new(Proxies::of_variables(|name| std::env::var(name).ok())));
        Arc::clone(&PROXIES)
    }

    /// One proxy for all requests.
    pub(crate) fn always(proxy: Proxy) -> Proxies {
        Proxies { http: Some(proxy.clone()), https: Some(proxy), exceptions: Vec::new() }
    }

    fn of_variables(get: impl Fn(&str) -> Option<String>) -> Proxies {
        let variable = |name: &str| {
            let mut values = [get(name), get(&name.to_lowercase())].into_iter().flatten();
            values.find(|value| !value.is_empty())
        };
        let proxy = |name: &str| {
            let value = variable(name)?;
            let url = if value.contains("://") { value } else { format!("http://{value}") };

            match Proxy::parse(&url) {
                Ok(proxy) => Some(proxy),
                Err(error) => {
                    tracing::warn!(variable = name, error = error.to_string(), "invalid proxy; ignoring it");
                    None
                }
            }
        };

        let mut exceptions = vec![Exception::LocalHost];
        exceptions.extend(variable("NO_PROXY").unwrap_or_default().split(',').filter_map(Exception::parse));
        Proxies { http: proxy("HTTP_PROXY"), https: proxy("HTTPS_PROXY"), exceptions }
    }

    /// The proxy for a request to this URL.
    pub(super) fn choose(&self, url: &Uri) -> Option<&Proxy> {
        let proxy = if url.scheme_str() == Some("https") { self.https.as_ref() } else { self.http.as_ref() }?;

        let (host, port) = host_and_port(url);
        let host = host.to_lowercase();
        let is_direct = self.exceptions.iter().any(|exception| exception.matches(&host, port));
        if is_direct { None } else { Some(proxy) }
    }
}

impl Proxy {
    /// Upstream: clientcmd.parseProxyURL
    pub(crate) fn parse(text: &str) -> Result<Proxy, ProxyUrlError> {
        let url = Url::parse(text).map_err(|_| ProxyUrlError::Invalid)?;
        let (scheme, default_port, is_socks) = match url.scheme.as_str() {
            "http" => ("http", 80, false),
            "https" => ("https", 443, false),
            "socks5" | "socks5h" => ("http", 1080, true),
            _ => return Err(ProxyUrlError::UnknownScheme),
        };

        let server: http::uri::Authority = url.host.parse().map_err(|_| ProxyUrlError::Invalid)?;
        let port = server.port_u16().unwrap_or(default_port);
        let address =
            format!("{scheme}://{}:{port}", server.host()).parse().map_err(|_| ProxyUrlError::Invalid)?;
        Ok(Proxy { url: address, is_socks, user: url.user.as_deref().map(UserInfo::decode) })
    }

    /// Whether the proxy reads the requests for this URL, instead of opening a tunnel.
    pub(super) fn forwards(&self, url: &Uri) -> bool {
        !self.is_socks && url.scheme_str() != Some("https")
    }

    /// Value of the header `Proxy-Authorization`.
    pub(super) fn authorization(&self) -> Option<HeaderValue> {
        let UserInfo { name, password } = self.user.as_ref()?;
        Some(basic_authorization(name, password))
    }

    /// Opens a tunnel to the server of `url`. `dialer` connects to the proxy.
    pub(super) async fn tunnel(&self, dialer: Dialer, url: &Uri) -> io::Result<Stream> {
        let (host, port) = host_and_port(url);
        let target = format!("tcp://{}", authority(&host, &port.to_string()));
        let target: Uri = target.parse().map_err(io::Error::other)?;

        let failed = |kind, reason: String| io::Error::new(kind, format!("proxyconnect tcp: {reason}"));
        let opened = if self.is_socks {
            let mut socks = SocksV5::new(self.url.clone(), dialer);
            if let Some(UserInfo { name, password }) = self.user.clone() {
                socks = socks.with_auth(name, password);
            }
            socks.call(target).await.map_err(|error| failed(io_kind(&error), error.to_string()))
        } else {
            let mut tunnel = Tunnel::new(self.url.clone(), dialer);
            if let Some(value) = self.authorization() {
                tunnel = tunnel.with_auth(value);
            }
            tunnel.call(target).await.map_err(|error| failed(io_kind(&error), innermost_error(&error)))
        };

        Ok(opened?.into_inner())
    }
}

/// Prints no password.
impl fmt::Debug for Proxy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Proxy").field("url", &self.url).finish_non_exhaustive()
    }
}

impl Exception {
    /// Parses an item of `NO_PROXY`; `None` if it can match nothing.
    fn parse(item: &str) -> Option<Exception> {
        let item = item.trim().to_lowercase();
        if item == "*" {
            return Some(Exception::All);
        }
        if let Some(network) = Cidr::parse(&item) {
            return Some(Exception::Network(network.to_canonical().network()));
        }

        let (host, port) = match item.rsplit_once(':') {
            // An IPv6 address only has a port if it is in brackets.
            Some((host, port)) if host.ends_with(']') || !host.contains(':') => {
                let port = if port.is_empty() { None } else { Some(port.parse().ok()?) };
                (host.trim_matches(['[', ']']), port)
            }
            _ => (item.as_str(), None),
        };
        if host.is_empty() {
            return None;
        }
        if let Some(address) = parse_ip(host) {
            return Some(Exception::Address { address: address.to_canonical(), port });
        }

        let subdomains_of = host.strip_prefix("*.").or_else(|| host.strip_prefix('.'));
        let suffix = format!(".{}", subdomains_of.unwrap_or(host));
        Some(Exception::Domain { suffix, includes_itself: subdomains_of.is_none(), port })
    }

    fn matches(&self, host: &str, port: u16) -> bool {
        let ip = parse_ip(host).map(|ip| ip.to_canonical());
        let has_port = |wanted: &Option<u16>| wanted.is_none_or(|wanted| wanted == port);

        match self {
            Exception::All => true,
            Exception::LocalHost => is_local_host(host),
            Exception::Network(network) => ip.is_some_and(|address| {
                let is_same_family = address.is_ipv4() == network.address.is_ipv4();
                is_same_family && Cidr { address, prefix: network.prefix }.network() == *network
            }),
            Exception::Address { address, port } => ip == Some(*address) && has_port(port),
            Exception::Domain { suffix, includes_itself, port } => {
                let has_name = host.ends_with(suffix.as_str()) || (*includes_itself && *host == suffix[1..]);
                ip.is_none() && has_name && has_port(port)
            }
        }
    }
}

/// Whether the host of a URL is `localhost` or a loopback address.
///
/// Upstream: webhook.isLocalHost
pub(crate) fn is_local_host(host: &str) -> bool {
    let address = parse_ip(host.trim_matches(['[', ']']));
    host.eq_ignore_ascii_case("localhost")
        || address.is_some_and(|address| address.to_canonical().is_loopback())
}

impl UserInfo {
    /// Decodes the text before the `@` of a URL.
    pub(crate) fn decode(user_info: &str) -> UserInfo {
        let (name, password) = user_info.split_once(':').unwrap_or((user_info, ""));
        let decode = |text: &str| percent_decode_str(text).decode_utf8_lossy().into_owned();
        UserInfo { name: decode(name), password: decode(password) }
    }
}

/// Sensitive value of a header for basic authentication.
pub(crate) fn basic_authorization(name: &str, password: &str) -> HeaderValue {
    let encoded = base64::encode(format!("{name}:{password}").as_bytes());
    let mut value = HeaderValue::try_from(format!("Basic {encoded}")).expect("base64 is valid in a header");
    value.set_sensitive(true);
    value
}

#[cfg(test)]
mod tests {
    use super::*;

    fn proxies(variables: &[(&str, &str)]) -> Proxies {
        Proxies::of_variables(|wanted| {
            variables.iter().find(|(name, _)| *name == wanted).map(|(_, value)| (*value).to_owned())
        })
    }

    fn chosen(proxies: &Proxies, url: &str) -> Option<String> {
        proxies.choose(&url.parse().unwrap()).map(|proxy| proxy.url.to_string())
    }

    #[test]
    fn scheme_chooses_the_variable() {
        let proxies = proxies(&[("HTTPS_PROXY", ""), ("https_proxy", "a:1"), ("HTTP_PROXY", "socks5://b")]);
        assert_eq!(chosen(&proxies, "https://example.com").unwrap(), "http://a:1/");
        assert_eq!(chosen(&proxies, "http://example.com").unwrap(), "http://b:1080/");
    }

    #[test]
    fn no_proxy_has_names_addresses_and_networks() {
        let exceptions = " Example.com,.svc, *.wild.org,b.net:8443,10.96.0.0/12,192.0.2.1:1,[fd00::1]:1,fd00::2,\
                          fd01::/64,,:1";
        let proxies = proxies(&[("HTTPS_PROXY", "proxy"), ("no_proxy", exceptions)]);
        let direct = "example.com a.EXAMPLE.com a.b.svc a.wild.org b.net:8443 10.100.0.1 192.0.2.1:1 [fd00::1]:1 \
                      [fd00::2] [fd01::9] [::ffff:10.96.0.1] localhost 127.0.0.2 [::1]";
        let proxied =
            "badexample.com svc wild.org b.net 10.112.0.1 192.0.2.1 [fd00::1] [fd02::1] a.localhost";

        for (hosts, is_proxied) in [(direct, false), (proxied, true)] {
            for host in hosts.split(' ') {
                assert_eq!(chosen(&proxies, &format!("https://{host}/")).is_some(), is_proxied, "{host}");
            }
        }
    }

    #[test]
    fn asterisk_turns_proxies_off() {
        assert_eq!(chosen(&proxies(&[("HTTPS_PROXY", "proxy"), ("NO_PROXY", "a,*")]), "https://b"), None);
    }

    #[test]
    fn password_is_decoded_and_not_printed() {
        let proxy = Proxy::parse("https://u:s3cret%40@a").unwrap();
        assert_eq!(proxy.authorization().unwrap(), "Basic dTpzM2NyZXRA");
        assert!(!format!("{proxy:?}").contains("s3cret"));
    }
}
