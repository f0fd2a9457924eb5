//! Injected faults, which may overlap. A few last so long that progress can be checked; no other fault begins
//! meanwhile. The partitions, between members and between a member and the clients, are in this file.
//!
//! ```text
//! disks      errors, damage, and full, slow or hung disks      restore  all members from a backup
//! data_loss  a member with an empty or an old disk
//! ```

mod data_loss;
mod disks;
mod restore;

pub(crate) use restore::BUMP;

use crate::damage::Target;
use crate::network::{Address, CLIENTS, NetworkQuality};
use crate::simulation::{HOSTS, PROGRESS_WITHIN, SECOND, Simulation};
use data_loss::DataLoss;
use pintle_raftstore::crash_point::CrashPoint;
use pintle_raftstore::executor::DiskSpeeds;
use std::collections::BTreeSet;

/// Duration of a long fault. A hung state database delays writes only after some of them.
const LONG_FAULT: u64 = PROGRESS_WITHIN + 4 * SECOND;
/// One out of this many faults is a long one, if its kind allows it.
const LONG_RARITY: u64 = 16;
/// Number of crash points that one fault arms.
const ARMED_AT_ONCE: usize = 3;
/// Maximum offset of a wall clock, in seconds.
const YEAR: u64 = 365 * 24 * 60 * 60;

/// Kind of fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fault {
    /// The process of a member is killed.
    Kill,
    /// One machine loses power.
    Power,
    /// All machines lose power.
    Blackout,
    /// The next member that reaches one of a few crash points is killed there.
    CrashPoints,
    /// A process does not run for some time.
    Pause,
    /// Network partition of one or two members, in one or both directions.
    Cut,
    /// A member executes requests, but its responses to the storage's clients are lost.
    Mute,
    /// Messages are delayed, lost and duplicated, and streams are reset.
    NetworkQuality,
    /// Writes to the log fail, permanently or once.
    LogFails,
    /// The whole log is gone when the member restarts.
    LogMissing,
    /// One write of a snapshot fails.
    SnapshotsFail,
    /// Reads of the log, the snapshots or the state fail, sometimes during a start.
    ReadsFail,
    /// The disk is temporarily full.
    Full,
    /// Operations on the log, the snapshots, the state or all of them take longer.
    SlowDisk,
    /// They do not complete.
    HungDisk,
    /// A file of a running or stopped member is damaged.
    Damage,
    /// A member restarts with an empty disk and its original flags.
    Wipe,
    /// A member restarts with an old copy of its disk.
    OldDisk,
    /// A snapshot is written.
    Snapshot,
    /// Leadership is transferred.
    Transfer,
    /// The monotonic clock of a member runs faster or slower.
    Clock,
    /// The wall clock of a member jumps.
    ClockJump,
}

/// Relative frequencies.
const WEIGHTS: [(Fault, u64); 22] = [
    (Fault::Kill, 8),
    (Fault::Power, 12),
    (Fault::Blackout, 4),
    (Fault::CrashPoints, 14),
    (Fault::Pause, 6),
    (Fault::Cut, 18),
    (Fault::Mute, 3),
    (Fault::NetworkQuality, 7),
    (Fault::LogFails, 6),
    (Fault::LogMissing, 2),
    (Fault::SnapshotsFail, 3),
    (Fault::ReadsFail, 7),
    (Fault::Full, 4),
    (Fault::SlowDisk, 5),
    (Fault::HungDisk, 7),
    (Fault::Damage, 28),
    (Fault::Wipe, 8),
    (Fault::OldDisk, 8),
    (Fault::Snapshot, 9),
    (Fault::Transfer, 5),
    (Fault::Clock, 2),
    (Fault::ClockJump, 3),
];

/// Faults that have begun and not ended.
#[derive(Debug, Default)]
pub(crate) struct ActiveFaults {
    /// Temporary faults, with the times at which they end.
    undo: Vec<(u64, Undo)>,
    /// Time until which no further fault begins.
    calm_until: u64,
    /// Whether there was a long fault. A run has at most one.
    has_had_long_fault: bool,
    /// The smaller side of each partition.
    pub(crate) isolated: Vec<Vec<Address>>,
    pub(crate) muted: Vec<Address>,
    pub(crate) is_network_poor: bool,
    /// Time at which the last fault of the network ended.
    network_healed_at: Option<u64>,
    pub(crate) crash_points: BTreeSet<CrashPoint>,
    /// The only machine that may lose stored data: a cluster of three can't always recover if two do.
    pub(crate) fragile: Option<Address>,
    /// What was damaged on it, of the files that stand in for each other.
    damaged: BTreeSet<Target>,
    pub(crate) data_loss: DataLoss,
    restores: u64,
}

/// Temporary fault that will be removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Undo {
    Cut,
    NetworkQuality,
    Pause(Address),
    Full(Address),
    DiskSpeeds(Address),
    ReadErrors(Address),
}

impl Simulation {
    /// Injects a random fault, unless the cluster must be left alone now.
    pub(crate) fn inject_fault(&mut self) {
        if self.is_calm() {
            return;
        }

        let fault = self.random.choose_weighted(&WEIGHTS);
        self.net.note(format_args!("{fault:?}"));
        if self.apply_fault(fault) {
            self.count(format!("{fault:?}"));
        }
    }

    /// Whether no further fault may begin.
    pub(crate) fn is_calm(&self) -> bool {
        self.net.now() < self.active.calm_until || self.active.data_loss.needs_calm()
    }

    /// Returns whether the fault was possible.
    fn apply_fault(&mut self, fault: Fault) -> bool {
        let Some(victim) = self.victim() else { return false };

        match fault {
            Fault::Kill => self.kill(victim),
            Fault::Power => self.crash(victim, true),
            Fault::Blackout => {
                for address in self.running() {
                    self.crash(address, true);
                }
            }
            Fault::CrashPoints => {
                for _ in 0..ARMED_AT_ONCE {
                    self.active.crash_points.insert(self.random.choose(&CrashPoint::ALL));
                }
            }
            Fault::Pause => {
                self.schedule_end(3 * SECOND, LONG_RARITY, Undo::Pause(victim));
                self.hosts[victim].pause(self.random.one_in(4));
            }
            Fault::Cut => self.cut(victim),
            Fault::Mute => self.mute(victim),
            Fault::NetworkQuality => {
                self.net.set_quality(NetworkQuality::POOR);
                self.active.is_network_poor = true;
                self.undo_within(2_500_000, Undo::NetworkQuality);
            }
            Fault::LogFails => self.fail_log(victim),
            Fault::LogMissing => return self.lose_log(victim),
            Fault::SnapshotsFail => self.hosts[victim].disk.snapshots.fail_once_after(self.random.below(12)),
            Fault::ReadsFail => self.fail_reads(victim),
            Fault::Full => {
                self.schedule_end(2 * SECOND, LONG_RARITY, Undo::Full(victim));
                self.hosts[victim].disk.set_full(true);
            }
            Fault::SlowDisk => self.slow_down_disk(victim),
            Fault::HungDisk => self.hang_disk(victim),
            Fault::Damage => return self.damage_file(victim),
            Fault::Wipe => return self.wipe_member(victim),
            Fault::OldDisk => return self.revert_disk(victim),
            Fault::Snapshot => {
                let Some(up) = self.net.up(victim) else { return false };
                up.runtime.spawn(async move { up.node.snapshot_now().await });
            }
            Fault::Transfer => {
                let Some(leader) = self.leader().and_then(|leader| self.net.up(leader)) else { return false };
                let Some(to) = self.hosts[victim].disk.member() else { return false };
                leader.runtime.spawn(async move { leader.node.move_leader(to).await });
            }
            Fault::Clock => self.hosts[victim].pace = self.random.within(900, 1101),
            Fault::ClockJump => {
                self.hosts[victim].wall_offset =
                    self.random.below(2 * YEAR).cast_signed() - YEAR.cast_signed();
            }
        }
        true
    }

    /// A running member, often the leader.
    fn victim(&mut self) -> Option<Address> {
        if self.random.one_in(3)
            && let Some(leader) = self.leader()
        {
            return Some(leader);
        }
        let running = self.running();
        self.random.pick(&running).copied()
    }

    fn kill(&mut self, victim: Address) {
        self.crash(victim, false);
        if let Some(end) = self.begin_long_fault(LONG_RARITY) {
            self.hosts[victim].restart_at = Some(end);
        }
    }

    /// Makes one fault out of `rarity` a long one, and returns its end.
    fn begin_long_fault(&mut self, rarity: u64) -> Option<u64> {
        if self.active.has_had_long_fault || !self.random.one_in(rarity) {
            return None;
        }
        self.net.note(format_args!("the fault is a long one"));
        self.count("LongFaults");

        // An earlier fault that ends could end this one, too, and a crash could end the healthy majority.
        self.undo(true);
        self.active.crash_points.clear();
        self.active.has_had_long_fault = true;
        self.active.calm_until = self.net.now() + LONG_FAULT;
        Some(self.active.calm_until)
    }

    /// Schedules the end of a fault that is about to begin, and may be a long one.
    fn schedule_end(&mut self, duration_max: u64, rarity: u64, undo: Undo) {
        match self.begin_long_fault(rarity) {
            Some(end) => self.active.undo.push((end, undo)),
            None => self.undo_within(duration_max, undo),
        }
    }

    fn undo_within(&mut self, duration_max: u64, undo: Undo) {
        let due = self.net.now() + self.random.within(200_000, duration_max);
        self.active.undo.push((due, undo));
    }

    /// Removes faults that are due, or all.
    pub(crate) fn undo(&mut self, everything: bool) {
        let now = self.net.now();
        let due: Vec<_> = self.active.undo.extract_if(.., |(due, _)| everything || *due <= now).collect();

        for (_, undo) in due {
            self.net.note(format_args!("{undo:?} ends"));
            match undo {
                Undo::Cut => self.heal_network(),
                Undo::NetworkQuality => {
                    self.net.set_quality(NetworkQuality::GOOD);
                    self.active.is_network_poor = false;
                    self.active.network_healed_at = Some(now);
                }
                Undo::Pause(address) => self.hosts[address].resume(),
                Undo::Full(address) => self.hosts[address].disk.set_full(false),
                Undo::DiskSpeeds(address) => {
                    self.hosts[address].speeds = DiskSpeeds::NORMAL;
                    self.hosts[address].hung_since = None;
                }
                Undo::ReadErrors(address) => self.hosts[address].disk.read_errors.cancel(),
            }
        }
    }

    /// Removes all faults. Stopped members start in the next step; one that has lost data is replaced.
    pub(crate) fn remove_faults(&mut self) {
        self.net.note(format_args!("all faults are removed"));
        self.undo(true);
        self.active.calm_until = 0;
        self.active.crash_points.clear();

        for host in &mut self.hosts {
            // Cancel errors that have not occurred yet.
            host.disk.log.fail_after(u64::MAX);
            host.disk.snapshots.fail_after(u64::MAX);
            if let Some(restart_at) = &mut host.restart_at {
                *restart_at = 0;
            }
        }
    }

    /// Cuts a member off from the others, in one or both directions. Another member may be on its side.
    fn cut(&mut self, victim: Address) {
        self.schedule_end(3 * SECOND, LONG_RARITY, Undo::Cut);

        let mut others: Vec<Address> = (0..HOSTS).filter(|address| *address != victim).collect();
        let mut side = vec![victim];
        if self.random.one_in(3) {
            side.extend(self.random.pick(&others));
            others.retain(|other| !side.contains(other));
        }

        let direction = self.random.below(4);
        let cuts_outgoing = direction != 0;
        let cuts_incoming = direction != 1;
        self.net
            .note(format_args!("{side:?} is cut off, outgoing: {cuts_outgoing}, incoming: {cuts_incoming}"));

        for inside in &side {
            for outside in &others {
                if cuts_outgoing {
                    self.net.cut(*inside, *outside);
                }
                if cuts_incoming {
                    self.net.cut(*outside, *inside);
                }
            }
        }
        self.active.isolated.push(side);
    }

    /// Drops the responses of a member to clients, so that they are lost after the commit.
    fn mute(&mut self, victim: Address) {
        self.net.cut(victim, CLIENTS);
        self.active.muted.push(victim);
        self.undo_within(SECOND, Undo::Cut);
    }

    /// Ends all partitions.
    fn heal_network(&mut self) {
        self.net.heal();
        self.active.isolated.clear();
        self.active.muted.clear();
        self.active.network_healed_at = Some(self.net.now());
    }
}
