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
use tokio::time::Instant;

const CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// Time for which a server with another setting must have been gone. One that restarts is missing for a moment.
const RESTART: Duration = Duration::from_secs(20);
/// The same for a server without a setting. It needs the record when its machine is back.
const REBOOT: Duration = Duration::from_hours(1);

/// What a check has found.
enum Found {
    /// The record has the version of this server.
    Current,
    /// Another server delays a change by this time.
    Delay(Duration),
    /// All live servers have the setting, and this write records it.
    Due(Txn),
}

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

    let changing = async {
        let mut not_before = Instant::now() + RESTART;
        loop {
            let delay = check(server, Instant::now() >= not_before).await;
            not_before = not_before.max(Instant::now() + delay);
            next_tick(CHECK_INTERVAL).await;
        }
    };
    tokio::select! {
        () = changing => {}
        () = stopping(server) => {}
    }
}

/// Makes a due change if `may_write`. Returns the time for which no later check may.
async fn check(server: &Server, may_write: bool) -> Duration {
    let checking = async {
        match find(server).await? {
            Found::Current => return Ok(RESTART),
            Found::Delay(delay) => return Ok(delay),
            Found::Due(change) if may_write => {
                let response = server.storage.clusters.main().txn(change).await;
                if response.map_err(|error| storage_status(&error))?.succeeded {
                    let version = server.config.feature_gates.version();
                    tracing::info!(%version, "all API servers are set to this Kubernetes version; storage now records it");
                }
            }
            Found::Due(_) => {}
        }
        Ok(Duration::ZERO)
    };

    with_timeout(checking).await.unwrap_or_else(|status| {
        if is_line_due!(()) {
            tracing::warn!(%status, "update of the recorded Kubernetes version failed; retrying");
        }
        RESTART
    })
}

async fn find(server: &Server) -> Result<Found, Status> {
    let key = version_record(&server.config.storage_prefix);
    let own = server.config.feature_gates.version().to_string();
    let found = server.storage.clusters.main().range(RangeRequest::new(KeyRange::key(key.clone()))).await;
    let record = found.map_err(|error| storage_status(&error))?.kvs.into_iter().next();
    if record.as_ref().is_some_and(|record| record.bytes().is_ok_and(|value| *value == own.as_bytes())) {
        return Ok(Found::Current);
    }

    let peers = peers::read_objects(server).await?;
    let settings = Vec::from_iter(peers.values().map(peer_endpoint::version_setting_in));
    if settings.iter().any(|setting| setting.is_empty()) {
        return Ok(Found::Delay(REBOOT));
    }
    // Before 1.36, kube-apiserver has only a key for the Service `kubernetes`.
    if settings.iter().any(|setting| *setting != own) || other_endpoints(server).await? > peers.len() {
        return Ok(Found::Delay(RESTART));
    }

    let revision = record.map_or(Revision::ZERO, |record| record.mod_revision);
    Ok(Found::Due(Txn::new().when(Compare::unchanged(key.clone(), revision)).then(Op::put(key, own))))
}

/// Number of other addresses that live servers advertise.
async fn other_endpoints(server: &Server) -> Result<usize, Status> {
    let request = RangeRequest::new(server_key::all(server, MASTER_LEASES));
    let found = server.storage.clusters.for_prefix(MASTER_LEASES).range(request).await;

    let own = format!("/{}", server.config.advertise_address);
    let keys = found.map_err(|error| storage_status(&error))?.kvs;
    Ok(keys.iter().filter(|kv| kv.lease.is_some() && !kv.key.ends_with(own.as_bytes())).count())
}
