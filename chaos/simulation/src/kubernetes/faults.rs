//! Faults of the API servers and of their connections. They may overlap, also with those of storage.

use super::control_plane::ControlPlane;
use super::members::NODES;
use super::settings::{STORAGE_PREFIX, hostname};
use super::valve::Valve;
use super::webhook::Webhook;
use crate::network::{Address, CLIENTS};
use crate::random::Random;
use crate::simulation::SECOND;
use pintle_guarantees::Scenario;
use pintle_storage::Storage;
use pintle_wire::etcdserverpb::RangeRequest;
use std::collections::BTreeMap;
use tokio::sync::watch;

/// Key of the Lease of the controllers, below the storage prefix.
const CONTROLLERS_LEASE: &str = "leases/kube-system/pintle-controllers";
/// Time for which their leader is away: longer than that Lease lasts.
const LEADER_AWAY: u64 = 17 * SECOND;
/// Duration of a long stall of the storage watches: the bound of revocations, and time for some rounds of
/// requests, which are slow meanwhile.
const LONG_STALL: u64 = 40 * SECOND;
/// Longest usual duration of a fault.
const DURATION_MAX: u64 = 4 * SECOND;
/// What some restores add to the revision. After the others it goes back.
const REVISION_BUMP: u64 = 1_000_000;

/// Kind of fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Fault {
    /// A server is killed, and started again.
    ServerKill,
    /// A server shuts down gracefully, and starts again.
    ServerRestart,
    /// A server does not run for some seconds.
    ServerPause,
    /// The leader of the controllers is killed or paused for longer than its Lease lasts.
    LeaderAway,
    /// The wall clock of a server jumps.
    ServerClock,
    /// Partition between a server and one or all members, in one or both directions.
    ServerPartition,
    /// High latency between a server and the members.
    ServerLatency,
    /// The storage connections of a server are reset, and the requests on them arrive much later.
    LateRequests,
    /// Just after a commit, the storage connections are reset.
    ResetAtCommit,
    /// Just after a commit, the storage connections of a server deliver no responses anymore.
    BlackHoleAtCommit,
    /// Just after a commit, a server is killed.
    KillAtCommit,
    /// Just after a commit, the connections of the clients are reset.
    ClientResetAtCommit,
    /// The storage watches of a server are reset.
    WatchReset,
    /// The storage watches of a server deliver nothing, while its other calls work.
    WatchStall,
    /// Only some of them deliver nothing, so a part of the watch cache is behind the rest.
    PartialWatchStall,
    /// All of them deliver nothing, storage is then compacted, and the watches are reset.
    CompactionOvertakes,
    /// The storage watches of a server deliver nothing for longer than a deleted RoleBinding may grant.
    LongWatchStall,
    /// The clients of a server do not read their watches.
    SlowClients,
    /// A webhook is registered that never responds.
    WebhookHangs,
    /// A backup is made, and storage is restored from it some seconds later.
    BackupAndRestore,
}

/// Relative frequencies. The other faults change a whole run, so its plan decides on them.
const WEIGHTS: [(Fault, u64); 17] = [
    (Fault::ServerKill, 3),
    (Fault::ServerRestart, 2),
    (Fault::ServerPause, 6),
    (Fault::ServerClock, 4),
    (Fault::ServerPartition, 8),
    (Fault::ServerLatency, 8),
    (Fault::LateRequests, 6),
    (Fault::ResetAtCommit, 16),
    (Fault::BlackHoleAtCommit, 4),
    (Fault::KillAtCommit, 3),
    (Fault::ClientResetAtCommit, 8),
    (Fault::WatchReset, 6),
    (Fault::WatchStall, 10),
    (Fault::PartialWatchStall, 10),
    (Fault::CompactionOvertakes, 7),
    (Fault::SlowClients, 5),
    (Fault::WebhookHangs, 3),
];

impl Fault {
    /// A fault to which the guarantees of a scenario are more exposed than to most others.
    pub(super) fn aimed_at(scenario: Scenario) -> Fault {
        match scenario {
            // Their controllers compare objects that come through different storage watches.
            Scenario::Owners | Scenario::Namespaces => Fault::PartialWatchStall,
            Scenario::Services | Scenario::Quotas => Fault::ResetAtCommit,
            Scenario::Objects | Scenario::Finalizers | Scenario::Access => Fault::WatchStall,
            Scenario::Pods | Scenario::CustomResources => Fault::WatchStall,
        }
    }

    pub(super) fn draw(random: &mut Random) -> Fault {
        random.choose_weighted(&WEIGHTS)
    }
}

/// Faults that have begun.
#[derive(Debug, Default)]
pub(super) struct Faults {
    /// Number of faults that have taken effect.
    pub(super) counts: BTreeMap<Fault, u64>,
    pub(super) webhook: watch::Sender<Option<Webhook>>,
    at_commit: Option<AtCommit>,
    /// What is still to happen, with its time.
    later: Vec<(u64, Later)>,
}

/// A fault that waits for the next commits.
#[derive(Clone, Copy, Debug)]
struct AtCommit {
    fault: Fault,
    server: usize,
    /// The last revision that is not new.
    revision: u64,
    /// Number of commits that it still lets pass. A request can make several, and the first is rarely the last.
    skips: u64,
    /// Number of commits that it still follows.
    times: u64,
}

/// A later part of a fault.
#[derive(Debug)]
enum Later {
    Resume(Valve),
    ResetAndResume(Valve),
    Compact,
    ResetStorageConnections { server: usize },
    RemoveWebhook,
    Restore,
}

impl ControlPlane {
    /// Carries out the parts of faults that are due.
    pub(super) fn continue_faults(&mut self) {
        self.inject_at_commit();

        let now = self.net.now();
        while let Some(index) = self.faults.later.iter().position(|(due, _)| *due <= now) {
            let (_, later) = self.faults.later.remove(index);
            self.apply_later(later);
        }
    }

    /// Removes all faults, also those of storage. Clocks stay wrong.
    pub(super) fn remove_faults(&mut self) {
        self.faults.at_commit = None;
        for (_, later) in std::mem::take(&mut self.faults.later) {
            self.apply_later(later);
        }
        self.storage.remove_faults();
        self.sockets.heal();

        let now = self.net.now();
        for server in &mut self.servers {
            server.paused_until = 0;
            server.restart_at = 0;
            server.disturbed_until = server.disturbed_until.min(now);
        }
    }

    /// Injects a fault. Returns false if its victim does not run.
    pub(super) fn inject(&mut self, fault: Fault) -> bool {
        let victim = if fault == Fault::LeaderAway || self.random.one_in(4) {
            self.controllers_leader()
        } else {
            Some(self.random.index(self.servers.len()))
        };
        let Some(server) = victim.filter(|server| self.servers[*server].is_running()) else { return false };

        let is_repeated = matches!(fault, Fault::ResetAtCommit | Fault::ClientResetAtCommit);
        if is_repeated || matches!(fault, Fault::BlackHoleAtCommit | Fault::KillAtCommit) {
            let times = if is_repeated { self.random.within(1, 6) } else { 1 };
            let skips = self.random.below(4);
            let revision = self.newest_node().map(|node| node.revision());
            self.faults.at_commit =
                revision.map(|revision| AtCommit { fault, server, revision, skips, times });
        } else {
            self.apply_fault(fault, server);
        }
        true
    }

    /// Carries out the fault that waits for a commit, if a member has applied one in this step.
    fn inject_at_commit(&mut self) {
        let Some(waiting) = self.faults.at_commit else { return };
        let revision = self.newest_node().map_or(0, |node| node.revision());
        if revision <= waiting.revision {
            return;
        }

        if waiting.skips > 0 {
            self.faults.at_commit = Some(AtCommit { revision, skips: waiting.skips - 1, ..waiting });
            return;
        }

        let times = waiting.times - 1;
        self.faults.at_commit = if times > 0 { Some(AtCommit { revision, times, ..waiting }) } else { None };
        self.apply_fault(waiting.fault, waiting.server);
    }

    fn apply_fault(&mut self, fault: Fault, index: usize) {
        let now = self.net.now();
        let duration = match fault {
            Fault::LeaderAway => LEADER_AWAY,
            Fault::LongWatchStall => LONG_STALL,
            Fault::ServerClock | Fault::WatchReset | Fault::ResetAtCommit | Fault::ClientResetAtCommit => 0,
            _ => self.random.within(SECOND / 10, DURATION_MAX),
        };
        let until = now + duration;
        let server = &mut self.servers[index];
        let address = server.address;
        let storage_watches = server.members.watches.clone();

        self.net.note(format_args!("{fault:?} of {address} until {} ms", until / 1000));
        *self.faults.counts.entry(fault).or_default() += 1;
        if !matches!(fault, Fault::ServerClock | Fault::SlowClients | Fault::WebhookHangs) {
            server.disturbed_until = server.disturbed_until.max(until);
        }

        match fault {
            Fault::LeaderAway if self.random.one_in(2) => server.paused_until = until,
            Fault::ServerKill | Fault::KillAtCommit | Fault::LeaderAway => {
                server.kill();
                server.restart_at = until;
            }
            Fault::ServerRestart => {
                server.shut_down();
                server.restart_at = until;
            }
            Fault::ServerPause => server.paused_until = server.paused_until.max(until),
            Fault::ServerClock => {
                let offset_max = if self.random.one_in(3) { 7200 * SECOND } else { 30 * SECOND };
                server.clock_offset = self.random.below(2 * offset_max) as i64 - offset_max as i64;
            }
            Fault::ServerPartition => self.partition(address, until),
            Fault::ServerLatency => {
                for member in NODES {
                    self.sockets.slow_down(address, member, until);
                    self.sockets.slow_down(member, address, until);
                }
            }
            Fault::LateRequests => {
                self.sockets.hold_requests(address, NODES, until);
                let reset = Later::ResetStorageConnections { server: index };
                self.faults.later.push((now + duration / 4, reset));
            }
            // Any server may have sent the write.
            Fault::ResetAtCommit => {
                for server in &self.servers {
                    self.sockets.reset(server.address, NODES);
                }
            }
            Fault::ClientResetAtCommit => {
                for server in &self.servers {
                    self.sockets.reset(CLIENTS, server.address..server.address + 1);
                }
            }
            // Sometimes for so long that the storage client gives up by itself.
            Fault::BlackHoleAtCommit => {
                let until = if self.random.one_in(3) { until + 10 * SECOND } else { until };
                server.disturbed_until = server.disturbed_until.max(until);
                self.sockets.hold_responses(address, NODES, until);
                self.faults.later.push((until, Later::ResetStorageConnections { server: index }));
            }
            Fault::WatchReset => storage_watches.reset(),
            Fault::WatchStall | Fault::LongWatchStall => self.stall(storage_watches, until),
            Fault::PartialWatchStall => {
                storage_watches.stall_some(self.random.number());
                self.faults.later.push((until, Later::Resume(storage_watches)));
            }
            Fault::CompactionOvertakes => {
                storage_watches.stall_all();
                self.faults.later.push((now + duration * 3 / 4, Later::Compact));
                self.faults.later.push((until, Later::ResetAndResume(storage_watches)));
            }
            Fault::SlowClients => self.stall(self.clients.watches[index].clone(), until + duration),
            Fault::WebhookHangs => {
                let webhook =
                    Webhook { is_ignored: !self.random.one_in(4), timeout_seconds: self.random.within(1, 4) };
                self.faults.webhook.send_replace(Some(webhook));
                self.faults.later.push((until, Later::RemoveWebhook));
            }
            Fault::BackupAndRestore => {
                for member in NODES.filter_map(|address| self.net.up(address)) {
                    // Without a snapshot there is no restore.
                    member.runtime.spawn(async move { member.node.snapshot_now().await.is_ok() });
                }
                self.faults.later.push((until + SECOND, Later::Restore));
            }
        }
    }

    fn apply_later(&mut self, later: Later) {
        match later {
            Later::Resume(valve) => valve.resume(),
            Later::ResetAndResume(valve) => {
                valve.reset();
                valve.resume();
            }
            Later::Compact => self.compact(),
            Later::ResetStorageConnections { server } => {
                self.sockets.reset(self.servers[server].address, NODES)
            }
            Later::RemoveWebhook => {
                self.faults.webhook.send_replace(None);
            }
            Later::Restore => {
                let bump = if self.random.one_in(3) { REVISION_BUMP } else { 0 };
                self.storage.restore_with(bump);
            }
        }
    }

    fn stall(&mut self, valve: Valve, until: u64) {
        valve.stall_all();
        self.faults.later.push((until, Later::Resume(valve)));
    }

    fn partition(&mut self, server: Address, until: u64) {
        let members = if self.random.one_in(2) {
            NODES
        } else {
            let member = self.random.index(3);
            member..member + 1
        };
        let holds_requests = !self.random.one_in(4);
        let holds_responses = !holds_requests || !self.random.one_in(3);

        for member in members {
            if holds_requests {
                self.sockets.partition(server, member, until);
            }
            if holds_responses {
                self.sockets.partition(member, server, until);
            }
        }
    }

    /// Compacts all history, as an operator would. No API server is notified.
    fn compact(&self) {
        let operator = self.operator();
        self.clients.spawn(async move {
            let storage = operator.client(STORAGE_PREFIX);
            let compacted = async { storage.compact(storage.revision().await?).await }.await;
            operator.net.note(format_args!("compaction: {compacted:?}"));
        });
    }

    /// The server whose name is in the Lease of the controllers.
    fn controllers_leader(&self) -> Option<usize> {
        let key = format!("{STORAGE_PREFIX}{CONTROLLERS_LEASE}").into();
        let found =
            self.newest_node()?.store().range(&RangeRequest { key, ..RangeRequest::default() }).ok()?;
        let lease = String::from_utf8_lossy(&found.kvs.first()?.value);

        (0..self.servers.len()).find(|server| lease.contains(&format!("{}_", hostname(*server))))
    }
}
