//! Key by which other API servers know the resources of this one, and its address: `peerserverleases/ID_ADDRESS`.
//! kube-apiserver finds the address by a label, whatever the name of the key, and ignores the resources.
//!
//! The resources are published before the server is ready, so that no peer responds with 404 for an object that
//! was created here. The address follows when it is ready, and so does its number of connections.
//!
//! Upstream: reconcilers.PeerEndpointLeaseController

use super::server_key::ServerKey;
use super::{PEER_LEASES, Renewals, is_ready, ready, stopping, with_timeout};
use pintle_handlers::{Server, StartHook};
use pintle_meta::{Map, Value};
use pintle_resources::PeerKey;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use tokio::time::sleep_until;

/// Label with the ID of the server.
///
/// Upstream: reconcilers.APIServerIdentityLabel
const ID_LABEL: &str = "apiserverIdentity";
/// Annotation with the built-in resources of the server.
const RESOURCES_ANNOTATION: &str = "pintle.dev/resources";
/// Annotation with the custom resources in its `--etcd-servers-overrides`.
const OVERRIDES_ANNOTATION: &str = "pintle.dev/custom-overrides";
/// Annotation with the Kubernetes version of a server that has a setting for it.
const VERSION_ANNOTATION: &str = "pintle.dev/version-setting";
/// Annotation with the number of connections that the server could hand over. An unready server has none, because
/// it can't take those of others.
const CONNECTIONS_ANNOTATION: &str = "pintle.dev/connections";

/// Renews the key until a shutdown begins, and then deletes it.
pub(super) async fn run(server: Arc<Server>) {
    let server = &*server;
    tokio::select! {
        () = server.apis.peers.wait_loaded() => {}
        () = stopping(server) => return,
    }

    let mut key = ServerKey::new(server, PEER_LEASES, &key_name(server), object(server, None));
    let mut renewals = Renewals::new("peer_endpoint", "the address for other API servers");
    let mut published_address = None;

    loop {
        key.set_object(object(server, published_address));
        let next = renewals.run(key.renew(server)).await;
        // Also after a failure: a server must start on storage that is full.
        server.lifecycle.start_hooks.pass(StartHook::PeerEndpoint);

        tokio::select! {
            () = stopping(server) => break,
            () = sleep_until(next) => {}
            true = ready(server), if published_address.is_none() => published_address = Some(address(server)),
        }
    }

    if let Err(status) = with_timeout(key.remove(server)).await {
        tracing::warn!(%status, "address for other API servers not deleted; it expires soon");
    }
}

/// Name of the key of this server. Servers on one host share their ID, but may have different resources.
pub(super) fn key_name(server: &Server) -> String {
    format!("{}_{}", server.config.membership.server_id(), address(server))
}

/// Address for other API servers.
///
/// Upstream: apiserver.getPeerAddress
pub(super) fn address(server: &Server) -> SocketAddr {
    server.config.membership.peer_address.unwrap_or_else(|| server.advertised_address())
}

/// What the Endpoints object in the key of a server says.
///
/// Upstream: reconcilers.peerEndpointLeaseReconciler.GetLease
pub(super) fn parse(object: &Value) -> PeerKey {
    let annotation =
        |name: &str| object.at(&["metadata", "annotations", name]).and_then(Value::as_str).map(str::to_owned);

    PeerKey {
        address: address_in(object),
        resources: annotation(RESOURCES_ANNOTATION),
        custom_overrides: annotation(OVERRIDES_ANNOTATION),
    }
}

/// The Kubernetes version that a server is set to; empty without a setting.
pub(super) fn version_setting_in(object: &Value) -> &str {
    object.text_at(&["metadata", "annotations", VERSION_ANNOTATION])
}

/// Number of connections in the key of a server.
pub(super) fn connections_in(object: &Value) -> Option<usize> {
    // 32 bits, so that no sum overflows.
    let count: u32 = object.text_at(&["metadata", "annotations", CONNECTIONS_ANNOTATION]).parse().ok()?;
    usize::try_from(count).ok()
}

/// Address in the key of a server; `None` until it is first ready.
pub(super) fn address_in(object: &Value) -> Option<SocketAddr> {
    let subset = object.items_at(&["subsets"]).first()?;
    let ip: IpAddr = subset.items_at(&["addresses"]).first()?.text_at(&["ip"]).parse().ok()?;
    let port = subset.items_at(&["ports"]).first()?["port"].as_int()?;
    Some(SocketAddr::new(ip, u16::try_from(port).ok()?))
}

fn object(server: &Server, address: Option<SocketAddr>) -> Value {
    let labels = Value::from([(ID_LABEL, server.config.membership.server_id().into())]);
    let overrides: Vec<&str> = server.storage.clusters.custom_overrides().map(|(prefix, _)| prefix).collect();

    let mut annotations = Map::new();
    if is_ready(server) {
        annotations.insert(CONNECTIONS_ANNOTATION, server.network.movable_connections.count().to_string());
    }
    if server.config.membership.has_version_setting {
        annotations.insert(VERSION_ANNOTATION, server.config.feature_gates.version().to_string());
    }
    annotations.insert(OVERRIDES_ANNOTATION, overrides.join(","));
    annotations.insert(RESOURCES_ANNOTATION, server.apis.peers.own_resources());
    let metadata = Value::from([("labels", labels), ("annotations", Value::Map(annotations))]);

    match address {
        Some(address) => {
            Value::from([("metadata", metadata), ("subsets", Value::from_iter([subset(address)]))])
        }
        None => Value::from([("metadata", metadata)]),
    }
}

fn subset(address: SocketAddr) -> Value {
    let port = Value::from([
        ("name", "https".into()),
        ("port", i64::from(address.port()).into()),
        ("protocol", "TCP".into()),
    ]);
    let ip = Value::from([("ip", address.ip().to_string().into())]);

    Value::from([("addresses", Value::from_iter([ip])), ("ports", Value::from_iter([port]))])
}
