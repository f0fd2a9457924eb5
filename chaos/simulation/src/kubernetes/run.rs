//! The phases of a seed: start, faults under the workload, recovery, and the checks.
//!
//! The last check is that each watch cache ends with exactly the objects that storage has. The workload can't check
//! that, because it does not see storage.

use super::api_server::ApiServer;
use super::control_plane::ControlPlane;
use super::faults::Fault;
use super::installation;
use super::probes::{Versions, listed_versions};
use super::settings::{ApiSeed, STORAGE_PREFIX, keeps_history};
use crate::random::Random;
use crate::simulation::{Outcome, SECOND};
use http::Method;
use pintle_chaos::bounds::Bound;
use pintle_guarantees::{Call, Options, Recording, Scenario, Summary, Workload, check};
use pintle_wire::etcdserverpb::RangeRequest;
use serde_json::Value;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

/// Additional duration of the faults in a seed in which the controllers get another leader.
const TAKEOVER_DURATION: u64 = 14 * SECOND;
/// Additional duration of the faults in a seed in which a watch cache stalls for long.
const LONG_STALL_DURATION: u64 = 41 * SECOND;
/// Shorter runs leave out what takes long whatever their duration: a takeover, a long stall, and the first start
/// under faults.
const FULL_RUN_MIN: u64 = 5 * SECOND;
/// Number of objects of each kind in a seed with many: just enough for the index of labels.
const RESTING_OBJECTS: usize = 140;
/// Size of the largest objects in such a seed.
const MAX_OBJECT_BYTES: usize = 80 << 10;
/// Time without progress after which the faults stay as they are, so that a stall can't go unnoticed because
/// its fault ends or another one excuses it.
const SUSPECT_AFTER: u64 = 3 * SECOND;
/// Duration of the workload that follows a restore.
const AFTER_RESTORE_DURATION: u64 = 3 * SECOND;
/// Interval at which a server is asked whether it is ready.
const READY_INTERVAL: Duration = Duration::from_millis(200);
/// Timeout of the start, and of the end of the workload.
const PHASE_TIMEOUT: u64 = 180 * SECOND;

/// Time after the last fault within which a cache must equal storage. It covers the time after which a cache
/// opens a stalled watch again.
const AGREE_WITHIN: u64 = 40 * SECOND;

/// What a seed does. Each has few scenarios, so that they get many requests for little CPU time.
#[derive(Debug)]
struct Plan {
    workload: Options,
    /// Whether the faults begin before the servers have created their first objects.
    disturbs_the_start: bool,
    first_fault: Option<Fault>,
    faults_duration: u64,
    /// Mean time between faults.
    fault_interval: u64,
    /// Share of the faults that storage gets, in percent. Without any it has one member, which costs much less.
    storage_share: u64,
}

impl Plan {
    fn draw(seed: &ApiSeed, random: &mut Random) -> Plan {
        let mut workload = Options::new(random.number(), "simulation".to_owned());
        let first = if random.one_in(3) { Scenario::Objects } else { random.choose(&Scenario::ALL) };
        workload.scenarios = vec![first, seed.scenario()];
        workload.scenarios.dedup();

        let mut faults_duration = seed.fault_seconds * SECOND;
        let is_full_run = faults_duration >= FULL_RUN_MIN;
        if is_full_run && random.one_in(4) {
            workload.resting_objects = RESTING_OBJECTS;
            workload.max_object_bytes = MAX_OBJECT_BYTES;
        }

        let mut fault_interval = random.within(SECOND / 4, 3 * SECOND / 2);
        let first_fault = match random.below(16) {
            0 | 1 if is_full_run => Some(Fault::LeaderAway),
            2 | 3 => Some(Fault::BackupAndRestore),
            4 if is_full_run => Some(Fault::LongWatchStall),
            _ => None,
        };
        if first_fault == Some(Fault::LeaderAway) {
            faults_duration += TAKEOVER_DURATION;
            workload.pause *= 2;
        }
        if first_fault == Some(Fault::LongWatchStall) {
            faults_duration += LONG_STALL_DURATION;
            workload.scenarios = vec![Scenario::Access];
            // A shorter stall or a restart of the same server ends the long one.
            fault_interval = 8 * SECOND;
        }

        Plan {
            workload,
            disturbs_the_start: random.one_in(10) && is_full_run,
            first_fault,
            faults_duration,
            fault_interval,
            storage_share: if random.one_in(2) { 0 } else { random.within(20, 60) },
        }
    }

    fn draw_fault(&self, random: &mut Random) -> Fault {
        match random.pick(&self.workload.scenarios) {
            Some(scenario) if random.one_in(4) => Fault::aimed_at(*scenario),
            _ => Fault::draw(random),
        }
    }
}

/// Simulates a seed on this thread, which must have simulated clocks and random numbers.
pub(super) fn run(seed: &ApiSeed, directory: &Path, mut random: Random) -> io::Result<Outcome> {
    let plan = Plan::draw(seed, &mut random);
    // One empty member is a minority of the servers' endpoints, for which a first start waits longer than any bound.
    let has_one_member = plan.storage_share == 0 && !plan.disturbs_the_start;
    let mut plane = ControlPlane::start(seed, directory, has_one_member, random)?;
    plane.net.note(format_args!("{plan:?}"));

    if plan.disturbs_the_start {
        plane.start_servers();
    } else {
        plane.install()?;
    }

    plane.net.note(format_args!("the workload starts"));
    let mut workload = plane.clients.start_workload(plan.workload.clone());
    plane.inject_faults(&plan);
    plane.recover();

    if plane.storage.restores() > 0 {
        workload = plane.replace_workload(workload, &plan);
    }

    let recording = plane.check_workload(workload);
    plane.probes.stop();
    plane.check_caches();
    plane.check_restore();

    Ok(plane.into_outcome(seed.seed, recording.as_ref()))
}

impl ControlPlane {
    /// Writes the initial objects, starts the servers, and waits until they are ready.
    fn install(&mut self) -> io::Result<()> {
        self.write_initial_objects()?;
        self.start_servers();
        self.wait_for("the API servers to start", |plane| {
            plane.servers.iter().all(ApiServer::has_been_ready)
        });
        Ok(())
    }

    pub(super) fn write_initial_objects(&mut self) -> io::Result<()> {
        let objects = installation::initial_objects(&self.servers[0].config)?;
        let operator = self.operator();
        let copying =
            async move { installation::copy(objects, operator.client_of_founder(STORAGE_PREFIX)).await };
        if self.complete(PHASE_TIMEOUT, copying).is_none() {
            self.report_timeout("storage to start");
        }
        Ok(())
    }

    pub(super) fn start_servers(&mut self) {
        for server in &mut self.servers {
            server.restart_at = 0;
        }
    }

    fn wait_for(&mut self, what: &str, condition: impl FnMut(&Self) -> bool) {
        if !self.step_until(PHASE_TIMEOUT, condition) {
            self.report_timeout(what);
        }
    }

    /// A wait also ends at a violation, which is then the only one to report.
    fn report_timeout(&mut self, what: &str) {
        if !self.has_violations() {
            self.storage.violations.push(format!("timed out waiting for {what}"));
        }
    }

    fn inject_faults(&mut self, plan: &Plan) {
        let mut first = plan.first_fault;
        let end = self.net.now() + plan.faults_duration;

        loop {
            let next = end.min(self.net.now() + self.random.below(2 * plan.fault_interval));
            while (self.net.now() < next || self.is_stalled()) && !self.has_violations() {
                if !self.is_stalled() {
                    self.storage.undo(false);
                }
                self.step_until(SECOND / 50, |_| false);
            }
            if self.net.now() >= end || self.has_violations() {
                return;
            }

            if let Some(fault) = first {
                if self.inject(fault) {
                    first = None;
                }
            } else if self.random.below(100) < plan.storage_share {
                self.storage.inject_fault();
            } else {
                let fault = plan.draw_fault(&mut self.random);
                self.inject(fault);
            }
        }
    }

    fn is_stalled(&self) -> bool {
        (0..self.servers.len()).any(|server| self.time_without_progress(server) > SUSPECT_AFTER)
    }

    /// Ends all faults. Once storage has a healthy majority, the servers have [`Bound::RECOVERY`].
    fn recover(&mut self) {
        self.remove_faults();
        self.wait_for("a healthy majority after the last fault", |plane| {
            plane.storage.healthy_since().is_some()
        });

        let since = self.net.now();
        let connections = self.clients.connections.clone();
        let ready = self.clients.spawn(async move {
            for connection in connections {
                while !connection.is_ready().await {
                    sleep(READY_INTERVAL).await;
                }
            }
        });

        let Bound { name, tight, .. } = Bound::RECOVERY;
        let has_recovered = |plane: &Self| {
            ready.is_finished()
                && (0..plane.servers.len()).all(|server| plane.probes.last_acknowledged(server) > since)
        };
        if !self.step_until(tight.as_secs() * SECOND, has_recovered) {
            self.report_timeout(&format!(
                "each API server to be ready and to write (bound `{name}`, {tight:?})"
            ));
        }
    }

    /// A restore loses acknowledged writes, so the guarantees hold only for a workload that starts after it.
    fn replace_workload(&mut self, workload: Workload, plan: &Plan) -> Workload {
        match self.complete(PHASE_TIMEOUT, workload.clean_up()) {
            Some(Ok(())) => {}
            Some(Err(error)) => {
                self.storage.violations.push(format!("objects remain after a restore: {error}"))
            }
            None => self.report_timeout("the deletion of the workload's objects after a restore"),
        }

        self.net.note(format_args!("the workload starts again"));
        let options = Options { prefix: "restored".to_owned(), ..plan.workload.clone() };
        let workload = self.clients.start_workload(options);
        self.step_until(AFTER_RESTORE_DURATION, |_| false);
        workload
    }

    /// Ends the workload, and checks the guarantees.
    fn check_workload(&mut self, mut workload: Workload) -> Option<Recording> {
        let Some((mut recording, errors)) =
            self.complete(PHASE_TIMEOUT, async move { workload.finish().await })
        else {
            self.report_timeout("the workload to end");
            return None;
        };

        let has_compacted = self.faults.counts.contains_key(&Fault::CompactionOvertakes);
        if keeps_history(&self.servers[0].config) && !has_compacted {
            recording.options.watch_history = Some(Options::WATCH_HISTORY);
        }

        let violations = check(&recording).into_iter().map(|violation| violation.render(&recording));
        self.storage.violations.extend(violations);
        self.storage.violations.extend(errors.iter().map(|error| format!("a scenario has failed: {error}")));
        Some(recording)
    }

    fn check_restore(&mut self) {
        if self.has_violations() {
            return;
        }
        match self.stored_versions(CONFIG_MAPS) {
            Ok(stored) => self.storage.violations.extend(self.probes.check_lists(&stored)),
            Err(error) => self.storage.violations.push(format!("storage can't be read at the end: {error}")),
        }
    }

    fn into_outcome(mut self, seed: u64, recording: Option<&Recording>) -> Outcome {
        let calls = recording.map_or(&[][..], |recording| &recording.calls);
        let acknowledged = calls.iter().filter(|call| call.is_acknowledged()).count();
        let is_rejected = |call: &&Call| call.code().is_some_and(|code| (400..500).contains(&code));
        let rejected = calls.iter().filter(is_rejected).count();

        let evidence = recording.map(|recording| Summary::of(recording).evidence).unwrap_or_default();
        let observed = evidence.iter().filter(|evidence| evidence.count > 0);

        let of_servers = self.faults.counts.iter().map(|(fault, count)| (format!("{fault:?}"), *count));
        let of_storage = std::mem::take(&mut self.storage.counts);
        let (trace, events) = self.net.trace();
        let outcome = Outcome {
            seed,
            trace,
            events,
            millis: self.net.now() / 1000,
            calls: [acknowledged, rejected, calls.len() - acknowledged - rejected].map(|count| count as u64),
            revisions: self.newest_node().map_or(0, |node| node.revision()),
            faults: of_servers.chain(of_storage).collect(),
            observed: observed.map(|evidence| evidence.guarantee.statement().to_owned()).collect(),
            violations: std::mem::take(&mut self.storage.violations),
        };

        // The process ends now, which is faster than the destructors.
        std::mem::forget(self);
        outcome
    }

    fn check_caches(&mut self) {
        let deadline = self.net.now() + AGREE_WITHIN;
        for server in 0..self.servers.len() {
            for resource in RESOURCES {
                // Controllers may still write.
                while let Err(difference) = self.compare_cache(server, resource) {
                    if self.has_violations() {
                        return;
                    }
                    if self.net.now() > deadline {
                        let address = self.servers[server].address;
                        let key = resource.key;
                        self.storage.violations.push(format!(
                            "the cache of API server {address} differs from storage in {key}: {difference}"
                        ));
                        return;
                    }
                    self.step_until(SECOND / 2, |_| false);
                }
            }
        }
    }

    /// Returns the first difference as the error.
    fn compare_cache(&mut self, server: usize, resource: Resource) -> Result<(), String> {
        let connection = Arc::clone(&self.clients.connections[server]);
        let target = format!("{}?resourceVersion=0", resource.path);
        let listing = async move { connection.call(Method::GET, &target, &Value::Null).await };
        let list = self.complete(AGREE_WITHIN, listing).ok_or("the list has not ended")??;

        let cached = listed_versions(&list);
        let stored = self.stored_versions(resource)?;
        if let Some(name) =
            cached.keys().chain(stored.keys()).find(|name| cached.get(*name) != stored.get(*name))
        {
            return Err(format!("{name} has version {:?}, not {:?}", cached.get(name), stored.get(name)));
        }
        Ok(())
    }

    /// Reads from a member, without its API.
    fn stored_versions(&self, resource: Resource) -> Result<Versions, String> {
        let prefix = format!("{STORAGE_PREFIX}{}/", resource.key);
        let request = RangeRequest {
            key: prefix.clone().into(),
            range_end: format!("{STORAGE_PREFIX}{}0", resource.key).into(),
            keys_only: true,
            ..RangeRequest::default()
        };
        let node = self.newest_node().ok_or("no storage member runs")?;
        let found = node.store().range(&request).map_err(|error| error.to_string())?;

        let name = |key: &[u8]| String::from_utf8_lossy(&key[prefix.len()..]).into_owned();
        Ok(found.kvs.iter().map(|kv| (name(&kv.key), kv.mod_revision.to_string())).collect())
    }
}

/// A resource that the workload writes.
#[derive(Clone, Copy, Debug)]
pub(super) struct Resource {
    path: &'static str,
    /// Below the storage prefix.
    key: &'static str,
}

const CONFIG_MAPS: Resource = Resource { path: "/api/v1/configmaps", key: "configmaps" };
const RESOURCES: [Resource; 5] = [
    CONFIG_MAPS,
    Resource { path: "/api/v1/namespaces", key: "namespaces" },
    Resource { path: "/api/v1/resourcequotas", key: "resourcequotas" },
    Resource { path: "/api/v1/services", key: "services/specs" },
    Resource { path: "/apis/rbac.authorization.k8s.io/v1/rolebindings", key: "rolebindings" },
];
