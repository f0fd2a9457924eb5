//! Changes the record of the cluster's Kubernetes version once all live API servers are set to another one. Servers without a
//! setting start as the recorded version, so one canary must not change it.

use super::{MASTER_LEASES, peer_endpoint, peers, ready, server_key, stopping, with_timeout};
use pintle_catalog::storage_keys::version_record;
use pintle_handlers::Server;
use pintle_meta::Status;
use pintle_resources::storage_status;
use pintle_retry::{is_line_due, next_tick};
use pintle_storage::{Compare, KeyRange, Op, RangeRequest, Revision, Txn};
use std::sync::Arc;
use std::time::Duration;

const CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// Number of checks in a row that a running server needs. A server that restarts is missing for a moment.
const AGREEING_CHECKS: u32 = 4;

/// Changes the record if this server is the last one to get the setting, as at the end of a rolling upgrade.
pub(in crate::background) async fn update_at_start(server: &Server) {
    if server.config.membership.has_version_setting {
        check(server, true).await;
    }
}

/// Changes the record when the last server with another setting has been gone for some time.
pub(super) async fn run(server: Arc<Server>) {
    let server = &*server;
    if !server.config.membership.has_version_setting || !ready(server).await {
        return;
    }

    let mut agreeing = 0;
    loop {
        let checking = async {
            next_tick(CHECK_INTERVAL).await;
            check(server, agreeing + 1 >= AGREEING_CHECKS).await
        };
        let is_due = tokio::select! {
            is_due = checking => is_due,
            () = stopping(server) => return,
        };
        agreeing = if is_due { agreeing + 1 } else { 0 };
    }
}

/// Returns whether a change of the record is due, and makes it if `may_write`.
async fn check(server: &Server, may_write: bool) -> bool {
    let checking = async {
        let Some(change) = due_change(server).await? else { return Ok(false) };
        if may_write {
            let response = server.storage.clusters.main().txn(change).await;
            if response.map_err(|error| storage_status(&error))?.succeeded {
                let version = server.config.feature_gates.version();
                tracing::info!(%version, "all API servers are set to this Kubernetes version; storage now records it");
            }
        }
        Ok(true)
    };

    with_timeout(checking).await.unwrap_or_else(|status| {
        if is_line_due!(()) {
            tracing::warn!(%status, "update of the recorded Kubernetes version failed; retrying");
        }
        false
    })
}

/// The write that records the version of this server, if the record differs and all other servers have the same setting.
async fn due_change(server: &Server) -> Result<Option<Txn>, Status> {
    let key = version_record(&server.config.storage_prefix);
    let own = server.config.feature_gates.version().to_string();
    let found = server.storage.clusters.main().range(RangeRequest::new(KeyRange::key(key.clone()))).await;
    let record = found.map_err(|error| storage_status(&error))?.kvs.into_iter().next();
    if record.as_ref().is_some_and(|record| record.bytes().is_ok_and(|value| *value == own.as_bytes())) {
        return Ok(None);
    }

    let peers = peers::read_objects(server).await?;
    let have_setting = peers.values().all(|peer| peer_endpoint::version_setting_in(peer) == own);
    // Before 1.36, kube-apiserver has only a key for the Service `kubernetes`.
    if !have_setting || other_endpoints(server).await? > peers.len() {
        return Ok(None);
    }

    let revision = record.map_or(Revision::ZERO, |record| record.mod_revision);
    Ok(Some(Txn::new().when(Compare::unchanged(key.clone(), revision)).then(Op::put(key, own))))
}

/// Number of other addresses that live servers advertise.
async fn other_endpoints(server: &Server) -> Result<usize, Status> {
    let request = RangeRequest::new(server_key::all(server, MASTER_LEASES));
    let found = server.storage.clusters.for_prefix(MASTER_LEASES).range(request).await;

    let own = format!("/{}", server.config.advertise_address);
    let keys = found.map_err(|error| storage_status(&error))?.kvs;
    Ok(keys.iter().filter(|kv| kv.lease.is_some() && !kv.key.ends_with(own.as_bytes())).count())
}
