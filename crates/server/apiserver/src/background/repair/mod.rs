//! Repair of ClusterIP and node port allocations. Each write of a Service allocates and releases them itself;
//! this loop repairs what a server left that stopped during a write, and allocations that older versions
//! stored elsewhere. Any number of API servers can run it at the same time.

mod ip_addresses;
mod node_ports;

use super::work_queue::WorkQueue;
use node_ports::LeakedPorts;
use pintle_handlers::Server;
use pintle_meta::Status;
use pintle_retry::{Outage, OutageChange};
use std::sync::Arc;
use std::time::Duration;

/// Time between two repairs.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Interval {
    min: Duration,
    /// Longest random addition, so that API servers don't all repair at once.
    jitter: Duration,
}

const INTERVAL: Interval = Interval { min: Duration::from_secs(600), jitter: Duration::from_secs(60) };
/// After a repair that found allocations that may be leaked.
const SHORT_INTERVAL: Interval = Interval { min: Duration::from_secs(60), jitter: Duration::from_secs(10) };
/// Minimum age of an unused allocation before it is released; `--request-timeout`, if that is longer. Covers
/// the duration of a write, the time that it has to release its allocations, and clock skew. So three repairs
/// find a port without a Service before it is released.
const GRACE_PERIOD: Duration = Duration::from_secs(120);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum RepairOutcome {
    /// All allocations match.
    Consistent,
    /// There are allocations without a Service that may still be in use by a write.
    PossibleLeaks,
}

/// Runs the repair at each interval, once the server is ready.
pub(super) async fn run(server: Arc<Server>) {
    let mut leaked_ports = LeakedPorts::default();
    let mut interval = SHORT_INTERVAL;
    let queue = WorkQueue::new("service_ip_repair");
    let mut outage = Outage::default();
    let possible_leak = &server.allocations.possible_leak;

    loop {
        let wait =
            |interval: Interval| tokio::time::sleep(server.sources.spread(interval.min, interval.jitter));
        tokio::select! {
            () = wait(interval) => {}
            () = possible_leak.notified(), if interval == INTERVAL => wait(SHORT_INTERVAL).await,
        }
        if !server.is_bootstrapped() {
            continue;
        }

        let outcome = queue.run(repair(&server, &mut leaked_ports, leaked_before(&server))).await;
        if let Some(OutageChange::Began(status)) = outage.record(&outcome) {
            tracing::warn!(%status, "repair of ClusterIPs and node ports failed; retrying later");
        }
        if outcome.is_err() {
            queue.retry();
        }

        interval = match outcome {
            Ok(RepairOutcome::Consistent) => INTERVAL,
            Ok(RepairOutcome::PossibleLeaks) | Err(_) => SHORT_INTERVAL,
        };
    }
}

/// A failure is only logged: [`run`] repairs again later.
pub(super) async fn run_once(server: &Arc<Server>) {
    if let Err(status) = repair(server, &mut LeakedPorts::default(), leaked_before(server)).await {
        tracing::warn!(%status, "repair of ClusterIPs and node ports failed; retrying later");
    }
}

async fn repair(
    server: &Arc<Server>,
    leaked_ports: &mut LeakedPorts,
    leaked_before: i64,
) -> Result<RepairOutcome, Status> {
    let addresses = ip_addresses::repair(server, leaked_before).await?;
    let ports = leaked_ports.repair(server, leaked_before).await?;

    let is_consistent = addresses == RepairOutcome::Consistent && ports == RepairOutcome::Consistent;
    Ok(if is_consistent { RepairOutcome::Consistent } else { RepairOutcome::PossibleLeaks })
}

/// Unix time in seconds. Unused allocations from before it are leaked.
fn leaked_before(server: &Server) -> i64 {
    let grace = GRACE_PERIOD.max(server.config.request_timeout).as_secs();
    server.sources.unix_seconds().saturating_sub_unsigned(grace)
}

#[cfg(test)]
mod tests;
