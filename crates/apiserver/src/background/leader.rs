//! Election of one API server for a task, by a Lease in `kube-system`. Clocks of other hosts are not trusted: a Lease
//! has expired when this server has seen no change of it for its duration.
//!
//! Upstream: leaderelection.LeaderElector

use metrics::gauge;
use pintle_config::micro_time;
use pintle_handlers::{Server, loopback};
use pintle_meta::{Object, Status, Value};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout, timeout_at};

pub(super) const NAMESPACE: &str = "kube-system";
const DURATION_SECONDS: i64 = 15;
/// A leader that can't renew its Lease stops after this time, before another takes over.
const RENEW_DEADLINE: Duration = Duration::from_secs(10);
const RENEW_INTERVAL: Duration = Duration::from_secs(2);
/// Interval at which a Lease of somebody else is read from the watch cache.
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Time for giving up the Lease at a shutdown.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(1);

/// The last change of a Lease that this server has seen.
#[derive(Debug, Default)]
pub(super) struct Observation(Option<(String, Instant)>);

impl Observation {
    /// Whether the Lease has a holder that renews it.
    pub(super) fn is_held(&mut self, lease: &Value) -> bool {
        self.0.take_if(|(version, _)| version != lease.resource_version());
        let (_, since) = self.0.get_or_insert_with(|| (lease.resource_version().to_owned(), Instant::now()));
        let seconds =
            lease["spec"]["leaseDurationSeconds"].as_int().and_then(|seconds| u64::try_from(seconds).ok());
        !holder(lease).is_empty() && since.elapsed() < Duration::from_secs(seconds.unwrap_or_default())
    }
}

/// Runs `work` whenever this server holds the Lease, until `end` completes or the shutdown is announced. Then it gives the
/// Lease up, so that another server takes over at once.
pub(super) async fn lead<F: Future<Output = ()>>(
    server: &Arc<Server>,
    name: &'static str,
    work: impl Fn() -> F,
    end: impl Future<Output = ()>,
) {
    let _delays_the_shutdown = server.pre_shutdown_hooks.token();
    let identity = identity(server);
    let mut candidate =
        Candidate { server, name, identity, observed: Observation::default(), is_holder: false };
    let is_leader = gauge!("leader_election_master_status", "name" => name);
    is_leader.set(0);
    let terms = async {
        loop {
            let begun = Instant::now();
            if candidate.claim().await {
                tracing::info!(lease = name, "this server is the leader");
                is_leader.set(1);
                tokio::select! {
                    () = work() => return,
                    () = candidate.keep(begun) => tracing::warn!(lease = name, "this server has lost its Lease"),
                }
                is_leader.set(0);
            }
            sleep(POLL_INTERVAL).await;
        }
    };
    server.stopping.announced.run_until_cancelled(futures_util::future::select(pin!(terms), pin!(end))).await;
    is_leader.set(0);
    if !matches!(timeout(RELEASE_TIMEOUT, candidate.release()).await, Ok(Ok(()))) {
        tracing::info!(lease = name, "Lease not released; another server takes over when it has expired");
    }
}

/// `holderIdentity` of this server. It is the same after a restart, so that a server that has crashed need not wait
/// for its own Lease.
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
    identity: String,
    observed: Observation,
    /// Whether this server has written the Lease, and has seen no other holder since.
    is_holder: bool,
}

impl Candidate<'_> {
    /// Renews the Lease, which was last written after `renewed`, for as long as that works.
    async fn keep(&mut self, mut renewed: Instant) {
        loop {
            sleep(RENEW_INTERVAL).await;
            let begun = Instant::now();
            match timeout_at(renewed + RENEW_DEADLINE, self.claim()).await {
                Ok(true) => renewed = begun,
                Ok(false) if self.is_holder && begun < renewed + RENEW_DEADLINE => {}
                Ok(false) | Err(_) => return,
            }
        }
    }

    /// Takes or renews the Lease. Returns whether that has worked.
    async fn claim(&mut self) -> bool {
        let claimed = self.try_claim().await;
        claimed
            .inspect_err(|status| tracing::debug!(lease = self.name, %status, "Lease not claimed"))
            .unwrap_or(false)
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
        let (exists, now) = (found.is_some(), micro_time(self.server.sources.since_epoch()).to_value());
        let mut lease = found.unwrap_or(named);
        let transitions = lease["spec"]["leaseTransitions"]
            .as_int()
            .map_or(0, |count| (count + i64::from(!is_holder)).min(i32::MAX.into()));
        let spec = Value::from([
            ("holderIdentity", self.identity.as_str().into()),
            ("leaseDurationSeconds", DURATION_SECONDS.into()),
            ("acquireTime", if is_holder { lease["spec"]["acquireTime"].clone() } else { now.clone() }),
            ("renewTime", now),
            ("leaseTransitions", transitions.into()),
        ]);
        lease.as_map_mut().into_iter().for_each(|members| drop(members.insert("spec", spec.clone())));
        match exists {
            true => loopback::update(self.server, &endpoint, lease).await?,
            false => loopback::create(self.server, &endpoint, lease).await?,
        };
        self.is_holder = true;
        Ok(true)
    }

    async fn release(&self) -> Result<(), Status> {
        let endpoint = self.server.served().preferred("coordination.k8s.io", "leases");
        let Some(endpoint) = endpoint.filter(|_| self.is_holder) else { return Ok(()) };
        let current =
            loopback::get_stored(self.server, &endpoint, &loopback::named(NAMESPACE, self.name)).await?;
        let Some(mut lease) = current.filter(|lease| holder(lease) == self.identity) else { return Ok(()) };
        lease.take_at(&["spec", "holderIdentity"]);
        loopback::update(self.server, &endpoint, lease).await.map(drop)
    }
}

fn holder(lease: &Value) -> &str {
    lease.text_at(&["spec", "holderIdentity"])
}
