//! Connections to peers. As for an extension server, this server is a front proxy that names the user in headers.

use crate::aggregation::{FETCH_OPTIONS, add_user_headers, client_tls, of_groups};
use bytes::Bytes;
use http::{HeaderValue, Request, Response, StatusCode, header};
use hyper::body::Incoming;
use pintle_config::{Config, Gate, Network};
use pintle_identity::{API_SERVER_USER, AUTHENTICATED, User};
use pintle_meta::value::parse;
use pintle_meta::{Object, Value};
use pintle_tls::TlsError;
use pintle_transport::{AllowedAddresses, Body, Dialer, HttpClient, HttpOptions, SendError, UnreadableBody};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

/// Name that the serving certificate of each peer must have.
const SERVER_NAME: &str = "kubernetes.default.svc";
/// Time limit of a connection attempt, and of a request for discovery.
const TIMEOUT: Duration = Duration::from_secs(5);
/// Aggregated discovery without the resources of other servers. Older servers ignore the profile.
const ACCEPT_NO_PEER: &str =
    "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList;profile=nopeer";

/// Client of one peer.
#[derive(Clone, Debug)]
pub struct PeerClient {
    /// Address that the peer has published.
    pub address: SocketAddr,
    pub(super) http: Arc<HttpClient>,
}

/// Why a request to a peer has failed.
#[derive(Debug, thiserror::Error)]
pub enum PeerError {
    /// The path makes no URL, or the user has a text that no header may have.
    #[error("the request can't be sent: {0}")]
    Request(#[from] http::Error),
    /// The connection has failed.
    #[error("{0}")]
    Connection(#[from] SendError),
    /// The response is not complete in time.
    #[error("no response within {} seconds", TIMEOUT.as_secs())]
    Timeout,
    /// The body of the response is too large, or damaged.
    #[error("{0}")]
    Body(UnreadableBody),
    /// Discovery has failed. With 401 or 403, the peer does not accept this server as a front proxy.
    #[error("discovery request failed with status: {0}")]
    Status(StatusCode),
    /// Discovery has returned another document.
    #[error("the response is no APIGroupDiscoveryList")]
    WrongKind,
}

/// Why `--peer-ca-file` can't be used.
#[derive(Debug, thiserror::Error)]
pub enum PeerSettingsError {
    /// Its feature gate is off.
    #[error("it needs the feature gate UnknownVersionInteroperabilityProxy")]
    GateIsOff,
    /// The peers could not authenticate this server.
    #[error("it needs --proxy-client-cert-file and --proxy-client-key-file")]
    NoClientCertificate,
    /// A file is missing or invalid.
    #[error("{0}")]
    Tls(#[from] TlsError),
}

/// Client for all peers; `None` without `--peer-ca-file`. It speaks HTTP/1.1, so that a slow reader of one watch
/// holds up no other request.
///
/// Upstream: apiserver.BuildPeerProxy
pub(super) fn http_client(config: &Config) -> Result<Option<HttpClient>, PeerSettingsError> {
    let Some(ca) = &config.membership.peer_ca else { return Ok(None) };
    if !config.feature_gates.is_enabled(Gate::UnknownVersionInteroperabilityProxy) {
        return Err(PeerSettingsError::GateIsOff);
    }
    if config.aggregation.identity.is_none() {
        return Err(PeerSettingsError::NoClientCertificate);
    }

    let tls = client_tls(&config.aggregation, Some(ca.clone().into()), false)?;
    let dialer = Dialer::new(tls, TIMEOUT, AllowedAddresses::Anywhere)
        .with_egress(config.egress.to(Network::ControlPlane))
        .with_server_name(Some(SERVER_NAME.to_owned()));
    Ok(Some(HttpClient::new(dialer, HttpOptions::default())))
}

impl PeerClient {
    /// Sends a request of `user`. Its URL is only a path with a query, and its headers must not name a user.
    ///
    /// # Errors
    /// Why there is no response.
    pub async fn send(
        &self,
        user: &User,
        mut request: Request<Body>,
    ) -> Result<Response<Incoming>, PeerError> {
        let target = request.uri().path_and_query().map_or("/", |target| target.as_str());
        let url = format!("https://{}{target}", self.address);
        *request.uri_mut() = http::Uri::try_from(url).map_err(http::Error::from)?;
        add_user_headers(user, request.headers_mut())?;

        Ok(self.http.send(request).await?)
    }

    /// The APIGroupDiscovery objects of the peer itself, with the versions for which `is_wanted` holds.
    ///
    /// Upstream: peerproxy.peerProxyHandler.fetchNewDiscoveryFor
    ///
    /// # Errors
    /// [`PeerError`].
    pub async fn discovery(&self, is_wanted: impl Fn(&str, &str) -> bool) -> Result<Vec<Value>, PeerError> {
        let mut groups = Vec::new();
        for path in ["/api", "/apis"] {
            let list = self.fetch_discovery(path).await?;
            groups.extend(wanted_groups(&list, &is_wanted));
        }
        Ok(groups)
    }

    async fn fetch_discovery(&self, path: &str) -> Result<Value, PeerError> {
        let groups = vec![AUTHENTICATED.to_owned()];
        let user = User { name: API_SERVER_USER.to_owned(), groups, ..User::default() };

        let mut request = Request::get(format!("https://{}{path}", self.address)).body(Bytes::new())?;
        request.headers_mut().insert(header::ACCEPT, HeaderValue::from_static(ACCEPT_NO_PEER));
        add_user_headers(&user, request.headers_mut())?;

        let response = tokio::time::timeout(TIMEOUT, self.http.fetch(request, FETCH_OPTIONS)).await;
        let response = response.map_err(|_elapsed| PeerError::Timeout)??;
        if response.status() != StatusCode::OK {
            return Err(PeerError::Status(response.status()));
        }

        let body = response.into_body().map_err(PeerError::Body)?;
        match parse(&body) {
            Ok(list) if list.kind() == "APIGroupDiscoveryList" => Ok(list),
            _ => Err(PeerError::WrongKind),
        }
    }
}

/// The groups of an APIGroupDiscoveryList that have wanted versions, with only those, in canonical form.
fn wanted_groups(list: &Value, is_wanted: &dyn Fn(&str, &str) -> bool) -> Vec<Value> {
    let mut groups = Vec::new();

    for group in list.items_at(&["items"]) {
        let mut versions = Vec::new();
        for version in group.items_at(&["versions"]) {
            let name = version.text_at(&["version"]);
            // Built-in versions are never stale.
            if version.text_at(&["freshness"]) != "Stale" && is_wanted(group.name(), name) {
                let resources = of_groups(list, group.name(), name);
                versions.push(Value::from([
                    ("version", name.into()),
                    ("resources", resources),
                    ("freshness", "Current".into()),
                ]));
            }
        }

        if !versions.is_empty() {
            let metadata = Value::from([("name", group.name().into())]);
            groups.push(Value::from([("metadata", metadata), ("versions", Value::from_iter(versions))]));
        }
    }
    groups
}
