//! What each fault does.

use super::{AtCommit, Fault, Later};
use crate::kubernetes::control_plane::ControlPlane;
use crate::kubernetes::members::NODES;
use crate::kubernetes::settings::{STORAGE_PREFIX, hostname};
use crate::kubernetes::valve::Valve;
use crate::kubernetes::webhook::Webhook;
use crate::network::{Address, CLIENTS};
use crate::simulation::SECOND;
use pintle_storage::Storage;
use pintle_wire::etcdserverpb::RangeRequest;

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

impl ControlPlane {
    /// Injects a fault. Returns false if its victim does not run.
    pub(in crate::kubernetes) fn inject(&mut self, fault: Fault) -> bool {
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
    pub(super) fn inject_at_commit(&mut self) {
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

    pub(super) fn apply_later(&mut self, later: Later) {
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
