//! Opens connections to kubelets, pods and webhooks: name resolution, TCP, a proxy, and TLS for https URLs,
//! within a timeout. Error texts are those of Go's net package.

use super::Proxies;
use super::egress::{self, Tunnel};
use super::stream_limit::{SettingsReader, StreamLimit};
use crate::Egress;
use futures_util::future::{BoxFuture, select_ok};
use http::header::PROXY_AUTHORIZATION;
use http::{Request, Uri};
use hyper_util::client::legacy::connect::{Connected, Connection};
use hyper_util::rt::TokioIo;
use pintle_meta::net::is_global_unicast;
use pintle_socket::lookup_host;
use pintle_tls::ClientTls;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_util::either::Either;
use tower_service::Service;

/// Connector of a hyper client.
#[derive(Clone, Debug)]
pub struct Dialer {
    pub(crate) tls: ClientTls,
    /// Name in the server's certificate, if it is not the host of the URL.
    server_name: Option<String>,
    dial_timeout: Duration,
    allowed: AllowedAddresses,
    resolver: Option<Arc<dyn Resolver>>,
    /// Server of all its connections, if the resolver has chosen one for a request.
    endpoint: Option<Endpoint>,
    proxies: Arc<Proxies>,
    egress: Egress,
    offers_http2: bool,
    stream_limit: StreamLimit,
}

/// Host and port that a [`Resolver`] has chosen.
pub(super) type Endpoint = (String, u16);

/// Chooses the server for each new connection or request, in place of the host and port of the URL.
pub trait Resolver: std::fmt::Debug + Send + Sync {
    /// Host and port to connect to, or why there is none.
    fn resolve(&self) -> BoxFuture<'_, Result<(String, u16), String>>;

    /// All that [`resolve`](Self::resolve) may choose: at least one.
    fn resolve_all(&self) -> BoxFuture<'_, Result<Vec<(String, u16)>, String>>;

    /// Whether it chooses for each request whose body is not streamed. If not, a request takes any idle connection,
    /// whichever server that leads to.
    fn is_per_request(&self) -> bool {
        false
    }
}

/// `host:port`, with brackets around an IPv6 address.
pub fn authority(host: &str, port: &str) -> String {
    if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
}

/// Addresses that may be connected to. Each resolved address is checked right before it is used: a name may resolve to
/// another address each time (CVE-2020-8562).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AllowedAddresses {
    /// All addresses: the operator configures them.
    Anywhere,
    /// Addresses that [`is_proxyable`] allows: the client of a proxy chooses the request.
    Proxyable,
}

/// Connection with or without TLS, which may be inside the TLS of a proxy.
#[derive(Debug)]
pub struct Stream {
    io: Either<Either<TcpStream, Tunnel>, Box<pintle_tls::Stream<Stream>>>,
    /// Whether a proxy reads the requests.
    is_to_proxy: bool,
    /// `None` unless the server has chosen HTTP/2.
    http2: Option<SettingsReader>,
}

/// Whether a connection has had a response. Each of its responses and errors has a clone.
#[derive(Clone, Debug, Default)]
pub(super) struct Reused(Arc<AtomicBool>);

impl Reused {
    pub(super) fn set(&self) {
        self.0.store(true, Ordering::Relaxed);
    }

    pub(super) fn is_set(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }
}

impl Dialer {
    /// Dialer that connects only to addresses in `allowed`, within `dial_timeout`, through the proxies of the environment.
    pub fn new(tls: ClientTls, dial_timeout: Duration, allowed: AllowedAddresses) -> Dialer {
        Dialer {
            tls,
            server_name: None,
            dial_timeout,
            allowed,
            resolver: None,
            endpoint: None,
            proxies: Proxies::of_environment(),
            egress: Egress::Direct,
            offers_http2: false,
            stream_limit: StreamLimit::unknown(),
        }
    }

    /// Prefers HTTP/2 over TLS, unless the environment has `DISABLE_HTTP2`. Upgrades are impossible then.
    ///
    /// Upstream: net.SetTransportDefaults
    pub fn with_http2(self) -> Dialer {
        if std::env::var_os("DISABLE_HTTP2").is_some_and(|value| !value.is_empty()) {
            return self;
        }
        Dialer { tls: self.tls.with_protocols(&["h2", "http/1.1"]), offers_http2: true, ..self }
    }

    /// A copy of the dialer, and the limit that its connections report.
    pub(super) fn with_own_stream_limit(&self) -> (Dialer, StreamLimit) {
        let limit = StreamLimit::unknown();
        if !self.offers_http2 {
            limit.remove();
        }
        (Dialer { stream_limit: limit.clone(), ..self.clone() }, limit)
    }

    /// Connects to `endpoint`, if there is one, without asking the resolver.
    pub(super) fn with_endpoint(self, endpoint: Option<Endpoint>) -> Dialer {
        Dialer { endpoint, ..self }
    }

    /// Uses these proxies instead of those of the environment.
    pub(crate) fn with_proxies(self, proxies: Arc<Proxies>) -> Dialer {
        Dialer { proxies, ..self }
    }

    /// Opens all connections through `egress`, also those to a proxy of the environment.
    pub fn with_egress(self, egress: Egress) -> Dialer {
        match egress {
            // A proxy would choose the address itself.
            Egress::Only(_) => Dialer { egress, ..self.without_proxies() },
            _ => Dialer { egress, ..self },
        }
    }

    /// Connects to the servers that `resolver` chooses. Their certificates must still have the host of the URL.
    /// A proxy is asked for the host of the URL instead.
    pub fn with_resolver(self, resolver: Option<Arc<dyn Resolver>>) -> Dialer {
        Dialer { resolver, ..self }
    }

    /// Expects this name in the server's certificate, instead of the host of the URL.
    pub fn with_server_name(self, server_name: Option<String>) -> Dialer {
        Dialer { server_name, ..self }
    }

    /// Dialer without a client certificate, for other servers that the one of `url` redirects to. Those of a
    /// Service need its name in their certificate.
    pub(super) fn for_redirects_from(&self, url: &Uri) -> Dialer {
        let mut dialer = Dialer { tls: self.tls.clone().without_identity(), ..self.clone() };
        if let Egress::Only(hosts) = &mut dialer.egress {
            // The user has allowed a server, and not those that it names.
            *hosts = Arc::default();
        }

        let had_resolver = dialer.resolver.take().is_some();
        if had_resolver && dialer.server_name.is_none() {
            let (host, _) = host_and_port(url);
            dialer.server_name = Some(host);
        }
        dialer
    }

    /// Adds the password of a proxy that will read the request.
    pub(super) fn authenticate_to_proxy<B>(&self, request: &mut Request<B>) {
        if let Some(proxy) = self.proxies.choose(request.uri())
            && proxy.forwards(request.uri())
            && let Some(value) = proxy.authorization()
        {
            request.headers_mut().insert(PROXY_AUTHORIZATION, value);
        }
    }

    /// Chooses the server for one request; `None` if any connection for `url` will do.
    ///
    /// Upstream: webhook.resolvingRoundTripper.RoundTrip
    ///
    /// # Errors
    /// Why the resolver has no server.
    pub(super) async fn endpoint_of_request(&self, url: &Uri) -> Result<Option<Endpoint>, String> {
        match self.resolver_for(url) {
            Some(resolver) if resolver.is_per_request() => resolver.resolve().await.map(Some),
            _ => Ok(None),
        }
    }

    /// Opens a connection for the requests to the server of a URL.
    async fn dial(self, url: Uri) -> io::Result<TokioIo<Stream>> {
        let (host, port) = host_and_port(&url);
        let host_port = authority(&host, &port.to_string());

        let open = async {
            let address = match (&self.endpoint, self.resolver_for(&url)) {
                (Some(endpoint), _) => endpoint.clone(),
                (None, Some(resolver)) => resolver.resolve().await.map_err(io::Error::other)?,
                (None, None) => (host, port),
            };

            let stream = self.open(&url, address).await?;
            if stream.http2.is_none() {
                self.stream_limit.remove();
            }
            Ok(TokioIo::new(stream))
        };

        let opened = timeout(self.dial_timeout, open).await;
        opened.map_err(|_late| io::Error::other(format!("dial tcp {host_port}: i/o timeout")))?
    }

    /// Ignores `HTTPS_PROXY` and its like.
    #[must_use]
    pub fn without_proxies(self) -> Dialer {
        self.with_proxies(Arc::default())
    }

    /// Connects to all servers that a request may go to, without a timeout. Succeeds with the first connection.
    pub async fn probe(&self, url: &Uri) -> io::Result<()> {
        let addresses = match self.resolver_for(url) {
            Some(resolver) => resolver.resolve_all().await.map_err(io::Error::other)?,
            None => vec![host_and_port(url)],
        };

        let attempts = addresses.into_iter().map(|address| Box::pin(self.open(url, address)));
        select_ok(attempts).await.map(drop)
    }

    fn resolver_for(&self, url: &Uri) -> Option<&dyn Resolver> {
        let resolver = self.resolver.as_deref()?;
        if self.proxies.choose(url).is_none() { Some(resolver) } else { None }
    }

    async fn open(&self, url: &Uri, address: Endpoint) -> io::Result<Stream> {
        let (named_host, named_port) = host_and_port(url);
        let server_name = self.server_name.as_deref().unwrap_or(&named_host);
        let (host, port) = self.egress.permit(server_name, named_port)?.unwrap_or(address);

        let proxy = self.proxies.choose(url);
        let is_direct = proxy.is_none() && matches!(self.egress, Egress::Direct);
        if !is_direct && self.allowed == AllowedAddresses::Proxyable {
            // The proxy would connect to any address, also to one in a form such as 0177.0.0.1.
            self.allowed.look_up(&host, port).await?;
        }

        let stream = match proxy {
            None => self.connect(&host, port).await?,
            Some(proxy) if proxy.forwards(url) => {
                let connected = self.for_proxy().call(proxy.url.clone()).await;
                let connected = connected
                    .map_err(|error| io::Error::new(error.kind(), format!("proxyconnect tcp: {error}")))?;
                Stream { is_to_proxy: true, ..connected.into_inner() }
            }
            Some(proxy) => proxy.tunnel(self.for_proxy(), url).await?,
        };

        if url.scheme_str() != Some("https") {
            return Ok(stream);
        }

        let tls = self.tls.connect(server_name, stream).await?;
        let is_http2 = tls.get_ref().1.alpn_protocol() == Some(b"h2");
        let http2 = if is_http2 { Some(SettingsReader::new(self.stream_limit.clone())) } else { None };
        Ok(Stream { io: Either::Right(Box::new(tls)), is_to_proxy: false, http2 })
    }

    async fn connect(&self, host: &str, port: u16) -> io::Result<Stream> {
        let address = authority(host, &port.to_string());
        let io = match &self.egress {
            Egress::Direct | Egress::Only(_) => Either::Left(self.allowed.connect(host, port).await?),
            Egress::ConnectOverTcp(proxy) => Either::Right(egress::connect_over_tcp(proxy, &address).await?),
            Egress::ConnectOverUnix(socket) => {
                Either::Right(egress::connect_over_unix(socket, &address).await?)
            }
            Egress::Grpc(socket) => Either::Right(egress::grpc(socket, &address).await?),
            Egress::InProcess(connect) => Either::Right(Either::Right(connect(&address).await?)),
        };
        Ok(Stream { io: Either::Left(io), is_to_proxy: false, http2: None })
    }

    /// Dialer for the connection to a proxy. As in Go, the same certificates are used for its TLS.
    fn for_proxy(&self) -> Dialer {
        let tls = self.tls.clone().with_protocols(&["http/1.1"]);
        Dialer::new(tls, self.dial_timeout, AllowedAddresses::Anywhere)
            .with_proxies(Arc::default())
            .with_egress(self.egress.clone())
    }
}

pub(super) fn host_and_port(url: &Uri) -> (String, u16) {
    let host = url.host().unwrap_or_default().trim_matches(['[', ']']);
    let default_port = if url.scheme_str() == Some("https") { 443 } else { 80 };
    (host.to_owned(), url.port_u16().unwrap_or(default_port))
}

impl AllowedAddresses {
    fn allows(self, address: IpAddr) -> bool {
        self == AllowedAddresses::Anywhere || is_proxyable(address)
    }

    /// The addresses of `host`. Fails if any is not allowed.
    async fn look_up(self, host: &str, port: u16) -> io::Result<Vec<SocketAddr>> {
        let addresses = lookup_host(host, port).await?;
        if !addresses.iter().all(|address| self.allows(address.ip())) {
            return Err(io::Error::other("address not allowed"));
        }
        Ok(addresses)
    }

    /// Connects to the first address of `host` that accepts. Fails if any address is not allowed.
    pub(super) async fn connect(self, host: &str, port: u16) -> io::Result<TcpStream> {
        let addresses = self.look_up(host, port).await?;
        pintle_socket::connect(addresses).await
    }
}

/// Returns whether a client of the proxy may reach an address. Excludes loopback, link-local and other addresses that
/// only this machine or its network may reach.
///
/// Upstream: proxy.isProxyableIP
pub fn is_proxyable(address: IpAddr) -> bool {
    is_global_unicast(address.to_canonical())
}

impl Service<Uri> for Dialer {
    type Response = TokioIo<Stream>;
    type Error = io::Error;
    type Future = BoxFuture<'static, io::Result<TokioIo<Stream>>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, url: Uri) -> Self::Future {
        Box::pin(self.clone().dial(url))
    }
}

impl Connection for Stream {
    fn connected(&self) -> Connected {
        let connected = Connected::new().proxy(self.is_to_proxy).extra(Reused::default());
        if self.http2.is_some() { connected.negotiated_h2() } else { connected }
    }
}

impl AsyncRead for Stream {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let stream = self.get_mut();
        let filled = buffer.filled().len();
        let polled = Pin::new(&mut stream.io).poll_read(cx, buffer);
        if let Some(settings) = &mut stream.http2 {
            settings.read(&buffer.filled()[filled..]);
        }

        match polled {
            // As in Go, a server may close without TLS' close_notify. HTTP still notices a cut body that has
            // a length.
            Poll::Ready(Err(error)) if error.kind() == io::ErrorKind::UnexpectedEof => Poll::Ready(Ok(())),
            other => other,
        }
    }
}

impl AsyncWrite for Stream {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.get_mut().io).poll_write(cx, bytes)
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().io).poll_flush(cx)
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().io).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_tls::{ClientFiles, DefaultTrust};
    use tokio::net::TcpListener;

    #[tokio::test]
    async fn proxy_checks_the_resolved_address() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();

        // `localhost` stands for a name that resolved to an allowed address before.
        let rejected = AllowedAddresses::Proxyable.connect("localhost", port).await.unwrap_err();
        assert_eq!(rejected.to_string(), "address not allowed");
        assert!(AllowedAddresses::Anywhere.connect("localhost", port).await.is_ok());
    }

    #[derive(Debug)]
    struct Endpoints(Vec<(String, u16)>);

    impl Resolver for Endpoints {
        fn resolve(&self) -> BoxFuture<'_, Result<(String, u16), String>> {
            Box::pin(std::future::ready(Ok(self.0[0].clone())))
        }

        fn resolve_all(&self) -> BoxFuture<'_, Result<Vec<(String, u16)>, String>> {
            Box::pin(std::future::ready(Ok(self.0.clone())))
        }
    }

    #[tokio::test]
    async fn probe_needs_only_one_of_the_endpoints() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let ports = [1, listener.local_addr().unwrap().port()];
        let endpoints = Endpoints(ports.map(|port| ("127.0.0.1".to_owned(), port)).into());
        let tls = ClientTls::load(ClientFiles::default(), DefaultTrust::SkipVerify, "http/1.1").unwrap();
        let dialer = Dialer::new(tls, Duration::from_secs(30), AllowedAddresses::Anywhere)
            .with_proxies(Arc::default())
            .with_resolver(Some(Arc::new(endpoints)));

        let url = Uri::from_static("http://webhook.default.svc/");
        assert!(dialer.probe(&url).await.is_ok());
        assert!(dialer.dial(url).await.is_err());
    }

    #[test]
    fn loopback_and_link_local_addresses_are_not_proxyable() {
        for (address, allowed) in [
            ("10.0.0.1", true),
            ("2001:db8::1", true),
            ("127.0.0.1", false),
            ("::1", false),
            ("::ffff:127.0.0.1", false),
            ("169.254.169.254", false),
            ("fe80::1", false),
            ("0.0.0.0", false),
            ("224.0.0.1", false),
        ] {
            assert_eq!(is_proxyable(address.parse().unwrap()), allowed, "{address}");
        }
    }
}
