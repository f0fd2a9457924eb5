//! The phases of a seed: start, faults under the workload, recovery, and the checks.

use super::api_server::ApiServer;
use super::caches::CONFIG_MAPS;
use super::control_plane::ControlPlane;
use super::faults::Fault;
use super::process::ApiSeed;
use crate::random::Random;
use crate::simulation::{Outcome, SECOND};
use pintle_guarantees::{Call, Options, Recording, Scenario, Workload, check};
use std::io;
use std::path::Path;

/// Duration of the faults.
const FAULTS_DURATION: u64 = 10 * SECOND;
/// The same in a seed in which the controllers get another leader.
const LONG_FAULTS_DURATION: u64 = 24 * SECOND;
/// Time without progress after which the faults stay as they are, so that a stall can't go unnoticed because
/// its fault ends or another one excuses it.
const SUSPECT_AFTER: u64 = 3 * SECOND;
/// Timeout of the start, of the recovery, and of the end of the workload.
const PHASE_MAX: u64 = 180 * SECOND;

/// What a seed does. Each has few scenarios, so that they get many requests for little CPU time.
#[derive(Debug)]
struct Plan {
    workload: Options,
    /// Whether the faults begin before the servers have created their first objects.
    disturbs_the_start: bool,
    first_fault: Option<Fault>,
    /// Mean time between faults.
    fault_interval: u64,
    /// Share of the faults that storage gets, in percent.
    storage_share: u64,
}

impl Plan {
    fn draw(random: &mut Random) -> Plan {
        let mut workload = Options::new(random.number(), "simulation".to_owned());
        let first = if random.one_in(3) { Some(&Scenario::Objects) } else { random.pick(&Scenario::ALL) };
        workload.scenarios = first.into_iter().chain(random.pick(&Scenario::ALL)).copied().collect();
        workload.scenarios.dedup();

        let first_fault = match random.below(8) {
            0 => Some(Fault::LeaderAway),
            1 => Some(Fault::BackupAndRestore),
            _ => None,
        };
        if first_fault == Some(Fault::LeaderAway) {
            workload.pause *= 2;
        }
        Plan {
            workload,
            disturbs_the_start: random.one_in(6),
            first_fault,
            fault_interval: random.within(SECOND / 2, 2 * SECOND),
            storage_share: 20 * random.below(4),
        }
    }
}

/// Simulates a seed on this thread, which must have simulated clocks and random numbers.
pub(super) fn run(seed: &ApiSeed, directory: &Path, mut random: Random) -> io::Result<Outcome> {
    let plan = Plan::draw(&mut random);
    let mut plane = ControlPlane::start(seed, directory, random)?;
    plane.net.note(format_args!("{plan:?}"));

    if !plan.disturbs_the_start {
        plane.wait_for("the API servers to start", |plane| {
            plane.servers.iter().all(ApiServer::has_been_ready)
        });
    }
    plane.net.note(format_args!("the workload starts"));
    let workload = plane.clients.start_workload(plan.workload.clone());
    plane.inject_faults(&plan);
    plane.recover();

    let recording = plane.check_workload(workload);
    plane.probes.stop();
    plane.check_caches();
    plane.check_restore();

    Ok(plane.into_outcome(seed.seed, recording.as_ref()))
}

impl ControlPlane {
    fn wait_for(&mut self, what: &str, condition: impl FnMut(&Self) -> bool) {
        if !self.step_until(PHASE_MAX, condition) {
            self.report_timeout(what);
        }
    }

    /// A wait also ends at a violation, which is then the only one to report.
    fn report_timeout(&mut self, what: &str) {
        if !self.is_broken() {
            self.storage.broken.push(format!("timed out waiting for {what}"));
        }
    }

    fn inject_faults(&mut self, plan: &Plan) {
        let mut first = plan.first_fault;
        let duration = if first == Some(Fault::LeaderAway) { LONG_FAULTS_DURATION } else { FAULTS_DURATION };
        let end = self.net.now() + duration;

        while self.net.now() < end && !self.is_broken() {
            let next = self.net.now() + self.random.below(2 * plan.fault_interval);
            while (self.net.now() < next || self.is_stalled()) && !self.is_broken() {
                if !self.is_stalled() {
                    self.storage.undo(false);
                }
                self.step_until(SECOND / 50, |_| false);
            }

            if let Some(fault) = first {
                if self.inject(fault) {
                    first = None;
                }
            } else if self.random.below(100) < plan.storage_share {
                self.storage.inject_fault();
            } else {
                let fault = Fault::draw(&mut self.random);
                self.inject(fault);
            }
        }
    }

    fn is_stalled(&self) -> bool {
        (0..self.servers.len()).any(|server| self.time_without_progress(server) > SUSPECT_AFTER)
    }

    fn recover(&mut self) {
        self.remove_faults();

        let since = self.net.now();
        self.wait_for("a write through each API server after the last fault", |plane| {
            (0..plane.servers.len()).all(|server| plane.probes.last_acknowledged(server) > since)
        });
    }

    /// Ends the workload, and checks the guarantees. After a restore they do not apply.
    fn check_workload(&mut self, mut workload: Workload) -> Option<Recording> {
        if self.storage.restores() > 0 {
            return None;
        }
        let Some((recording, errors)) = self.complete(PHASE_MAX, async move { workload.finish().await })
        else {
            self.report_timeout("the workload to end");
            return None;
        };

        let violations = check(&recording).into_iter().map(|violation| violation.render(&recording));
        self.storage.broken.extend(violations);
        self.storage.broken.extend(errors.iter().map(|error| format!("a scenario has failed: {error}")));
        Some(recording)
    }

    fn check_restore(&mut self) {
        if self.is_broken() {
            return;
        }
        match self.stored_versions(CONFIG_MAPS) {
            Ok(stored) => self.storage.broken.extend(self.probes.check_lists(&stored)),
            Err(error) => self.storage.broken.push(format!("storage can't be read at the end: {error}")),
        }
    }

    fn into_outcome(mut self, seed: u64, recording: Option<&Recording>) -> Outcome {
        let calls = recording.map_or(&[][..], |recording| &recording.calls);
        let acknowledged = calls.iter().filter(|call| call.is_acknowledged()).count();
        let is_rejected = |call: &&Call| call.code().is_some_and(|code| (400..500).contains(&code));
        let rejected = calls.iter().filter(is_rejected).count();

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
            broken: std::mem::take(&mut self.storage.broken),
        };

        // The process ends now, which is faster than the destructors.
        std::mem::forget(self);
        outcome
    }
}
