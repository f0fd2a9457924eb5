//! Extension API server of one APIService: the connections to it, and its last known state.

use super::discovery::Discovery;
use super::openapi::OpenApi;
use super::{Aggregation, Availability, ExtensionError, ExtensionTlsError};
use crate::cluster_services::{ClusterServices, ServicePort};
use bytes::Bytes;
use http::{HeaderMap, HeaderName, HeaderValue, Method, Request, Response, Uri, header};
use hyper::body::Incoming;
use parking_lot::RwLock;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use pintle_config::{AggregationConfig, Network};
use pintle_identity::User;
use pintle_meta::{Object, Str, Value, base64};
use pintle_tls::{ClientFiles, ClientTls, DefaultTrust, Pem, TlsError};
use pintle_transport::{
    AllowedAddresses, Body, Dialer, FetchOptions, HttpClient, HttpOptions, Redirects, authority,
};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// For the responses that this server reads itself. A redirect would take the user's name elsewhere.
pub(crate) const FETCH_OPTIONS: FetchOptions =
    FetchOptions { redirects: Redirects::None, body_max: 32 * 1024 * 1024, compression: true };
/// Characters that are escaped in the name of a header and in a segment of a path.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_');

/// Server to which the requests for one version of an API group are proxied.
#[derive(Debug)]
pub struct Extension {
    /// Name of the APIService.
    pub name: Str,
    /// API group that it serves.
    pub group: Str,
    /// Version that it serves.
    pub version: Str,
    /// Where it runs.
    pub service: ServicePort,
    pub(super) services: Arc<ClusterServices>,
    object: Arc<Value>,
    /// An error if the CA bundle is unusable.
    client: Result<HttpClient, ExtensionTlsError>,
    pub(super) state: RwLock<State>,
    /// Held during a check, so that requests that need one share it.
    pub(super) checking: tokio::sync::Mutex<()>,
}

/// What the checks have found.
#[derive(Clone, Debug, Default)]
pub(super) struct State {
    pub(super) checked: Option<CompletedCheck>,
    pub(super) discovery: Discovery,
    pub(super) openapi: OpenApi,
}

#[derive(Clone, Debug)]
pub(super) struct CompletedCheck {
    pub(super) availability: Availability,
    pub(super) ended: Instant,
}

/// Resource of an extension server: an APIResourceDiscovery in canonical form.
#[derive(Clone, Debug)]
pub struct ExtensionResource(pub(super) Value);

impl Extension {
    /// `former` is the extension of an earlier version of the object, whose documents are the last good ones.
    pub(super) fn new(
        object: &Arc<Value>,
        service: ServicePort,
        aggregation: &Aggregation,
        former: Option<&Extension>,
    ) -> Extension {
        let spec = &object["spec"];
        let state = match former {
            Some(former) if former.object.uid() == object.uid() => former.state.read().clone(),
            _ => State::default(),
        };

        Extension {
            name: object.name().into(),
            group: spec.text_at(&["group"]).into(),
            version: spec.text_at(&["version"]).into(),
            client: new_client(spec, &service, aggregation),
            service,
            services: Arc::clone(&aggregation.services),
            object: Arc::clone(object),
            state: RwLock::new(State { checked: None, ..state }),
            checking: tokio::sync::Mutex::default(),
        }
    }

    /// Whether it was made of this APIService, apart from its status and metadata.
    pub fn is_of(&self, object: &Value) -> bool {
        self.object.uid() == object.uid() && self.object["spec"] == object["spec"]
    }

    /// The path below which it serves.
    pub fn path(&self) -> String {
        format!("/apis/{}/{}", self.group, self.version)
    }

    /// Outcome of the last check by this server.
    pub fn availability(&self) -> Option<Availability> {
        self.state.read().checked.as_ref().map(|check| check.availability.clone())
    }

    /// Whether the last check has passed.
    pub fn is_available(&self) -> bool {
        self.state.read().checked.as_ref().is_some_and(|check| check.availability.is_available())
    }

    /// Its last good resources, as a list for aggregated discovery; `None` if it has never sent any.
    pub fn discovery(&self) -> Option<Value> {
        self.state.read().discovery.resources.clone()
    }

    /// Whether it has sent its resources at the last check.
    pub fn is_discovery_current(&self) -> bool {
        self.state.read().discovery.is_current
    }

    /// Like [`discovery`](Self::discovery), for controllers.
    pub fn resources(&self) -> Option<Vec<ExtensionResource>> {
        let discovery = self.discovery()?;
        Some(discovery.items_at(&[]).iter().cloned().map(ExtensionResource).collect())
    }

    /// Path of a collection, or of the object with this name. `namespace` is ignored if the resource is
    /// cluster-scoped.
    pub fn path_of(&self, resource: &ExtensionResource, namespace: &str, name: Option<&str>) -> String {
        let escape = |segment| utf8_percent_encode(segment, ESCAPED);

        let mut path = self.path();
        if resource.is_namespaced() {
            path = format!("{path}/namespaces/{}", escape(namespace));
        }
        path = format!("{path}/{}", escape(resource.plural()));
        if let Some(name) = name {
            path = format!("{path}/{}", escape(name));
        }
        path
    }

    /// Sends a request of `user`. Its URL is only a path with a query, and its headers must not name a user.
    ///
    /// # Errors
    /// Why there is no response.
    pub async fn send(
        &self,
        user: &User,
        mut request: Request<Body>,
    ) -> Result<Response<Incoming>, ExtensionError> {
        let target = request.uri().path_and_query().map_or("/", |target| target.as_str()).to_owned();
        *request.uri_mut() = self.url(&target).await?;
        add_user_headers(user, request.headers_mut()).map_err(ExtensionError::User)?;

        self.client()?.send(request).await.map_err(ExtensionError::Connection)
    }

    /// URL of a path with a query. Its host is the address of the Service, or that of a random endpoint,
    /// which is also what `NO_PROXY` is compared with.
    pub(super) async fn url(&self, target: &str) -> Result<Uri, ExtensionError> {
        let (host, port) = self.services.address(&self.service).await.map_err(ExtensionError::Service)?;
        let url = format!("https://{}{target}", authority(&host, &port.to_string()));
        url.parse().map_err(ExtensionError::Url)
    }

    fn client(&self) -> Result<&HttpClient, ExtensionError> {
        self.client.as_ref().map_err(|error| ExtensionError::Client(error.clone()))
    }

    /// Makes later requests use new connections, which may lead to other endpoints.
    pub fn close_idle_connections(&self) {
        if let Ok(client) = &self.client {
            client.close_idle_connections();
        }
    }

    /// Sends a request without a body as `user`, and reads the response.
    pub(super) async fn read(
        &self,
        user: &User,
        method: Method,
        path: &str,
        etag: Option<&HeaderValue>,
        timeout: Duration,
    ) -> Result<Response<Bytes>, ExtensionError> {
        let mut headers = HeaderMap::new();
        headers.insert(header::ACCEPT, HeaderValue::from_static("application/json"));
        if let Some(etag) = etag {
            headers.insert(header::IF_NONE_MATCH, etag.clone());
        }

        let url = self.url(path).await?;
        self.fetch(user, method, url, headers, timeout).await
    }

    /// Like [`read`](Self::read), with one of its [URLs](Self::url) and these headers.
    pub(super) async fn fetch(
        &self,
        user: &User,
        method: Method,
        url: Uri,
        mut headers: HeaderMap,
        timeout: Duration,
    ) -> Result<Response<Bytes>, ExtensionError> {
        add_user_headers(user, &mut headers).map_err(ExtensionError::User)?;

        let mut request = Request::new(Bytes::new());
        *request.method_mut() = method;
        *request.uri_mut() = url;
        *request.headers_mut() = headers;

        let exchange = self.client()?.fetch(request, FETCH_OPTIONS);
        let Ok(response) = tokio::time::timeout(timeout, exchange).await else {
            return Err(ExtensionError::Timeout);
        };

        let (head, body) = response.map_err(ExtensionError::Connection)?.into_parts();
        let body = body.map_err(ExtensionError::Body)?;
        Ok(Response::from_parts(head, body))
    }
}

impl ExtensionResource {
    /// Name of the resource in URLs.
    pub fn plural(&self) -> &str {
        self.0.text_at(&["resource"])
    }

    /// Kind of its objects.
    pub fn kind(&self) -> &str {
        self.0.text_at(&["responseKind", "kind"])
    }

    /// Whether its objects are in namespaces.
    pub fn is_namespaced(&self) -> bool {
        self.0.text_at(&["scope"]) == "Namespaced"
    }

    /// Whether it supports a verb.
    pub fn has_verb(&self, verb: &str) -> bool {
        self.0.texts_at(&["verbs"]).any(|own| own == verb)
    }
}

/// Client that verifies the server as the `spec` of its APIService says.
fn new_client(
    spec: &Value,
    service: &ServicePort,
    aggregation: &Aggregation,
) -> Result<HttpClient, ExtensionTlsError> {
    let bundle =
        base64::decode(spec.text_at(&["caBundle"]).as_bytes()).map_err(ExtensionTlsError::CaBundle)?;
    let bundle = if bundle.is_empty() { None } else { Some(Pem::CaBundle(bundle)) };
    let is_insecure = spec["insecureSkipTLSVerify"] == Value::Bool(true);
    let tls = client_tls(&aggregation.config, bundle, is_insecure).map_err(ExtensionTlsError::Tls)?;

    let dialer = Dialer::new(tls, CONNECT_TIMEOUT, AllowedAddresses::Anywhere)
        .with_egress(aggregation.services.egress.to(Network::Cluster))
        .with_server_name(Some(service.host()));
    Ok(HttpClient::new(dialer, HttpOptions::default()))
}

/// HTTP/1.1, because an upgrade needs a connection of its own, and HTTP/2 would send everything for a
/// ClusterIP to one endpoint.
pub(crate) fn client_tls(
    config: &AggregationConfig,
    ca: Option<Pem>,
    is_insecure: bool,
) -> Result<ClientTls, TlsError> {
    let mut files = ClientFiles { ca, certificate: None, key: None };
    if let Some((certificate, key)) = config.identity.clone() {
        files.certificate = Some(certificate.into());
        files.key = Some(key.into());
    }

    let trust = if is_insecure { DefaultTrust::SkipVerify } else { DefaultTrust::SystemRoots };
    ClientTls::load(files, trust, "http/1.1")
}

/// Upstream: transport.SetAuthProxyHeaders
pub(crate) fn add_user_headers(user: &User, headers: &mut HeaderMap) -> Result<(), http::Error> {
    let value = |text: &str| HeaderValue::from_bytes(text.as_bytes());

    headers.insert("x-remote-user", value(&user.name)?);
    if !user.uid.is_empty() {
        headers.insert("x-remote-uid", value(&user.uid)?);
    }
    for group in &user.groups {
        headers.try_append("x-remote-group", value(group)?)?;
    }

    for (key, values) in &user.extra {
        let name = HeaderName::try_from(format!("x-remote-extra-{}", utf8_percent_encode(key, ESCAPED)))?;
        for text in values {
            headers.try_append(&name, value(text)?)?;
        }
    }
    Ok(())
}
