//! The API server as a member of a cluster: how pods, other API servers and administrators find it.
//!
//! ```text
//! endpoints/        endpoints of the Service `kubernetes`, from the keys of all API servers
//! peer_endpoint     resources, address and load for other API servers
//! peers             resources and addresses of the other API servers
//! balancing/        hands connections over to API servers that have fewer
//! identity_lease    Lease `kube-system/apiserver-...`
//! expired_leases    deletes identity leases of servers that are gone
//! version_record    the Kubernetes version for servers without a setting
//! ```
//! Addresses and the Lease are published when the server is ready, and removed when a shutdown begins.
//! A shutdown lets the write that has begun end first, because storage could apply a cancelled one after the removal.

pub(super) mod balancing;
mod endpoints;
pub(super) mod expired_leases;
mod identity_lease;
mod key_changes;
mod peer_endpoint;
pub(super) mod peers;
mod server_key;
pub(super) mod version_record;

use super::work_queue::WorkQueue;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use pintle_catalog::storage_keys::{MASTER_LEASES, PEER_LEASES};
use pintle_handlers::{Server, StartHook};
use pintle_meta::Status;
use pintle_retry::Outage;
use pintle_storage::ClusterIndex;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};

/// The watch cache's `heartbeat_interval` must be the same.
const RENEW_INTERVAL: Duration = Duration::from_secs(10);
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// Timeout of a renewal or removal. Later than that, storage removes what was published.
const TIMEOUT: Duration = Duration::from_secs(5);
const READY_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The loops that publish something. At a shutdown they remove it, and requests are served until then.
pub(super) fn start(server: &Arc<Server>) -> [BoxFuture<'static, ()>; 4] {
    server.lifecycle.start_hooks.add(StartHook::PeerEndpoint);
    for hook in [StartHook::IdentityLease, StartHook::IdentityLeaseGarbageCollector] {
        server.lifecycle.start_hooks.pass(hook);
    }

    let shared = || Arc::clone(server);
    [
        endpoints::run(shared()).boxed(),
        peer_endpoint::run(shared()).boxed(),
        identity_lease::run(shared()).boxed(),
        version_record::run(shared()).boxed(),
    ]
    .map(|publishing| server.lifecycle.pre_shutdown_hooks.track_future(publishing).boxed())
}

/// Whether the server is ready for the resources of its main storage cluster.
fn is_ready(server: &Server) -> bool {
    server.lifecycle.start_hooks.have_all_passed()
        && server.storage.health(ClusterIndex::MAIN).readiness.is_ok()
        && server.storage.cache.is_ready()
        && server.storage.key_checks.readiness().is_ok()
        && server.access.admission.has_synced()
}

/// Waits until the server [is ready](is_ready). Returns false if a shutdown begins before.
async fn ready(server: &Server) -> bool {
    let ready = async {
        while !is_ready(server) {
            sleep(READY_POLL_INTERVAL).await;
        }
    };

    tokio::select! {
        () = ready => true,
        () = stopping(server) => false,
    }
}

/// Waits until a shutdown begins.
async fn stopping(server: &Server) {
    tokio::select! {
        () = server.lifecycle.stopping.announced.cancelled() => {}
        () = server.lifecycle.stopping.begun.cancelled() => {}
    }
}

/// Whether a shutdown has begun.
fn is_stopping(server: &Server) -> bool {
    let signals = &server.lifecycle.stopping;
    signals.announced.is_cancelled() || signals.begun.is_cancelled()
}

/// Runs a renewal or removal with its timeout.
async fn with_timeout<T>(work: impl Future<Output = Result<T, Status>>) -> Result<T, Status> {
    match timeout(TIMEOUT, work).await {
        Ok(outcome) => outcome,
        Err(_) => Err(Status::internal(format!("no response from storage within {TIMEOUT:?}"))),
    }
}

/// Schedule, log and metrics of renewals.
#[derive(Debug)]
struct Renewals {
    /// What is renewed, for the log.
    what: &'static str,
    queue: WorkQueue,
    outage: Outage,
}

impl Renewals {
    /// `name` is that of the work queue in metrics.
    fn new(name: &'static str, what: &'static str) -> Renewals {
        Renewals { what, queue: WorkQueue::new(name), outage: Outage::default() }
    }

    /// Runs a renewal, and returns the time of the next one.
    async fn run(&mut self, renewal: impl Future<Output = Result<(), Status>>) -> Instant {
        let started = Instant::now();
        let what = self.what;

        match self.queue.run(with_timeout(renewal)).await {
            Ok(()) => {
                if let Some(after) = self.outage.end() {
                    tracing::info!(?after, "renewal of {what} succeeded again");
                }
                pintle_retry::tick_after(started, RENEW_INTERVAL)
            }
            Err(status) => {
                if self.outage.begin() {
                    tracing::warn!(%status, "renewal of {what} failed; retrying");
                }
                self.queue.retry();
                Instant::now() + RETRY_DELAY
            }
        }
    }
}

#[cfg(test)]
mod tests;
