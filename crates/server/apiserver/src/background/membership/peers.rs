//! Finds the other API servers and their resources: from their keys in storage, and from their discovery if requests
//! can be proxied to them. The two loops are separate, so a peer that hangs delays no news from storage.
//!
//! Upstream: peerproxy.peerProxyHandler.syncPeerDiscoveryCache

use super::key_changes::KeyChanges;
use super::{PEER_LEASES, READY_POLL_INTERVAL, RETRY_DELAY, peer_endpoint, server_key, with_timeout};
use futures_util::future::join_all;
use pintle_handlers::Server;
use pintle_meta::{Status, Str, Value};
use pintle_resources::{PeerClient, PeerKey, storage_status};
use pintle_retry::{Outage, tick_after};
use pintle_storage::RangeRequest;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, timeout, timeout_at};

/// Longest interval between two reads of the keys, and between two requests for the discovery of a peer.
const SYNC_INTERVAL: Duration = Duration::from_secs(10);
/// Interval between requests for discovery after one has failed.
const DISCOVERY_RETRY_DELAY: Duration = Duration::from_secs(2);

/// Keeps the peers current. Runs until it is dropped.
pub(in crate::background) async fn run(server: Arc<Server>) {
    // Other loops report an outage of storage at the start.
    server.storage.cache.wait_ready().await;

    let keys_changed = Notify::new();
    tokio::join!(sync_keys(&server, &keys_changed), sync_discovery(&server, &keys_changed));
}

async fn sync_keys(server: &Server, keys_changed: &Notify) {
    let storage = &**server.storage.clusters.for_prefix(PEER_LEASES);
    let mut changes = KeyChanges::new(server_key::all(server, PEER_LEASES), |_| true);
    let mut outage = Outage::default();

    loop {
        match with_timeout(read_keys(server)).await {
            Ok(keys) => {
                outage.end();
                if server.apis.peers.sync(keys) {
                    keys_changed.notify_one();
                }
                // Also without an event: the watch may hang, and peers that are gone must be forgotten.
                let _timed_out =
                    timeout_at(tick_after(Instant::now(), SYNC_INTERVAL), changes.next(storage)).await;
            }
            Err(status) => {
                count_error("lease_list");
                if outage.begin() {
                    tracing::warn!(%status, "read of the other API servers failed; keeping the known ones");
                }
                sleep(RETRY_DELAY).await;
            }
        }
    }
}

/// Keys of all other servers, by their names.
pub(in crate::background) async fn read_keys(server: &Server) -> Result<BTreeMap<Str, PeerKey>, Status> {
    let objects = read_objects(server).await?;
    Ok(objects.into_iter().map(|(name, object)| (name, peer_endpoint::parse(&object))).collect())
}

/// Endpoints objects of all other servers, by the names of their keys.
pub(super) async fn read_objects(server: &Server) -> Result<BTreeMap<Str, Value>, Status> {
    let request = RangeRequest::new(server_key::all(server, PEER_LEASES));
    let storage = server.storage.clusters.for_prefix(PEER_LEASES);
    let found = storage.range(request).await.map_err(|error| storage_status(&error))?;

    let own_name = peer_endpoint::key_name(server);
    let mut objects = BTreeMap::new();
    for kv in found.kvs {
        let key = String::from_utf8_lossy(&kv.key);
        let name = key.rsplit('/').next().unwrap_or_default();
        // A key without a storage lease would never expire: that of a restored backup, for example.
        if name == own_name || kv.lease.is_none() {
            continue;
        }

        match server_key::decode(server, &kv) {
            Ok(object) => {
                objects.insert(Str::from(name), object);
            }
            Err(status) => {
                count_error("hostport_resolution");
                tracing::warn!(key = ?kv.key, %status, "key of an API server is invalid; ignoring it");
            }
        }
    }
    Ok(objects)
}

async fn sync_discovery(server: &Server, keys_changed: &Notify) {
    let peers = &server.apis.peers;
    if !peers.can_proxy() {
        return;
    }

    // Before that, `is_built_in` can't tell.
    while !server.served().has_loaded_crds() || server.apis.aggregation.api_services().is_none() {
        sleep(READY_POLL_INTERVAL).await;
    }

    loop {
        let requests = peers.to_discover().into_iter().map(|(name, peer)| discover(server, name, peer));
        let outcomes = join_all(requests).await;

        let interval = if outcomes.contains(&false) { DISCOVERY_RETRY_DELAY } else { SYNC_INTERVAL };
        let _timed_out = timeout(interval, keys_changed.notified()).await;
    }
}

/// Fetches and records the discovery of one peer. Returns whether it has responded.
async fn discover(server: &Server, name: Str, peer: PeerClient) -> bool {
    let peers = &server.apis.peers;
    let address = peer.address;

    match peer.discovery(|group, version| is_built_in(server, group, version)).await {
        Ok(groups) => {
            if peers.set_discovery(&name, address, Some(groups)) {
                tracing::info!(%address, "discovery of a peer API server loaded");
            }
            true
        }
        Err(error) => {
            count_error("fetch_discovery");
            if peers.set_discovery(&name, address, None) {
                tracing::warn!(%address, %error, "discovery of a peer API server failed; not proxying to it");
            }
            false
        }
    }
}

/// Whether a version in the discovery of a peer is built into it. All servers have the same CRDs and APIServices, and
/// this one must not list those that it has seen deleted.
///
/// Upstream: peerproxy.GVExclusionManager
fn is_built_in(server: &Server, group: &str, version: &str) -> bool {
    let served = server.served();
    let local = served.group(group).and_then(|group| group.version(version));
    let is_custom = local.is_some_and(|local| local.is_custom());

    let api_services = server.apis.aggregation.api_services();
    let is_extension = api_services.is_some_and(|all| all.extension(group, version).is_some());
    !is_custom && !is_extension
}

fn count_error(error_type: &'static str) {
    metrics::counter!("apiserver_peer_discovery_sync_errors_total", "type" => error_type).increment(1);
}
