//! Deletes expired identity leases: API servers that were killed could not delete theirs.
//!
//! Upstream: apiserverleasegc.Controller

use super::identity_lease::{IDENTITY, IDENTITY_LABEL, NAMESPACE};
use super::ready;
use crate::background::work_queue::WorkQueue;
use pintle_handlers::{Server, all_objects, loopback};
use pintle_meta::time::MicroTime;
use pintle_meta::{Object, Status, Value};
use pintle_watchcache::Freshness;
use std::sync::Arc;
use std::time::Duration;

/// Upstream: apiserver.IdentityLeaseGCPeriod
const GC_INTERVAL: Duration = Duration::from_secs(3600);

/// Deletes expired leases at each interval.
pub(in crate::background) async fn run(server: Arc<Server>) {
    if !ready(&server).await {
        return;
    }

    let queue = WorkQueue::new("identity_lease_garbage_collector");
    loop {
        if let Err(status) = queue.run(delete_expired(&server)).await {
            tracing::warn!(%status, "deletion of expired identity leases failed; retrying in an hour");
            queue.retry();
        }
        tokio::time::sleep(GC_INTERVAL).await;
    }
}

/// Deletes all expired leases.
pub(super) async fn delete_expired(server: &Arc<Server>) -> Result<(), Status> {
    let Some(endpoint) = server.served().preferred("coordination.k8s.io", "leases") else { return Ok(()) };
    let now = server.sources.unix_seconds();
    let leases = all_objects(server, &endpoint, Freshness::Any).await?;

    for lease in leases.iter().filter(|lease| is_identity(lease) && is_expired(lease, now)) {
        // The watch cache may be behind.
        let stored = loopback::get_stored(server, &endpoint, lease).await?;
        if let Some(lease) = stored.filter(|lease| is_expired(lease, now)) {
            loopback::delete(server, &endpoint, &lease).await?;
            tracing::info!(name = lease.name(), "expired identity lease of an API server deleted");
        }
    }
    Ok(())
}

fn is_identity(lease: &Value) -> bool {
    lease.namespace() == NAMESPACE && lease.text_at(&["metadata", "labels", IDENTITY_LABEL]) == IDENTITY
}

/// Whether the lease was not renewed for its duration. One without a duration or time of renewal is invalid.
///
/// Upstream: apiserverleasegc.isLeaseExpired
fn is_expired(lease: &Value, now: i64) -> bool {
    let Some(duration) = lease["spec"]["leaseDurationSeconds"].as_int() else { return true };
    let Ok(renewed) = MicroTime::parse(lease.text_at(&["spec", "renewTime"])) else { return true };

    let renewed_seconds = renewed.unix_micros().div_euclid(1_000_000);
    renewed_seconds.saturating_add(duration) < now
}
