//! Election of one API server for a task, by a Lease in `kube-system`. Clocks of other hosts are not trusted:
//! a Lease has expired when this server has seen no change of it for its duration.
//!
//! Upstream: leaderelection.LeaderElector

use metrics::gauge;
use pintle_config::LeaseTimes;
use pintle_handlers::{Server, loopback};
use pintle_meta::{Object, Status, Value};
use pintle_sources::micro_time;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout_at};
use tokio_util::sync::CancellationToken;

pub(super) const NAMESPACE: &str = "kube-system";
/// Interval at which a Lease of somebody else is read from the watch cache.
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Time for giving up the Lease at a shutdown, which includes the rest of a write that has begun.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(5);

/// The last change of a Lease that this server has seen.
#[derive(Debug, Default)]
pub(super) struct Observation {
    last_change: Option<Change>,
}

#[derive(Debug)]
struct Change {
    resource_version: String,
    seen_at: Instant,
}

impl Observation {
    /// Whether the Lease has a holder that renews it.
    pub(super) fn is_held(&mut self, lease: &Value) -> bool {
        let version = lease.resource_version();
        self.last_change.take_if(|change| change.resource_version != version);
        let change = self
            .last_change
            .get_or_insert_with(|| Change { resource_version: version.to_owned(), seen_at: Instant::now() });

        let seconds = lease["spec"]["leaseDurationSeconds"].as_int().unwrap_or_default();
        let duration = Duration::from_secs(u64::try_from(seconds).unwrap_or_default());
        !holder(lease).is_empty() && change.seen_at.elapsed() < duration
    }
}

/// Runs `work` whenever this server holds the Lease, until `end` completes or the shutdown is announced. Then
/// it gives the Lease up, so that another server takes over at once.
pub(super) async fn lead<F: Future<Output = ()>>(
    server: &Arc<Server>,
    name: &'static str,
    times: LeaseTimes,
    work: impl Fn() -> F,
    end: impl Future<Output = ()>,
) {
    let _delays_the_shutdown = server.lifecycle.pre_shutdown_hooks.token();
    let ending = server.lifecycle.stopping.announced.child_token();
    let mut candidate = Candidate {
        server,
        name,
        times,
        identity: identity(server),
        ending: &ending,
        observed: Observation::default(),
        is_holder: false,
    };

    let terms = async {
        candidate.campaign(work).await;
        candidate.release().await
    };
    let deadline = async {
        ending.run_until_cancelled(end).await;
        ending.cancel();
        sleep(RELEASE_TIMEOUT).await;
    };
    let is_released = tokio::select! {
        released = terms => released.is_ok(),
        () = deadline => false,
    };
    if !is_released {
        tracing::info!(lease = name, "Lease not released; another server takes over when it has expired");
    }
}

/// `holderIdentity` of this server. It is the same after a restart, so that a server that has crashed need
/// not wait for its own Lease.
fn identity(server: &Server) -> String {
    let identity = format!("{}_{}", server.config.membership.hostname, server.advertised_address());
    if server.config.serving.share_port {
        // Another server may run with the same host name and address.
        return format!("{identity}_{}", server.sources.uuid());
    }
    identity
}

struct Candidate<'a> {
    server: &'a Arc<Server>,
    name: &'static str,
    times: LeaseTimes,
    identity: String,
    /// Cancels the work and the pauses, but no write: storage would still apply that, unknown to the release.
    ending: &'a CancellationToken,
    observed: Observation,
    /// Whether this server has written the Lease, and has seen no other holder since.
    is_holder: bool,
}

impl Candidate<'_> {
    /// Runs `work` whenever this server holds the Lease. Returns when the candidacy ends.
    async fn campaign<F: Future<Output = ()>>(&mut self, work: impl Fn() -> F) {
        let is_leader = gauge!("leader_election_master_status", "name" => self.name);
        is_leader.set(0);

        let ending = self.ending;
        while !ending.is_cancelled() {
            let started = Instant::now();
            if self.claim().await {
                tracing::info!(lease = self.name, "this server is the leader");
                let term = ending.child_token();
                let working = async {
                    is_leader.set(1);
                    if term.run_until_cancelled(work()).await.is_some() {
                        ending.cancel();
                    }
                    is_leader.set(0);
                };
                let renewing = async {
                    self.keep_renewing(started).await;
                    term.cancel();
                };
                tokio::join!(working, renewing);
            }
            ending.run_until_cancelled(sleep(POLL_INTERVAL)).await;
        }
    }

    /// Renews the Lease, which was last written after `renewed`, until that fails or the candidacy ends.
    async fn keep_renewing(&mut self, mut renewed: Instant) {
        while self.ending.run_until_cancelled(sleep(self.times.retry_period)).await.is_some() {
            let started = Instant::now();
            match timeout_at(renewed + self.times.renew_deadline, self.claim()).await {
                Ok(true) => renewed = started,
                Ok(false) if self.is_holder && started < renewed + self.times.renew_deadline => {}
                Ok(false) | Err(_) => {
                    tracing::warn!(lease = self.name, "this server has lost its Lease");
                    return;
                }
            }
        }
    }

    /// Takes or renews the Lease. Returns whether that has worked.
    async fn claim(&mut self) -> bool {
        match self.try_claim().await {
            Ok(is_claimed) => is_claimed,
            Err(status) => {
                tracing::debug!(lease = self.name, %status, "Lease not claimed");
                false
            }
        }
    }

    async fn try_claim(&mut self) -> Result<bool, Status> {
        let Some(endpoint) = self.server.served().preferred("coordination.k8s.io", "leases") else {
            return Ok(false);
        };

        let named = loopback::named(NAMESPACE, self.name);
        let found = loopback::get_cached(self.server, &endpoint, &named).await?;
        let is_holder = found.as_ref().is_some_and(|lease| holder(lease) == self.identity);
        if !is_holder && found.as_ref().is_some_and(|lease| self.observed.is_held(lease)) {
            self.is_holder = false;
            return Ok(false);
        }

        let exists = found.is_some();
        let mut lease = found.unwrap_or(named);
        let spec = self.claimed_spec(&lease["spec"], is_holder);
        if let Some(members) = lease.as_map_mut() {
            members.insert("spec", spec);
        }

        if exists {
            loopback::update(self.server, &endpoint, lease).await?;
        } else {
            loopback::create(self.server, &endpoint, lease).await?;
        }
        self.is_holder = true;
        Ok(true)
    }

    /// The `spec` that follows `old`, with this server as the holder.
    fn claimed_spec(&self, old: &Value, is_renewal: bool) -> Value {
        let now = micro_time(self.server.sources.since_epoch()).to_value();
        let acquire_time = if is_renewal { old["acquireTime"].clone() } else { now.clone() };
        let transitions = match old["leaseTransitions"].as_int() {
            None => 0,
            Some(count) if is_renewal => count,
            Some(count) => count + 1,
        };

        Value::from([
            ("holderIdentity", self.identity.as_str().into()),
            ("leaseDurationSeconds", i64::from(self.times.duration_seconds()).into()),
            ("acquireTime", acquire_time),
            ("renewTime", now),
            ("leaseTransitions", transitions.min(i32::MAX.into()).into()),
        ])
    }

    /// Removes this server from the Lease. A renewal that has timed out may still be stored meanwhile.
    async fn release(&self) -> Result<(), Status> {
        loop {
            match self.try_release().await {
                Err(status) if status.code == 409 => sleep(POLL_INTERVAL).await,
                released => return released,
            }
        }
    }

    async fn try_release(&self) -> Result<(), Status> {
        if !self.is_holder {
            return Ok(());
        }
        let Some(endpoint) = self.server.served().preferred("coordination.k8s.io", "leases") else {
            return Ok(());
        };

        let current =
            loopback::get_stored(self.server, &endpoint, &loopback::named(NAMESPACE, self.name)).await?;
        let Some(mut lease) = current.filter(|lease| holder(lease) == self.identity) else { return Ok(()) };

        lease.take_at(&["spec", "holderIdentity"]);
        loopback::update(self.server, &endpoint, lease).await?;
        Ok(())
    }
}

fn holder(lease: &Value) -> &str {
    lease.text_at(&["spec", "holderIdentity"])
}
