//! Keys of all API servers of the cluster, those of kube-apiserver included.

use super::super::key_changes::KeyChanges;
use super::super::{MASTER_LEASES, server_key};
use pintle_catalog::validation::is_endpoint_ip;
use pintle_handlers::Server;
use pintle_meta::{Status, Value};
use pintle_resources::storage_status;
use pintle_storage::{Compare, Event, KeyValue, Op, RangeRequest, Storage, Txn};
use std::collections::BTreeSet;
use std::net::IpAddr;

/// The storage cluster that has the keys.
pub(super) fn storage(server: &Server) -> &dyn Storage {
    &**server.storage.clusters.for_prefix(MASTER_LEASES)
}

/// Addresses of all API servers, sorted as text. Deletes keys without a storage lease, which would never
/// expire: those of a restored backup, for example.
///
/// Upstream: reconcilers.storageLeases.ListLeases
///
/// # Errors
/// Those of storage.
pub(super) async fn addresses(server: &Server) -> Result<Vec<String>, Status> {
    let request = RangeRequest::new(server_key::all(server, MASTER_LEASES));
    let found = storage(server).range(request).await.map_err(|error| storage_status(&error))?;

    let mut addresses = BTreeSet::new();
    for kv in found.kvs {
        if kv.lease.is_none() {
            delete(storage(server), &kv).await?;
            continue;
        }

        match server_key::decode(server, &kv) {
            Ok(object) => addresses.extend(address(&object)),
            Err(status) => {
                tracing::warn!(key = ?kv.key, %status, "key of an API server is invalid; ignoring it")
            }
        }
    }
    Ok(addresses.into_iter().collect())
}

/// Address in the value of a key; `None` if no endpoint can have it.
fn address(object: &Value) -> Option<String> {
    let subset = object.items_at(&["subsets"]).first()?;
    let address = subset.items_at(&["addresses"]).first()?.text_at(&["ip"]);

    let is_usable = address.parse::<IpAddr>().is_ok_and(is_endpoint_ip);
    if is_usable { Some(address.to_owned()) } else { None }
}

async fn delete(storage: &dyn Storage, kv: &KeyValue) -> Result<(), Status> {
    tracing::warn!(key = ?kv.key, "key of an API server would never expire; deleting it");

    let unchanged = Compare::unchanged(kv.key.clone(), kv.mod_revision);
    let txn = Txn::new().when(unchanged).then(Op::delete(kv.key.clone()));
    storage.txn(txn).await.map_err(|error| storage_status(&error))?;
    Ok(())
}

/// Watch that reports when an API server comes or goes.
pub(super) fn changes(server: &Server) -> KeyChanges {
    KeyChanges::new(server_key::all(server, MASTER_LEASES), comes_or_goes)
}

/// Whether the event is more than a renewal.
fn comes_or_goes(event: &Event) -> bool {
    match event {
        Event::Put { kv, .. } => kv.version == 1,
        Event::Delete { .. } => true,
    }
}
