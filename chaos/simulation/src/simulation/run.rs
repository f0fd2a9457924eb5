//! Phases of a seed: faults under a workload, recovery and checks. Sometimes the cluster is then restored from
//! a backup, and the phases are repeated.

use super::{SECOND, Simulation};
use crate::checks::{FIRST_REVISION, Revisions, check};
use crate::clients::{Client, KEYS, OPERATIONS, Records, probe};
use crate::host::clock;
use crate::panics;
use crate::random::Random;
use crate::users::ChangingUser;
use crate::watchers::{Watcher, watches};
use pintle_raftstore::executor;
use std::mem::take;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use tokio::task::JoinSet;

/// Duration of fault injection. A long fault extends it.
const FAULTS_DURATION: u64 = 12 * SECOND;
/// Duration of fault injection after a restore.
const RESTORED_FAULTS_DURATION: u64 = 5 * SECOND;

/// Number of clients that send one request after the other.
const CLIENTS: u32 = 4;

/// Result of a simulated seed.
#[derive(Debug, Default)]
pub struct Outcome {
    /// The seed.
    pub seed: u64,
    /// Hash of the trace.
    pub trace: u64,
    /// Number of events in the trace.
    pub events: u64,
    /// Violations.
    pub violations: Vec<String>,
    /// Simulated time, in milliseconds.
    pub millis: u64,
    /// Number of successful, rejected and unknown requests.
    pub calls: [u64; 3],
    /// Number of revisions.
    pub revisions: u64,
    /// Number of injected faults by kind.
    pub faults: Vec<(String, u64)>,
    /// Statements of the guarantees of the Kubernetes API that the seed has put to the test.
    pub observed: Vec<String>,
}

/// Simulates a seed. With `prints_trace`, the trace is printed.
pub fn simulate(seed: u64, prints_trace: bool) -> Outcome {
    run(seed, prints_trace, false)
}

/// Like [`simulate`], with authentication and a user whose rights change.
pub fn simulate_with_users(seed: u64, prints_trace: bool) -> Outcome {
    run(seed, prints_trace, true)
}

fn run(seed: u64, prints_trace: bool, has_users: bool) -> Outcome {
    let mut random = Random::new(seed);
    let _simulated = executor::simulate(random.number());
    panics::capture();

    let mut outcome = Outcome { seed, ..Outcome::default() };
    let mut simulation = Simulation::new(random, prints_trace);
    simulation.has_users = has_users;
    simulation.start_members();
    let history = simulation.run_workload(FIRST_REVISION, FAULTS_DURATION, &mut outcome);

    if let Some(history) = history
        && simulation.random.one_in(6)
        && let Some(revision) = simulation.restore_and_clear(&history)
    {
        simulation.run_workload(revision, RESTORED_FAULTS_DURATION, &mut outcome);
    }
    simulation.finish(outcome)
}

impl Simulation {
    /// Runs clients and faults on a cluster that has no keys at `revision`. Returns the history if there was no
    /// violation.
    fn run_workload(&mut self, revision: u64, duration: u64, outcome: &mut Outcome) -> Option<Revisions> {
        let workload = self.start_workload(revision);
        self.pending.lock().makes_random_changes = !self.random.one_in(3);
        self.inject_faults(&workload, duration);

        workload.stop_clients();
        self.remove_faults();
        self.await_recovery(&workload);

        for (sum, calls) in outcome.calls.iter_mut().zip(workload.records.counts.all()) {
            *sum += calls;
        }
        for verdict in workload.records.accesses.lock().iter().filter_map(|access| access.verdict) {
            self.count(if verdict.is_ok() { "UserAllowed" } else { "UserDenied" });
        }
        if !self.violations.is_empty() {
            return None;
        }

        self.check_members();
        let final_state = self.final_state();
        outcome.revisions += final_state.revision - revision;
        let checked = check(&workload.records, revision, &final_state);
        self.violations.extend(checked.violations);
        if self.violations.is_empty() { Some(checked.history) } else { None }
    }

    fn inject_faults(&mut self, workload: &Workload, duration: u64) {
        let begun = self.net.now();
        let interval = self.random.choose(&[700_000, 1_500_000, 3_000_000]);
        // Some runs have faults before the first election.
        let delay = if self.random.one_in(4) { 0 } else { 1_500_000 };
        let mut next = begun + delay + self.random.below(interval);

        while (self.net.now() < begun + duration || self.is_calm()) && self.violations.is_empty() {
            if self.net.now() >= next {
                self.inject_fault();
                next = self.net.now() + self.random.below(interval) + 1;
            }
            self.undo(false);
            self.step();
            self.check_progress(&workload.records);
        }
    }

    /// Ends all processes and tasks, and moves the violations into the outcome.
    pub(super) fn finish(&mut self, outcome: Outcome) -> Outcome {
        let (trace, events) = self.net.trace();
        let millis = self.net.now() / 1000;

        for host in &mut self.hosts {
            host.crash(&self.net, None);
        }
        self.operator = JoinSet::new();
        self.clients = clock(0);
        self.net.close();

        let faults = take(&mut self.counts).into_iter().collect();
        Outcome { trace, events, violations: take(&mut self.violations), millis, faults, ..outcome }
    }

    /// Starts clients, and watches of all changes after `revision`.
    pub(super) fn start_workload(&mut self, revision: u64) -> Workload {
        let mut workload = Workload { records: Arc::default(), tasks: JoinSet::new() };
        workload.records.last_write.store(self.net.now(), Ordering::Relaxed);

        let pause = self.random.choose(&[20, 80, 200]);
        for number in 0..CLIENTS {
            let client = self.client(number, pause, &workload);
            workload.tasks.spawn_on(client.work(&OPERATIONS), self.clients.handle());
        }
        let prober = self.client(CLIENTS, pause, &workload);
        workload.tasks.spawn_on(probe(prober), self.clients.handle());

        if self.has_users {
            for number in CLIENTS + 1..=CLIENTS + 2 {
                let user = self.client(number, 500, &workload);
                workload.tasks.spawn_on(ChangingUser(user).work(), self.clients.handle());
            }
        }

        for (watch, pace) in watches(revision, self.has_users) {
            let watcher = Watcher::new(self.net.clone(), self.random.fork(), &workload.records, watch, pace);
            workload.tasks.spawn_on(watcher.work(), self.clients.handle());
        }

        workload
    }

    fn client(&mut self, number: u32, pause: u64, workload: &Workload) -> Client {
        Client {
            number,
            members: self.net.clone(),
            keys: KEYS,
            random: self.random.fork(),
            records: Arc::clone(&workload.records),
            pause,
        }
    }
}

/// Running clients and watches. They stop when this is dropped.
pub(super) struct Workload {
    pub(super) records: Arc<Records>,
    tasks: JoinSet<()>,
}

impl Workload {
    /// Lets the clients end after their current operations. The watches continue.
    pub(super) fn stop_clients(&self) {
        self.records.stop();
    }

    pub(super) fn has_clients(&self) -> bool {
        self.records.running_clients.load(Ordering::Relaxed) > 0
    }

    /// Revision up to which the complete watch has received all events.
    pub(super) fn delivered(&self) -> u64 {
        self.records.delivered()
    }
}
