//! Requests for what this server lacks and another API server has. They are proxied to that peer if possible, and
//! otherwise get 503. Only requests that would get 404 come here.
//!
//! Upstream: peerproxy.peerProxyHandler.WrapHandler

use super::connect::backend_response::streamed;
use super::connect::proxied_watch;
use super::front_proxy;
use crate::server::Server;
use futures_util::StreamExt;
use http::{HeaderValue, StatusCode};
use http_body_util::{BodyStream, StreamBody};
use metrics::counter;
use pintle_auth::Authorized;
use pintle_context::RequestInfo;
use pintle_meta::Status;
use pintle_resources::{PeerClient, ServedBy};
use pintle_transport::Response;
use std::sync::Arc;

/// Header of a request that a peer has proxied. It is not proxied again.
///
/// Upstream: peerproxy.PeerProxiedHeader
const PEER_PROXIED: &str = "x-kubernetes-peer-proxied";
/// Seconds after which clients should try again.
const RETRY_AFTER: u32 = 1;

/// Like [`of`], for the resource or subresource of the request.
pub(super) fn of_resource(server: &Server, request: &Authorized) -> Result<Option<PeerClient>, Status> {
    let RequestInfo { group, version, resource, subresource, parts, .. } = &request.received.info;
    let slash = if subresource.is_empty() { "" } else { "/" };
    let peer = of(server, request, || format!("{group}/{version}/{resource}{slash}{subresource}"))?;

    // A 404 for one object says that it is gone. Lists and discovery keep theirs, by which clients probe for an API.
    let names_object = parts.len() > 1;
    if peer.is_none()
        && names_object
        && server.apis.peers.may_be_served_by_unknown_peer(group, version, resource)
    {
        return Err(try_again("the resource is not served here, but another API server may serve it"));
    }
    Ok(peer)
}

/// A random one of the peers that serve the group, version or resource with this name; `None` if none does.
///
/// # Errors
/// 503 if the request can't be proxied, and while this server does not know its peers.
pub(super) fn of(
    server: &Server,
    request: &Authorized,
    name: impl FnOnce() -> String,
) -> Result<Option<PeerClient>, Status> {
    let mut reachable = match server.apis.peers.served_by(name) {
        ServedBy::Nobody => return Ok(None),
        ServedBy::Unknown => {
            return Err(try_again("the server does not know yet what other API servers serve"));
        }
        ServedBy::Peers(reachable) => reachable,
    };

    let is_proxied = request.received.head.headers.get(PEER_PROXIED).is_some_and(|value| value == "true");
    if is_proxied || reachable.is_empty() {
        MetricLabels::of(&request.received.info).count_error("endpoint_resolution");
        return Err(try_again(
            "the resource is served only by another API server, to which this one can't proxy the request",
        ));
    }

    let chosen = server.sources.below(reachable.len() as u64) as usize;
    Ok(Some(reachable.swap_remove(chosen)))
}

/// Sends the request to the peer, which authorizes its user again, and streams the response.
///
/// Upstream: peerproxy.peerProxyHandler.proxyRequestToDestinationAPIServer
///
/// # Errors
/// 503 if the peer does not respond; those of [`front_proxy::request`] and [`proxied_watch::response`].
pub(super) async fn proxy(
    server: Arc<Server>,
    peer: PeerClient,
    request: Authorized,
) -> Result<Response, Status> {
    let labels = MetricLabels::of(&request.received.info);
    let is_watch = request.received.info.verb == "watch";
    let is_read = request.received.head.method.is_safe();
    let draining = request.received.client.draining.clone();
    let address = peer.address;
    let user = server.access.authentication.front_proxy.user_for_peer(&request.user);
    let access = server.access.authorization.open_watch(&request);

    let (mut forwarded, client) = front_proxy::request(&server, *request.received)?;
    forwarded.headers_mut().insert(PEER_PROXIED, HeaderValue::from_static("true"));

    // A watch has no deadline, so a peer that hangs would keep it for ever.
    let waiting = pintle_flowcontrol::wait_for_webhook();
    let response = tokio::select! {
        response = peer.send(&user, forwarded) => response.map_err(|error| error.to_string()),
        () = server.apis.peers.wait_gone(address), if is_watch => Err("it has stopped".to_owned()),
    };
    drop(waiting);

    let response = match response {
        Ok(response) => response,
        Err(error) => {
            labels.count_error("proxy_transport");
            labels.count_request(StatusCode::SERVICE_UNAVAILABLE);

            let message = format!("error trying to reach the API server that serves the resource: {error}");
            // The peer may have stored a write, which client-go would repeat after `Retry-After`.
            return Err(if is_read { try_again(&message) } else { Status::service_unavailable(message) });
        }
    };
    labels.count_request(response.status());

    let response = proxied_watch::response(&server, access, client, response)?;
    if !is_watch || response.status() != StatusCode::OK {
        return Ok(response);
    }

    let end = async move {
        tokio::select! {
            () = server.apis.peers.wait_gone(address) => {}
            () = draining.cancelled() => {}
        }
    };
    Ok(response.map(|body| streamed(StreamBody::new(BodyStream::new(body).take_until(end)))))
}

fn try_again(message: &str) -> Status {
    Status::service_unavailable(message).retry_after(RETRY_AFTER)
}

/// Group, version and resource of a request; empty for discovery. A peer serves them, so clients can't add series.
#[derive(Default)]
struct MetricLabels {
    group: String,
    version: String,
    resource: String,
}

impl MetricLabels {
    fn of(info: &RequestInfo) -> MetricLabels {
        if !info.is_resource {
            return MetricLabels::default();
        }
        MetricLabels {
            group: info.group.to_string(),
            version: info.version.to_string(),
            resource: info.resource.to_string(),
        }
    }

    fn count_request(&self, code: StatusCode) {
        counter!(
            "apiserver_rerouted_request_total",
            "code" => code.as_u16().to_string(),
            "group" => self.group.clone(),
            "resource" => self.resource.clone(),
            "version" => self.version.clone(),
        )
        .increment(1);
    }

    fn count_error(&self, error_type: &'static str) {
        counter!(
            "apiserver_peer_proxy_errors_total",
            "group" => self.group.clone(),
            "resource" => self.resource.clone(),
            "type" => error_type,
            "version" => self.version.clone(),
        )
        .increment(1);
    }
}
