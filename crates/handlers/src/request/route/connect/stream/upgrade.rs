//! Proxies protocol upgrades: the client gets 101 only after the backend has accepted.

use super::super::Connect;
use super::super::backend_response::rejected;
use super::copy;
use crate::server::Server;
use bytes::Bytes;
use http::header::{self, HeaderMap, HeaderName, HeaderValue};
use http::{Method, StatusCode, Uri};
use hyper::body::Incoming;
use pintle_meta::Status;
use pintle_transport::{Backend, Response, SPDY_PROTOCOL, Unreachable, response, websocket};

/// Header with the stream protocol on top of SPDY.
pub(super) const STREAM_PROTOCOL: HeaderName = HeaderName::from_static("x-stream-protocol-version");

/// Upgrade request to a backend.
pub(super) struct Upgrade {
    pub(super) peer: Backend,
    pub(super) method: Method,
    pub(super) url: Uri,
    pub(super) headers: HeaderMap,
}

impl Upgrade {
    /// Changes the request to upgrade to SPDY, with `protocols` as the offered stream protocols.
    pub(super) fn into_spdy(mut self, protocols: &[&str]) -> Upgrade {
        self.headers.insert(header::CONNECTION, HeaderValue::from_static("Upgrade"));
        self.headers.insert(header::UPGRADE, HeaderValue::from_static(SPDY_PROTOCOL));
        self.headers.remove(&STREAM_PROTOCOL);
        for protocol in protocols.iter().filter_map(|protocol| HeaderValue::from_str(protocol).ok()) {
            self.headers.append(STREAM_PROTOCOL, protocol);
        }
        self
    }

    /// Sends the request. The backend may not accept the upgrade.
    pub(super) async fn send(self, server: &Server) -> Result<http::Response<Incoming>, Unreachable> {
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
    pub(super) async fn upgrade(&self, upgrade: Upgrade) -> Result<Response, Status> {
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
    client: hyper::upgrade::OnUpgrade,
    mut response: http::Response<Incoming>,
) -> Result<Response, Status> {
    if response.status() != StatusCode::SWITCHING_PROTOCOLS {
        return rejected(response);
    }

    let backend = hyper::upgrade::on(&mut response);
    let accepted = response.map(|_| response::whole(Bytes::new()));
    Ok(server.network.upgraded_connections.serve(accepted, copy::between(client, backend)))
}
