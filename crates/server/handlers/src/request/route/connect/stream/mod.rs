//! The exec, attach and portforward subresources: the client connection is upgraded to a stream to the
//! kubelet.
//!
//! ```text
//! SPDY, older WebSockets, kubelets that support WebSockets      copied unchanged (upgrade)
//! v5.channel.k8s.io                                             WebSocket to the client, SPDY to the kubelet (session)
//! SPDY/3.1+portforward.k8s.io                                   SPDY in WebSocket messages, unpacked (spdy_tunnel)
//! ```

mod copy;
mod exec_status;
mod frames;
mod session;
mod spdy_tunnel;

use super::backend_response::rejected;
use super::{Connect, headers, options};
use crate::server::Server;
use bytes::Bytes;
use http::header::{self, HeaderMap, HeaderName, HeaderValue};
use http::{Method, StatusCode, Uri};
use hyper::body::Incoming;
use pintle_auth::{Attributes, Decision};
use pintle_config::Gate;
use pintle_meta::{GroupResource, Object, Status, Value};
use pintle_transport::websocket::Takeover;
use pintle_transport::{Backend, Response, SPDY_PROTOCOL, Unreachable, response, websocket};

/// Option names, and the query parameters of the kubelet for them.
const FLAGS: [(&str, &str); 4] =
    [("stdin", "input"), ("stdout", "output"), ("stderr", "error"), ("tty", "tty")];

impl Connect {
    pub(super) async fn stream(&self) -> Result<Response, Status> {
        self.authorize_create().await?;

        let pod = self.object("pods", &self.info.name).await?;
        let is_port_forward = self.info.subresource == "portforward";
        let path = if is_port_forward {
            format!("/portForward/{}/{}", pod.namespace(), pod.name())
        } else {
            let container = options::choose_container(&pod, self.options.text_at(&["container"]))?;
            format!("/{}/{}/{}/{container}", self.info.subresource, pod.namespace(), pod.name())
        };

        let node = pod.text_at(&["spec", "nodeName"]);
        if node.is_empty() {
            return Err(Status::bad_request(format!("pod {} does not have a host assigned", self.info.name)));
        }
        let kubelet = self.kubelet(node).await?;
        let url = format!("https://{}{path}{}", kubelet.authority(), self.stream_query());
        let url: Uri = url.parse().map_err(|_| Status::unclassified("the kubelet URL is invalid"))?;

        if !headers::asks_upgrade(&self.head.headers) {
            return Err(Status::bad_request("Upgrade request required"));
        }
        if kubelet.speaks_websockets
            && self.server.config.feature_gates.is_enabled(Gate::ExtendWebSocketsToKubelet)
        {
            return self.proxy_upgrade(Backend::Kubelet, url).await;
        }

        let protocols = pintle_transport::websocket::protocols(&self.head.headers);
        if !is_port_forward && protocols.iter().any(|protocol| protocol == session::PROTOCOL) {
            return self.open_session(url);
        }
        if is_port_forward && protocols.iter().any(|protocol| spdy_tunnel::is_tunnel(protocol)) {
            return self.unpack_tunnel(url, &protocols).await;
        }
        self.proxy_upgrade(Backend::Kubelet, url).await
    }

    /// Requires the verb `create`. A WebSocket request is a GET, which authorization maps to `get`, but it
    /// does the same as a POST.
    ///
    /// Upstream: rest.ensureAuthorizedForVerb
    async fn authorize_create(&self) -> Result<(), Status> {
        let is_required =
            self.server.config.feature_gates.is_enabled(Gate::AuthorizePodWebsocketUpgradeCreatePermission);
        if !is_required || self.info.verb == "create" {
            return Ok(());
        }

        let attributes = Attributes { verb: "create", ..Attributes::of_request(&self.user, &self.info) };
        let evaluation = self.server.access.authorization.evaluate(&attributes).await.loaded()?;
        if let Some(error) = evaluation.error {
            return Err(Status::unclassified(error));
        }
        if evaluation.decision != Decision::Allow {
            let resource = GroupResource::new(attributes.group, attributes.resource);
            return Err(Status::forbidden(&resource, attributes.name, &evaluation.reason));
        }
        Ok(())
    }

    /// Returns whether a boolean option is true.
    pub(super) fn has(&self, option: &str) -> bool {
        self.options.get(option).and_then(Value::as_bool) == Some(true)
    }

    /// Returns the query for the kubelet.
    fn stream_query(&self) -> String {
        let mut query = form_urlencoded::Serializer::new(String::new());
        for word in self.options.texts_at(&["command"]) {
            query.append_pair("command", word);
        }
        for (option, parameter) in FLAGS {
            if self.has(option) {
                query.append_pair(parameter, "1");
            }
        }

        let ports = self.options.items_at(&["ports"]).iter().filter_map(Value::as_int);
        let ports: Vec<String> = ports.map(|port| port.to_string()).collect();
        if !ports.is_empty() {
            query.append_pair("port", &ports.join(","));
        }

        let query = query.finish();
        if query.is_empty() { query } else { format!("?{query}") }
    }

    /// Proxies the upgrade request unchanged, and connects both streams if the backend accepts.
    pub(super) async fn proxy_upgrade(&self, peer: Backend, url: Uri) -> Result<Response, Status> {
        let mut wanted = self.backend_headers(true);
        // An upgrade request has no body: its end would be read as the start of the stream.
        wanted.remove(http::header::CONTENT_LENGTH);
        wanted.remove(http::header::TRANSFER_ENCODING);

        let upgrade = Upgrade { peer, method: self.head.method.clone(), url, headers: wanted };
        self.upgrade(upgrade).await
    }

    /// Returns the request that upgrades a kubelet connection to SPDY, with `protocols` as the offered stream
    /// protocols.
    fn spdy_upgrade(&self, url: Uri, protocols: &[&str]) -> Upgrade {
        let mut wanted = self.backend_headers(false);
        for name in spdy_tunnel::HEADERS {
            wanted.remove(name);
        }

        Upgrade { peer: Backend::Kubelet, method: Method::POST, url, headers: wanted }.into_spdy(protocols)
    }
}

/// Header with the stream protocol on top of SPDY.
const STREAM_PROTOCOL: HeaderName = HeaderName::from_static("x-stream-protocol-version");

/// Upgrade request to a backend. The client gets 101 only after the backend has accepted.
struct Upgrade {
    peer: Backend,
    method: Method,
    url: Uri,
    headers: HeaderMap,
}

impl Upgrade {
    /// Changes the request to upgrade to SPDY, with `protocols` as the offered stream protocols.
    fn into_spdy(mut self, protocols: &[&str]) -> Upgrade {
        self.headers.insert(header::CONNECTION, HeaderValue::from_static("Upgrade"));
        self.headers.insert(header::UPGRADE, HeaderValue::from_static(SPDY_PROTOCOL));
        self.headers.remove(&STREAM_PROTOCOL);
        for protocol in protocols.iter().filter_map(|protocol| HeaderValue::from_str(protocol).ok()) {
            self.headers.append(STREAM_PROTOCOL, protocol);
        }
        self
    }

    /// Sends the request. The backend may not accept the upgrade.
    async fn send(self, server: &Server) -> Result<http::Response<Incoming>, Unreachable> {
        let mut request = http::Request::new(response::whole(Bytes::new()));
        *request.method_mut() = self.method;
        *request.uri_mut() = self.url;
        *request.headers_mut() = self.headers;

        server.network.kubelets.send(self.peer, request).await
    }
}

impl Connect {
    /// Upgrades the client connection and connects it to the backend, if that accepts; else returns the
    /// response of the backend.
    async fn upgrade(&self, upgrade: Upgrade) -> Result<Response, Status> {
        let client = websocket::takeover(&self.head)?;
        let response = upgrade.send(&self.server).await;
        let response =
            response.map_err(|error| Status::unclassified(format!("error dialing backend: {error}")))?;
        join(&self.server, client, response)
    }
}

/// Connects the client to a backend that has accepted its upgrade. No other response leaves a tunnel
/// (CVE-2018-1002105).
pub(in crate::request::route) fn join(
    server: &Server,
    client: Takeover,
    response: http::Response<Incoming>,
) -> Result<Response, Status> {
    join_until(server, client, response, std::future::pending())
}

/// Like [`join`], but closes both connections when `end` completes.
pub(in crate::request::route) fn join_until(
    server: &Server,
    client: Takeover,
    mut response: http::Response<Incoming>,
    end: impl Future<Output = ()> + Send + 'static,
) -> Result<Response, Status> {
    if response.status() != StatusCode::SWITCHING_PROTOCOLS {
        return rejected(response);
    }

    let protocol = response.headers().get(header::UPGRADE);
    let is_websocket =
        protocol.is_some_and(|protocol| protocol.as_bytes().eq_ignore_ascii_case(b"websocket"));
    let backend = hyper::upgrade::on(&mut response);
    let accepted = response.map(|_| response::whole(Bytes::new()));
    Ok(server.network.upgraded_connections.serve(accepted, copy::between(client, backend, is_websocket, end)))
}
