//! Injected faults, which may overlap.

use crate::network::{Address, NetworkQuality};
use crate::simulation::Simulation;
use futures_util::FutureExt;
use pintle_raftstore::node::Node;
use std::collections::BTreeMap;

/// Kind of fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Fault {
    /// The process of a node is killed.
    Kill,
    /// One machine loses power.
    Power,
    /// All machines lose power.
    Blackout,
    /// Network partition of one or two nodes, in one or both directions.
    Cut,
    /// Messages are delayed, lost and duplicated, and streams are reset.
    NetworkQuality,
    /// Writes to the log fail, permanently or once.
    LogFails,
    /// The disk of the log is not mounted when the node restarts.
    LogMissing,
    /// One write of a snapshot fails.
    SnapshotsFail,
    /// The disk is temporarily full.
    Full,
    /// A snapshot is written.
    Snapshot,
    /// Leadership is transferred.
    Transfer,
    /// Power loss with a bit flip in the latest snapshot.
    SnapshotDamaged,
    /// Power loss with a bit flip in the state.
    StateDamaged,
    /// The clock of a node runs faster or slower.
    Clock,
}

/// Relative frequencies, in percent.
const WEIGHTS: [(Fault, u64); 14] = [
    (Fault::Kill, 10),
    (Fault::Power, 14),
    (Fault::Blackout, 4),
    (Fault::Cut, 20),
    (Fault::NetworkQuality, 8),
    (Fault::LogFails, 8),
    (Fault::LogMissing, 3),
    (Fault::SnapshotsFail, 4),
    (Fault::Full, 5),
    (Fault::Snapshot, 10),
    (Fault::Transfer, 6),
    (Fault::SnapshotDamaged, 4),
    (Fault::StateDamaged, 4),
    (Fault::Clock, 3),
];

/// Number of injected faults.
pub(crate) type Counts = BTreeMap<Fault, u64>;

/// Temporary fault that will be removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Undo {
    Cut,
    NetworkQuality,
    Full(Address),
}

impl Simulation {
    /// Injects a random fault.
    pub(crate) fn inject_fault(&mut self) {
        let total = WEIGHTS.iter().map(|(_, weight)| weight).sum();
        let mut drawn = self.random.below(total);
        for (fault, weight) in WEIGHTS {
            if drawn < weight {
                self.net.note(format_args!("{fault:?}"));
                if self.carry_out(fault) {
                    *self.faults.entry(fault).or_default() += 1;
                }
                return;
            }
            drawn -= weight;
        }
    }

    /// Returns whether the fault was possible.
    fn carry_out(&mut self, fault: Fault) -> bool {
        let Some(victim) = self.victim() else { return false };
        match fault {
            Fault::Kill => self.end(victim, false),
            Fault::Power => self.end(victim, true),
            Fault::Blackout => {
                for address in self.running() {
                    self.end(address, true);
                }
            }
            Fault::Cut => self.cut(victim),
            Fault::NetworkQuality => {
                self.net.set_quality(NetworkQuality::POOR);
                self.undo_within(2_500_000, Undo::NetworkQuality);
            }
            Fault::LogFails => {
                let after = self.random.below(30);
                let log = &self.hosts[victim].disk.log;
                if self.random.one_in(2) { log.fail_after(after) } else { log.fail_once_after(after) }
            }
            Fault::LogMissing => {
                self.end(victim, false);
                return self.hosts[victim].disk.unmount_log();
            }
            Fault::SnapshotsFail => {
                let after = self.random.below(12);
                self.hosts[victim].disk.snapshots.fail_once_after(after);
            }
            Fault::Full => {
                self.hosts[victim].disk.set_full(true);
                self.undo_within(2_000_000, Undo::Full(victim));
            }
            Fault::Snapshot => {
                self.run_on(victim, |node| async move { drop(node.snapshot_now().await) }.boxed());
            }
            Fault::Transfer => {
                let to = self.hosts[victim].node().map(|node| node.identity().member);
                let (Some(leader), Some(to)) = (self.leader(), to) else { return false };
                self.run_on(leader, move |node| async move { drop(node.move_leader(to).await) }.boxed());
            }
            Fault::SnapshotDamaged => {
                if !self.may_damage(victim) {
                    return false;
                }
                self.end(victim, true);
                return self.hosts[victim].disk.damage_newest_snapshot(&mut self.random).is_some();
            }
            Fault::StateDamaged => {
                if !self.may_damage(victim) {
                    return false;
                }
                self.end(victim, true);
                return self.hosts[victim].disk.damage_state(&mut self.random);
            }
            Fault::Clock => self.hosts[victim].pace = self.random.within(900, 1101),
        }
        true
    }

    /// A running node, often the leader.
    fn victim(&mut self) -> Option<Address> {
        if self.random.one_in(3)
            && let Some(leader) = self.leader()
        {
            return Some(leader);
        }
        let running = self.running();
        self.random.pick(&running).copied()
    }

    fn cut(&mut self, victim: Address) {
        let others: Vec<Address> = (0..self.hosts.len()).filter(|address| *address != victim).collect();
        let (out, back) = match self.random.below(4) {
            0 => (true, false),
            1 => (false, true),
            _ => (true, true),
        };
        // Another node may be on the same side of the partition.
        let mut with = vec![victim];
        if self.random.one_in(3) {
            with.extend(self.random.pick(&others).copied());
        }
        for one in &with {
            for other in others.iter().filter(|other| !with.contains(other)) {
                if out {
                    self.net.cut(*one, *other);
                }
                if back {
                    self.net.cut(*other, *one);
                }
            }
        }
        self.undo_within(3_000_000, Undo::Cut);
    }

    fn undo_within(&mut self, most: u64, undo: Undo) {
        let due = self.net.now() + self.random.within(200_000, most);
        self.undo.push((due, undo));
    }

    /// Removes faults that are due, or all.
    pub(crate) fn undo(&mut self, everything: bool) {
        let now = self.net.now();
        let (due, later): (Vec<_>, Vec<_>) =
            std::mem::take(&mut self.undo).into_iter().partition(|(due, _)| everything || *due <= now);
        self.undo = later;
        for (_, undo) in due {
            self.net.note(format_args!("{undo:?} ends"));
            match undo {
                Undo::Cut => self.net.heal(),
                Undo::NetworkQuality => self.net.set_quality(NetworkQuality::GOOD),
                Undo::Full(address) => self.hosts[address].disk.set_full(false),
            }
        }
    }

    /// Runs a function on a node in the background.
    fn run_on(
        &self,
        address: Address,
        work: impl FnOnce(Node) -> futures_util::future::BoxFuture<'static, ()>,
    ) {
        if let Some(up) = self.net.up(address) {
            up.runtime.spawn(work(up.node));
        }
    }
}
