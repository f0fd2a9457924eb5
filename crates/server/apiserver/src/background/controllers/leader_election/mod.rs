//! Coordinated leader election (KEP-4355): components such as kube-scheduler create LeaseCandidates, and one API server
//! gives their Lease to the best of them. This controller also runs beside kube-controller-manager, which waits for it.
//!
//! Upstream: leaderelection.Controller, leaderelection.LeaseCandidateGCController

mod decision;

use super::lister::Lister;
use super::queue::{Queue, Synced};
use crate::background::leader::{self, Observation};
use decision::{Candidate, HolderChange, Lease, Step, decide};
use parking_lot::Mutex;
use pintle_handlers::{Server, loopback};
use pintle_meta::time::MicroTime;
use pintle_meta::{Object, Status, Str, Value};
use pintle_sources::micro_time;
use pintle_watchcache::{Freshness, WatchEvent};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

const GROUP: &str = "coordination.k8s.io";
/// kube-apiserver uses a Lease of the same name, so only one server elects in a cluster that has both.
const CONTROLLER: &str = "leader-election-controller";
/// Time in which the elected candidate has to renew the Lease for the first time.
const GRANT_SECONDS: i64 = 5;
/// Interval at which a Lease with candidates is read from the watch cache. A watch of Leases would also get the
/// heartbeats of all nodes.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Runs until the shutdown is announced.
pub(in crate::background) async fn run(server: Arc<Server>) {
    super::wait_until_able_to_lead(&server).await;

    let Some(candidates) = Lister::find(&server, GROUP, "leasecandidates") else {
        tracing::warn!(
            "CoordinatedLeaderElection elects no leaders; add --runtime-config=coordination.k8s.io/v1beta1=true"
        );
        return;
    };

    let work = || server.storage.cache.restart_on_reload(|| hold_elections(&server, &candidates));
    let times = server.config.membership.coordinated_leadership;
    leader::lead(&server, CONTROLLER, times, work, std::future::pending()).await;
}

async fn hold_elections(server: &Arc<Server>, candidates: &Lister) {
    let controller = Controller {
        server,
        candidates,
        leases: Lister::built_in(server, GROUP, "leases"),
        queue: Queue::new(CONTROLLER),
        elections: Mutex::default(),
    };
    tokio::join!(
        candidates.watch_events(|event| controller.note_candidate(event)),
        controller.queue.run(|key| Box::pin(controller.sync(key))),
    );
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct LeaseKey {
    namespace: Str,
    name: Str,
}

/// What this server remembers of one Lease.
#[derive(Default)]
struct Election {
    /// Names of its LeaseCandidates. Some of them may be gone.
    candidates: BTreeSet<Str>,
    observation: Observation,
}

struct Controller<'a> {
    server: &'a Arc<Server>,
    candidates: &'a Lister,
    leases: Lister,
    queue: Queue<LeaseKey>,
    elections: Mutex<BTreeMap<LeaseKey, Election>>,
}

impl Controller<'_> {
    fn note_candidate(&self, event: &WatchEvent) {
        match self.candidates.decode(&event.entry) {
            Ok(object) => {
                let key = LeaseKey { namespace: object.namespace().into(), name: lease_name(&object).into() };
                self.elections.lock().entry(key.clone()).or_default().candidates.insert(object.name().into());
                self.queue.add(key);
            }
            Err(status) => tracing::warn!(%status, "a LeaseCandidate can't be read, so it is not elected"),
        }
    }

    async fn sync(&self, key: LeaseKey) -> Synced {
        // Candidates that appear during the step are noted in a new entry, and merged afterwards.
        let mut election = self.elections.lock().remove(&key).unwrap_or_default();
        let outcome = self.step(&key, &mut election).await;

        let mut elections = self.elections.lock();
        if let Some(newer) = elections.remove(&key) {
            election.candidates.extend(newer.candidates);
        }
        if election.candidates.is_empty() {
            return Ok(None);
        }
        elections.insert(key, election);
        outcome.map(|()| Some(POLL_INTERVAL))
    }

    async fn step(&self, key: &LeaseKey, election: &mut Election) -> Result<(), Status> {
        let objects = self.read_candidates(key, &election.candidates).await?;
        election.candidates = objects.keys().cloned().collect();
        let candidates: Vec<Candidate> = objects.values().map(Candidate::read).collect();

        // The cache may be behind. A write then fails, because it has the resourceVersion of what was read.
        let found = self.leases.get(&key.namespace, &key.name, Freshness::Any).await?;
        let lease = found.as_ref().map(|object| read_lease(object, &mut election.observation));
        let now = micro_time(self.server.sources.since_epoch());

        let step = decide(lease.unwrap_or_default(), &candidates, now.unix_micros());
        match step.map_err(|conflict| Status::internal(conflict.to_string()))? {
            Step::Wait => {}
            Step::Ping(names) => {
                for name in names {
                    let mut object = objects[name].clone();
                    set_in_spec(&mut object, "pingTime", now.to_value());
                    loopback::update(self.server, &self.candidates.endpoint, object).await?;
                }
            }
            Step::Write { strategy, holder } => self.write_lease(key, found, strategy, holder, now).await?,
        }

        for candidate in candidates.iter().filter(|candidate| candidate.is_expired(now.unix_micros())) {
            self.delete_if_expired(&objects[candidate.name.as_str()], now).await?;
        }
        Ok(())
    }

    /// Returns those candidates that still exist for this Lease. [`Self::note_candidate`] reports unreadable ones.
    async fn read_candidates(
        &self,
        key: &LeaseKey,
        names: &BTreeSet<Str>,
    ) -> Result<BTreeMap<Str, Value>, Status> {
        let mut objects = BTreeMap::new();
        for name in names {
            let lookup = self.candidates.lookup(&key.namespace, name, Freshness::Any).await?;
            if let Some(entry) = lookup.entry
                && let Ok(object) = self.candidates.decode(&entry)
                && key.name == lease_name(&object)
            {
                objects.insert(name.clone(), object);
            }
        }
        Ok(objects)
    }

    async fn write_lease(
        &self,
        key: &LeaseKey,
        found: Option<Value>,
        strategy: &str,
        holder: HolderChange<'_>,
        now: MicroTime,
    ) -> Result<(), Status> {
        let is_new = found.is_none();
        let mut lease = found.unwrap_or_else(|| loopback::named(&key.namespace, &key.name));
        let mut set = |field: &str, value: Value| set_in_spec(&mut lease, field, value);

        set("strategy", strategy.into());
        if is_new || matches!(holder, HolderChange::Grant(_)) {
            set("leaseDurationSeconds", GRANT_SECONDS.into());
            set("renewTime", now.to_value());
        }
        match holder {
            HolderChange::Keep => {}
            HolderChange::Grant(name) => {
                set("holderIdentity", name.into());
                set("preferredHolder", Value::Null);
                set("acquireTime", Value::Null);
            }
            HolderChange::Prefer(name) => set("preferredHolder", name.map_or(Value::Null, Value::from)),
        }

        if is_new {
            loopback::create(self.server, &self.leases.endpoint, lease).await?;
        } else {
            loopback::update(self.server, &self.leases.endpoint, lease).await?;
        }
        tracing::info!(namespace = %key.namespace, lease = %key.name, strategy, ?holder, "an election has changed a Lease");
        Ok(())
    }

    async fn delete_if_expired(&self, cached: &Value, now: MicroTime) -> Result<(), Status> {
        if cached.deletion_timestamp().is_some() {
            return Ok(());
        }

        let endpoint = &self.candidates.endpoint;
        match loopback::get_stored(self.server, endpoint, cached).await? {
            Some(stored) if Candidate::read(&stored).is_expired(now.unix_micros()) => {
                loopback::delete(self.server, endpoint, &stored).await
            }
            _ => Ok(()),
        }
    }
}

fn read_lease<'a>(object: &'a Value, observation: &mut Observation) -> Lease<'a> {
    let text = |field: &str| object.text_at(&["spec", field]);
    Lease {
        holder: observation.is_held(object).then(|| text("holderIdentity")),
        preferred_holder: Some(text("preferredHolder")).filter(|name| !name.is_empty()),
        strategy: text("strategy"),
    }
}

fn lease_name(candidate: &Value) -> &str {
    candidate.text_at(&["spec", "leaseName"])
}

fn set_in_spec(object: &mut Value, field: &str, value: Value) {
    *object.entry_at(&["spec", field]).expect("the `spec` of a built-in object is a map") = value;
}
