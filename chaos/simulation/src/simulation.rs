//! Simulation of a cluster with its clients and faults, on one thread and with virtual time.
//!
//! ```text
//! Simulation   in each step: network, machines, clients, faults
//!   |-- run        phases of a seed: faults, recovery, checks, and sometimes a restore
//!   |-- processes  members that start and stop, and whether a fault explains it
//!   |-- health     whether a majority is healthy and connected, and then acknowledges writes
//!   |-- recovery   the cluster after the last fault
//!   |-- world      the steps with which tests, the sweep and the mishaps script a cluster
//!   |-- sweep      one case of damage to the files of a member, in place of random faults
//!   |-- mishaps    what operators do to the directories of any number of members, in place of random faults
//!   '-- workload   clients and watches, with their observations
//! ```

mod health;
mod mishaps;
mod processes;
mod recovery;
mod run;
mod sweep;
#[cfg(test)]
mod tests;
mod world;

pub(crate) use health::PROGRESS_WITHIN;
pub use mishaps::simulate_mishaps;
pub use run::{Outcome, simulate, simulate_with_users};
pub use sweep::{Case, Layout, Verdict, sweep_case};
pub use world::{Call, Member, World, WorldBuilder};

use crate::agreement::Agreement;
use crate::faults::ActiveFaults;
use crate::host::{Flags, Host, MEMBERS, clock, set_time};
use crate::network::{Address, Network};
use crate::operator::{Job, Operator, PendingChanges};
use crate::panics;
use crate::random::Random;
use crate::trace::Trace;
use health::Health;
use parking_lot::Mutex;
use pintle_raftstore::node::Node;
use processes::{Exit, Supervisor};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::runtime::Runtime;
use tokio::task::JoinSet;

/// A second of simulated time, which is counted in microseconds.
pub(crate) const SECOND: u64 = 1_000_000;
/// Number of machines: initial members and spare ones.
pub(crate) const HOSTS: usize = 5;

/// Duration of a simulation step.
const STEP: u64 = SECOND / 1000;
/// Interval of comparisons by hash.
const HASHED_EVERY: u64 = SECOND / 5;

/// State of the simulation.
pub(crate) struct Simulation {
    pub(crate) net: Network,
    pub(crate) hosts: Vec<Host>,
    pub(crate) random: Random,
    /// Violations.
    pub(crate) violations: Vec<String>,
    /// Factor of the members' limits in bytes, for clients that store more. Set it before they start.
    pub(crate) scale: u64,
    pub(crate) active: ActiveFaults,
    pub(crate) pending: Arc<Mutex<PendingChanges>>,
    /// Number of faults and of their consequences, by name.
    pub(crate) counts: BTreeMap<String, u64>,
    /// Runtime of the operator and the clients.
    clients: Runtime,
    operator: JoinSet<()>,
    agreement: Agreement,
    health: Health,
    /// Whether the workload enables authentication, and has a user whose rights change.
    has_users: bool,
    /// IDs of members that have detected their removal.
    removed_members: BTreeSet<u64>,
    /// Whether data may be lost on a majority, so that a member may refuse to start.
    may_refuse: bool,
    /// The messages of those members.
    refusals: BTreeSet<String>,
    supervisor: Supervisor,
    /// Why the member of each machine has last exited, unless the supervisor is strict.
    exits: BTreeMap<Address, Exit>,
}

impl Simulation {
    pub(crate) fn new(mut random: Random, prints_trace: bool) -> Simulation {
        let net = Network::new(random.fork(), Trace::new(prints_trace));
        let clients = clock(random.number());
        Simulation {
            net,
            hosts: (0..HOSTS).map(Host::new).collect(),
            random,
            violations: Vec::new(),
            scale: 1,
            active: ActiveFaults::default(),
            pending: Arc::default(),
            counts: BTreeMap::new(),
            clients,
            operator: JoinSet::new(),
            agreement: Agreement::default(),
            health: Health::default(),
            removed_members: BTreeSet::new(),
            has_users: false,
            may_refuse: false,
            refusals: BTreeSet::new(),
            supervisor: Supervisor::Strict,
            exits: BTreeMap::new(),
        }
    }

    /// Starts the initial members: all three, or only the first, to which the operator then adds the others.
    pub(crate) fn start_members(&mut self) {
        let initial = if self.random.one_in(3) { 1 } else { MEMBERS };
        self.start_initial_members(initial);
    }

    fn start_initial_members(&mut self, initial: usize) {
        set_time(0);
        self.begin_cluster();

        for address in 0..initial {
            self.hosts[address].flags = Flags::initial((0..initial).collect());
            self.hosts[address].pace = self.random.within(970, 1031);
            self.start(address);
        }
        self.pending.lock().jobs.extend((initial..MEMBERS).map(Job::Add));
    }

    /// Forgets the terms, entries and membership changes of an earlier cluster, and starts a new operator.
    pub(crate) fn begin_cluster(&mut self) {
        self.net.forget_leaders();
        self.agreement = Agreement::default();
        self.health = Health::default();

        self.pending = Arc::default();
        let operator = Operator {
            net: self.net.clone(),
            random: self.random.fork(),
            pending: Arc::clone(&self.pending),
        };
        self.operator = JoinSet::new();
        self.operator.spawn_on(operator.work(), self.clients.handle());
    }

    /// Advances the simulation by one step.
    pub(crate) fn step(&mut self) {
        self.net.advance(STEP);
        let now = self.net.now();
        set_time(now);

        for host in &mut self.hosts {
            host.work(STEP, &mut self.active.crash_points);
        }
        // Most scripted clusters have neither clients nor an operator, and an idle runtime costs as much as a member.
        if self.clients.metrics().num_alive_tasks() > 0 {
            self.clients.block_on(async { tokio::time::sleep(Duration::from_micros(STEP)).await });
        }

        self.handle_process_events();
        // A test does these things itself.
        if self.supervisor != Supervisor::Test {
            self.change_machines();
            self.follow_data_loss();
            self.restart_due_nodes();
            self.measure_health();
        }

        for address in 0..HOSTS {
            self.check_node(address, now.is_multiple_of(HASHED_EVERY * self.scale));
        }
        self.violations.extend(self.net.take_violations());
        self.violations.extend(panics::take().into_iter().map(|panic| format!("panicked: {panic}")));
    }

    /// Addresses of the machines that have a process.
    pub(crate) fn running(&self) -> Vec<Address> {
        (0..HOSTS).filter(|address| self.hosts[*address].running.is_some()).collect()
    }

    /// Members that have completed their start.
    pub(crate) fn nodes(&self) -> impl Iterator<Item = &Node> {
        self.hosts.iter().filter_map(Host::node)
    }

    /// Address of a member that regards itself as the leader.
    pub(crate) fn leader(&self) -> Option<Address> {
        (0..HOSTS).find(|address| self.hosts[*address].node().is_some_and(|node| node.leadership().is_leader))
    }

    /// Counts an event for the summary of a run.
    pub(crate) fn count(&mut self, name: impl Into<String>) {
        *self.counts.entry(name.into()).or_default() += 1;
    }
}
