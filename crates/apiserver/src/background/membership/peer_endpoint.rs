//! Address at which other API servers reach this one: the key `peerserverleases/ID`. kube-apiservers of
//! another version send requests there that only this server can serve.
//!
//! Upstream: reconcilers.PeerEndpointLeaseController

use super::server_key::ServerKey;
use super::{PEER_LEASES, Renewals, ready, stopping, with_timeout};
use pintle_handlers::Server;
use pintle_meta::Value;
use std::net::SocketAddr;
use tokio::time::sleep_until;

/// Label with the ID of the server.
///
/// Upstream: reconcilers.APIServerIdentityLabel
const ID_LABEL: &str = "apiserverIdentity";

/// Renews the key until a shutdown begins, and then deletes it.
pub(super) async fn run(server: &Server) {
    if !ready(server).await {
        return;
    }

    let id = server.config.membership.server_id();
    let mut key = ServerKey::new(server, PEER_LEASES, &id, object(&id, address(server)));
    let mut renewals = Renewals::new("peer_endpoint", "the address for other API servers");

    loop {
        // Not cancelled by a shutdown: a write that is applied after the deletion would stay.
        let next = renewals.run(key.renew(server)).await;
        tokio::select! {
            () = stopping(server) => break,
            () = sleep_until(next) => {}
        }
    }

    if let Err(status) = with_timeout(key.remove(server)).await {
        tracing::warn!(%status, "address for other API servers not deleted; it expires soon");
    }
}

/// Address for other API servers.
///
/// Upstream: apiserver.getPeerAddress
pub(super) fn address(server: &Server) -> SocketAddr {
    server.config.membership.peer_address.unwrap_or_else(|| server.advertised_address())
}

fn object(id: &str, address: SocketAddr) -> Value {
    let port = Value::from([
        ("name", "https".into()),
        ("port", i64::from(address.port()).into()),
        ("protocol", "TCP".into()),
    ]);
    let ip = Value::from([("ip", address.ip().to_string().into())]);

    let list = |value: Value| [value].into_iter().collect::<Value>();
    let metadata = Value::from([("labels", Value::from([(ID_LABEL, id.into())]))]);
    let subset = Value::from([("addresses", list(ip)), ("ports", list(port))]);
    Value::from([("metadata", metadata), ("subsets", list(subset))])
}
