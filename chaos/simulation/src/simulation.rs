//! Simulation of a cluster with its clients and faults, on one thread and with virtual time.
//!
//! ```text
//! Simulation   in each step: network, machines, clients, faults
//!   |-- host       machine with a node, a disk in memory and a clock
//!   |-- clients, watchers, operator    requests and membership changes, with their observations
//!   |-- agreement  invariants across nodes, checked during the run
//!   '-- checks     checks of the clients' observations, after the run
//! ```

use crate::agreement::Agreement;
use crate::checks::{FinalState, check};
use crate::clients::{Client, Records};
use crate::faults::{Counts, Undo};
use crate::host::{BATCH_BYTES, Flags, Host, MEMBERS, ProcessEvent, clock, set_time};
use crate::network::{Address, Network};
use crate::observations::{Keys, Version, Watched};
use crate::operator::{MachineChange, Operator, PendingChanges};
use crate::panics;
use crate::random::Random;
use crate::trace::Trace;
use crate::watchers::Watcher;
use bytes::Bytes;
use parking_lot::Mutex;
use pintle_raftstore::executor;
use pintle_raftstore::log;
use pintle_raftstore::node::StartError;
use pintle_raftstore::store;
use pintle_storage::KeyRange;
use pintle_wire::etcdserverpb::RangeRequest;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::runtime::Runtime;

/// Duration of a simulation step, in microseconds.
const STEP: u64 = 1000;
/// Number of machines: initial members and spare ones.
const HOSTS: usize = 5;
/// Duration of fault injection, in microseconds.
const FAULTS_DURATION: u64 = 12_000_000;
/// Timeout for the cluster to recover after the last fault, in microseconds.
const RECOVERY_MAX: u64 = 60_000_000;
/// Interval of comparisons by hash, in microseconds.
const HASHED_EVERY: u64 = 200_000;
/// Timeout for a node to stop after its log has failed, in microseconds.
const STOPS_WITHIN: u64 = 3_000_000;

/// Result of a simulated seed.
#[derive(Debug)]
pub struct Outcome {
    /// The seed.
    pub seed: u64,
    /// Hash of the trace.
    pub trace: u64,
    /// Number of events in the trace.
    pub events: u64,
    /// Violations.
    pub broken: Vec<String>,
    /// Simulated time, in milliseconds.
    pub millis: u64,
    /// Number of successful, rejected and unknown requests.
    pub calls: [u64; 3],
    /// Number of revisions.
    pub revisions: u64,
    /// Number of injected faults by kind.
    pub faults: Vec<(String, u64)>,
}

/// State of the simulation.
pub(crate) struct Simulation {
    pub(crate) net: Network,
    pub(crate) hosts: Vec<Host>,
    pub(crate) random: Random,
    pub(crate) faults: Counts,
    pub(crate) undo: Vec<(u64, Undo)>,
    clients: Runtime,
    records: Arc<Records>,
    watched: Vec<Arc<Mutex<Watched>>>,
    pending: Arc<Mutex<PendingChanges>>,
    agreement: Agreement,
    pub(crate) broken: Vec<String>,
    /// Time at which each stopped node is restarted.
    restarts: Vec<Option<u64>>,
    /// Time at which the log of each node failed.
    log_failed: Vec<Option<u64>>,
    /// IDs of members that have detected their removal.
    removed_members: BTreeSet<u64>,
    /// The only node whose stored data may be damaged: a cluster of three can't always recover if two are damaged.
    decays: Option<Address>,
    failed_starts: u64,
}

/// Simulates a seed. With `prints_trace`, the trace is printed.
pub fn simulate(seed: u64, prints_trace: bool) -> Outcome {
    let mut random = Random::new(seed);
    let simulated = executor::simulate(random.number());
    panics::forget();
    let mut world = Simulation::new(random, prints_trace);
    world.start_members();
    world.start_clients();
    world.inject_faults();
    world.heal();
    let outcome = world.end_of(seed);
    drop(simulated);
    outcome
}

impl Simulation {
    pub(crate) fn new(mut random: Random, prints_trace: bool) -> Simulation {
        let net = Network::new(random.fork(), Trace::new(prints_trace));
        let clients = clock(random.number());
        let flags = Flags { members: (0..MEMBERS).collect(), existing: false };
        let hosts = (0..HOSTS).map(|address| Host::new(address, 1000, flags.clone())).collect();
        Simulation {
            net,
            hosts,
            random,
            faults: Counts::new(),
            undo: Vec::new(),
            clients,
            records: Arc::default(),
            watched: Vec::new(),
            pending: Arc::default(),
            agreement: Agreement::default(),
            broken: Vec::new(),
            restarts: vec![None; HOSTS],
            log_failed: vec![None; HOSTS],
            removed_members: BTreeSet::new(),
            decays: None,
            failed_starts: 0,
        }
    }

    /// Starts the initial members.
    pub(crate) fn start_members(&mut self) {
        set_time(0);
        for host in &mut self.hosts[..MEMBERS] {
            host.pace = self.random.within(970, 1031);
            host.start(&self.net, self.random.number());
        }
    }

    /// Starts the clients of the storage.
    fn start_clients(&mut self) {
        let hosts = HOSTS as u64;
        let pause = *self.random.pick(&[20, 80, 200]).unwrap_or(&80);
        for number in 0..4 {
            let (net, random, records) = (self.net.clone(), self.random.fork(), Arc::clone(&self.records));
            let client = Client { number, net, random, records, hosts, pause };
            self.records.at_work.fetch_add(1, Ordering::Relaxed);
            self.clients.spawn(client.work());
        }
        let all = KeyRange::prefix("/");
        let ranges =
            [(all.clone(), false, 0), (all, true, 300), (KeyRange::prefix("/together/"), true, 1500)];
        for (range, prev, slow) in ranges {
            let watched = Arc::new(Mutex::new(Watched::new(range, prev)));
            self.watched.push(Arc::clone(&watched));
            let (net, random, records) = (self.net.clone(), self.random.fork(), Arc::clone(&self.records));
            self.clients.spawn(Watcher { net, random, records, watched, hosts, slow }.work());
        }
        if self.random.below(3) > 0 {
            let (net, random, records) = (self.net.clone(), self.random.fork(), Arc::clone(&self.records));
            let pending = Arc::clone(&self.pending);
            self.clients.spawn(Operator { net, random, records, pending, hosts }.work());
        }
    }

    /// Injects faults for some time.
    fn inject_faults(&mut self) {
        let often = *self.random.pick(&[700_000, 1_500_000, 3_000_000]).unwrap_or(&1_500_000);
        let mut next = 1_500_000 + self.random.below(often);
        while self.net.now() < FAULTS_DURATION && self.broken.is_empty() {
            if self.net.now() >= next {
                self.inject_fault();
                next = self.net.now() + self.random.below(often) + 1;
            }
            self.undo(false);
            self.step();
        }
    }

    /// Removes all faults, and waits until the cluster has recovered.
    fn heal(&mut self) {
        self.remove_faults();
        self.await_recovery();
    }

    /// Removes all faults. Stopped nodes start in the next step.
    pub(crate) fn remove_faults(&mut self) {
        self.net.note(format_args!("all faults are removed"));
        self.undo(true);
        self.records.over.store(true, Ordering::Relaxed);
        for address in 0..HOSTS {
            // Cancel errors that have not occurred yet.
            if self.hosts[address].running.is_some() {
                let disk = &self.hosts[address].disk;
                disk.log.fail_after(u64::MAX);
                disk.snapshots.fail_after(u64::MAX);
            }
            if let Some(restart) = &mut self.restarts[address] {
                *restart = 0;
            }
        }
    }

    fn await_recovery(&mut self) {
        let until = self.net.now() + RECOVERY_MAX;
        while self.broken.is_empty() {
            self.step();
            if self.net.now().is_multiple_of(100_000) && self.is_well() {
                return;
            }
            if self.net.now() > until {
                let state = self.state();
                self.broken.push(format!("the cluster did not recover: {state}"));
            }
        }
    }

    /// Advances the simulation by one step.
    pub(crate) fn step(&mut self) {
        self.net.advance(STEP);
        let now = self.net.now();
        set_time(now);
        for host in &mut self.hosts {
            host.work(STEP);
        }
        self.clients.block_on(async { tokio::time::sleep(Duration::from_micros(STEP)).await });
        self.handle_process_events();
        self.change_machines();
        for address in 0..HOSTS {
            if self.restarts[address].is_some_and(|due| due <= now) {
                self.restarts[address] = None;
                self.hosts[address].start(&self.net, self.random.number());
            }
            self.check_node(address, now.is_multiple_of(HASHED_EVERY));
        }
        self.broken.extend(self.net.broken());
        self.broken.extend(panics::take().into_iter().map(|panic| format!("panicked: {panic}")));
    }

    /// Handles started, failed and stopped nodes.
    fn handle_process_events(&mut self) {
        for address in 0..HOSTS {
            match self.hosts[address].news(&self.net) {
                ProcessEvent::None => {}
                ProcessEvent::Started => {
                    self.net.note(format_args!("{address} has started"));
                    if !self.hosts[address].disk.has_all_mounted() {
                        self.broken.push(format!("node {address} started without its log"));
                    }
                }
                ProcessEvent::StartFailed(error) => {
                    self.net.note(format_args!("{address} failed to start: {error}"));
                    if !self.may_fail_to_start(address, &error) {
                        self.broken.push(format!("node {address} failed to start: {error}"));
                    }
                    self.failed_starts += 1;
                    self.end(address, false);
                }
                ProcessEvent::Ended(why) => {
                    self.net.note(format_args!("{address} ended: {why}"));
                    if self.departs(address, &why) {
                        continue;
                    }
                    let disk = &self.hosts[address].disk;
                    if disk.log.failures() == 0 && disk.snapshots.failures() == 0 {
                        self.broken.push(format!("node {address} stopped by itself: {why}"));
                    }
                    let power = self.random.one_in(2);
                    self.end(address, power);
                }
            }
        }
    }

    /// Whether a node stopped because it was removed. It may detect this before the operator gets a response, or
    /// without one; its disk is then wiped. The removal is verified at the end.
    fn departs(&mut self, address: Address, why: &str) -> bool {
        let Some(id) = self.hosts[address].node().map(|node| node.identity().member) else { return false };
        let departs =
            why.contains("was removed from the cluster") && self.pending.lock().unwanted.contains(&id);
        if departs {
            self.removed_members.insert(id);
            self.wipe(address);
        }
        departs
    }

    /// Replaces a machine by a new one with an empty disk.
    fn wipe(&mut self, address: Address) {
        self.hosts[address].crash(&self.net, None);
        self.agreement.forget(address);
        (self.restarts[address], self.log_failed[address]) = (None, None);
        let (starts, flags) = (self.hosts[address].starts, self.hosts[address].flags.clone());
        self.hosts[address] = Host::new(address, 1000, flags);
        self.hosts[address].starts = starts;
    }

    /// Whether the error is a consequence of an injected fault.
    fn may_fail_to_start(&mut self, address: Address, error: &StartError) -> bool {
        let disk = &mut self.hosts[address].disk;
        match error {
            // The log is mounted again for the next start.
            StartError::LostLog { .. } => disk.mount_log(),
            StartError::Log(log::OpenError::Io { .. }) => disk.log.failures() > 0,
            StartError::Store(store::OpenError::Snapshot(_)) | StartError::DataDir(_) => {
                disk.snapshots.failures() > 0
            }
            StartError::NoSnapshot { .. } => self.decays == Some(address),
            // The member will be added again, or the other nodes do not respond yet.
            StartError::NoResponse(_) | StartError::NotAdded(_) => self.hosts[address].flags.existing,
            // The log failed during the start.
            StartError::Consensus(_) => disk.log.failures() > 0 || disk.snapshots.failures() > 0,
            _ => false,
        }
    }

    fn change_machines(&mut self) {
        let machines = std::mem::take(&mut self.pending.lock().machines);
        for change in machines {
            self.net.note(format_args!("{change:?}"));
            let address = match &change {
                MachineChange::Start(address, _) | MachineChange::Retire(address) => *address,
            };
            // The node that runs there has been removed.
            self.wipe(address);
            if let MachineChange::Start(_, members) = change {
                self.hosts[address].flags = Flags { members, existing: true };
                self.hosts[address].start(&self.net, self.random.number());
            }
        }
    }

    /// Checks the invariants of a node, and that it stops after errors of its log.
    fn check_node(&mut self, address: Address, hash: bool) {
        let Some(running) = &self.hosts[address].running else { return };
        if let Some(node) = &running.node {
            self.broken.extend(self.agreement.look(address, node, hash));
        }
        let now = self.net.now();
        if self.hosts[address].disk.log.failures() > 0 {
            let since = *self.log_failed[address].get_or_insert(now);
            if now > since + STOPS_WITHIN {
                self.broken.push(format!("node {address} continues although its log has failed"));
            }
        }
    }

    /// Kills a node, which is restarted after a random delay.
    pub(crate) fn end(&mut self, address: Address, power: bool) {
        if self.hosts[address].running.is_none() {
            return;
        }
        self.net.note(format_args!("{address} is killed, power loss: {power}"));
        if let Some(length) = self.hosts[address].disk.oversized_record(BATCH_BYTES) {
            self.broken.push(format!("node {address} wrote a log record of {length} bytes"));
        }
        let random = power.then_some(&mut self.random);
        self.hosts[address].crash(&self.net, random);
        self.agreement.forget(address);
        self.log_failed[address] = None;
        self.restarts[address] = Some(self.net.now() + self.random.within(50_000, 1_200_000));
    }

    pub(crate) fn running(&self) -> Vec<Address> {
        (0..HOSTS).filter(|address| self.hosts[*address].running.is_some()).collect()
    }

    pub(crate) fn leader(&self) -> Option<Address> {
        (0..HOSTS).find(|address| self.hosts[*address].node().is_some_and(|node| node.leadership().is_leader))
    }

    /// Whether the stored data of this node may be damaged; if so, that of no other node may be.
    pub(crate) fn may_damage(&mut self, address: Address) -> bool {
        *self.decays.get_or_insert(address) == address
    }

    /// Whether all nodes run and agree, and all events were delivered.
    fn is_well(&self) -> bool {
        let at_work = self.records.at_work.load(Ordering::Relaxed);
        if at_work > 0 || self.pending.lock().is_busy || self.restarts.iter().any(Option::is_some) {
            return false;
        }
        let running = self.running();
        let nodes: Vec<_> = running.iter().filter_map(|address| self.hosts[*address].node()).collect();
        let Some(first) = nodes.first() else { return false };
        let applied = first.store().applied();
        let leader = first.leadership().leader;
        let agreed = nodes.iter().all(|node| {
            node.store().applied() == applied && node.leadership().leader == leader && node.has_leader()
        });
        let delivered = self.watched[0].lock().reached() == first.revision();
        let leased = first.store().leases().is_empty();
        nodes.len() == running.len() && leader.is_some() && agreed && delivered && leased
    }

    /// State of all nodes, for error messages.
    fn state(&self) -> String {
        let hosts = self.running().into_iter().map(|address| match self.hosts[address].node() {
            None => format!(
                "{address} is starting since {:?}",
                self.hosts[address].running.as_ref().map(|running| running.since)
            ),
            Some(node) => format!(
                "{address}: {:?}, {:?}, revision {}, applied {:?}, leases {}",
                node.leadership(),
                node.progress(),
                node.revision(),
                node.store().applied(),
                node.store().leases().len()
            ),
        });
        let delivered = self.watched[0].lock().reached();
        let pending = self.pending.lock();
        format!("{:#?}; events delivered up to {delivered}; {pending:?}", hosts.collect::<Vec<_>>())
    }

    /// Runs the final checks.
    fn end_of(mut self, seed: u64) -> Outcome {
        let mut revisions = 0;
        if self.broken.is_empty() {
            for address in self.running() {
                self.check_node(address, true);
                let Some(node) = self.hosts[address].node() else { continue };
                let members = self.clients.block_on(node.members(false)).unwrap_or_default();
                let stayed = members.iter().filter(|member| self.removed_members.contains(&member.id));
                self.broken.extend(
                    stayed.map(|member| format!("{:x} was removed, but is still a member", member.id)),
                );
            }
            let rest = self.rest();
            revisions = rest.revision;
            let watched: Vec<Watched> = self.watched.iter().map(|watched| watched.lock().clone()).collect();
            self.broken.extend(check(&self.records, &watched, &rest));
        }
        let (trace, events) = self.net.trace();
        let counts = &self.records.counts;
        let calls =
            [&counts.done, &counts.rejected, &counts.unknown].map(|count| count.load(Ordering::Relaxed));
        let mut faults: Vec<(String, u64)> =
            self.faults.iter().map(|(fault, count)| (format!("{fault:?}"), *count)).collect();
        faults.push(("MembersChanged".to_owned(), self.pending.lock().changes));
        faults.push(("FailedStarts".to_owned(), self.failed_starts));
        let millis = self.net.now() / 1000;
        for address in 0..HOSTS {
            self.hosts[address].crash(&self.net, None);
        }
        drop(self.clients);
        self.net.close();
        Outcome { seed, trace, events, broken: self.broken, millis, calls, revisions, faults }
    }

    /// Final state, read from any node.
    fn rest(&self) -> FinalState {
        let Some(node) = self.running().into_iter().find_map(|address| self.hosts[address].node()) else {
            return FinalState::default();
        };
        let request = RangeRequest {
            key: Bytes::from_static(b"/"),
            range_end: Bytes::from_static(b"0"),
            ..RangeRequest::default()
        };
        let found = node.store().range(&request).map(|found| found.kvs).unwrap_or_default();
        let keys: Keys = found
            .into_iter()
            .map(|kv| {
                let number = |number: i64| u64::try_from(number).unwrap_or_default();
                let version = Version {
                    value: kv.value,
                    created: number(kv.create_revision),
                    modified: number(kv.mod_revision),
                    version: number(kv.version),
                    lease: kv.lease,
                };
                (kv.key, version)
            })
            .collect();
        FinalState { revision: node.revision(), compacted: node.compacted(), keys }
    }
}
