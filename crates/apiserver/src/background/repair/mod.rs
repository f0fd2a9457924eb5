//! Repair of ClusterIP and node port allocations. Each write of a Service allocates and releases them itself; this loop
//! repairs what a server left that stopped during a write, and allocations that older versions stored elsewhere. Any
//! number of API servers can run it at the same time.

mod ip_addresses;
mod node_ports;

use node_ports::LeakedPorts;
use pintle_config::WorkQueue;
use pintle_handlers::Server;
use pintle_meta::Status;
use pintle_retry::{Outage, OutageChange};
use std::sync::Arc;
use std::time::Duration;

/// Repair interval and its maximum jitter, so that API servers don't run it all at once.
const EVERY: (Duration, Duration) = (Duration::from_secs(600), Duration::from_secs(60));
/// The same after a repair that found allocations that may be leaked.
const SOON: (Duration, Duration) = (Duration::from_secs(60), Duration::from_secs(10));
/// Minimum age of an unused allocation before it is released; `--request-timeout`, if that is longer. Covers the
/// duration of a write, the time that it has to release its allocations, and clock skew. So three repairs find a port
/// without a Service before it is released.
const GRACE: Duration = Duration::from_secs(120);

/// Result of a repair.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum RepairOutcome {
    /// All allocations match.
    Whole,
    /// There are allocations without a Service that may still be in use by a write.
    Strays,
}

/// Runs the repair at each interval, once the server is ready.
pub(super) async fn run(server: Arc<Server>) {
    let (mut strays, mut next) = (LeakedPorts::default(), SOON);
    let queue = WorkQueue::new("service_ip_repair");
    let mut outage = Outage::default();
    loop {
        let wait = |(least, spread)| tokio::time::sleep(server.sources.spread(least, spread));
        tokio::select! {
            () = wait(next) => {}
            () = server.possible_leak.notified(), if next == EVERY => wait(SOON).await,
        }
        if !server.is_bootstrapped() {
            continue;
        }
        let outcome = queue.run(look_with(&server, &mut strays, lost_before(&server))).await;
        if let Some(OutageChange::Began(status)) = outage.record(&outcome) {
            tracing::warn!(%status, "repair of ClusterIPs and node ports failed; retrying later");
        }
        next = match outcome.inspect_err(|_| queue.retry()) {
            Ok(RepairOutcome::Whole) => EVERY,
            Ok(RepairOutcome::Strays) | Err(_) => SOON,
        };
    }
}

/// Runs the repair once.
pub(super) async fn look(server: &Arc<Server>) {
    if let Err(status) = look_with(server, &mut LeakedPorts::default(), lost_before(server)).await {
        tracing::warn!(%status, "repair of ClusterIPs and node ports failed; retrying later");
    }
}

async fn look_with(
    server: &Arc<Server>,
    strays: &mut LeakedPorts,
    lost_before: i64,
) -> Result<RepairOutcome, Status> {
    let addresses = ip_addresses::look(server, lost_before).await?;
    let ports = strays.look(server, lost_before).await?;
    Ok(if (addresses, ports) == (RepairOutcome::Whole, RepairOutcome::Whole) {
        RepairOutcome::Whole
    } else {
        RepairOutcome::Strays
    })
}

/// Unix time in seconds. Unused allocations from before it are leaked.
fn lost_before(server: &Server) -> i64 {
    let grace = GRACE.max(server.config.request_timeout).as_secs();
    server.sources.unix_seconds().saturating_sub_unsigned(grace)
}

#[cfg(test)]
mod tests;
