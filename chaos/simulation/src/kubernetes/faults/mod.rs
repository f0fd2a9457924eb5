//! Faults of the API servers and of their connections. They may overlap, also with those of storage.

mod inject;

use super::control_plane::ControlPlane;
use super::valve::Valve;
use super::webhook::Webhook;
use crate::random::Random;
use pintle_guarantees::Scenario;
use std::collections::BTreeMap;
use tokio::sync::watch;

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
}
