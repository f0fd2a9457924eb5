//! Kinds of faults.

use crate::cluster::Cluster;
use crate::environment::Disk;

/// Kind of fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Fault {
    /// SIGKILL of one member, sometimes of a second one while the first is down.
    Kill,
    /// SIGKILL of the leader of a healthy cluster, until writes continue.
    KillLeader,
    /// SIGKILL of all members at once.
    KillAll,
    /// SIGKILL of a member while it writes a snapshot.
    KillSnapshotting,
    /// SIGSTOP of a member until the others have continued without it.
    Hold,
    /// A member kills itself at a named point in its code.
    CrashPoint,
    /// The wall clock of a member jumps forwards and backwards.
    ClockJump,
    /// Network partition between the leader and all other members.
    CutLeader,
    /// Network partition between any member and all others.
    CutMember,
    /// Packets between the leader and the others are dropped in one direction.
    CutOneWay,
    /// Network partition between two members; both reach the others.
    CutPair,
    /// Responses of a member to clients are lost.
    Mute,
    /// Packets to a member are lost at random.
    Lossy,
    /// The link to a member is slow.
    Slow,
    /// Repeated short partitions of a member.
    Flap,
    /// The free space of one member is below its reserve.
    FullOne,
    /// The free space of all members is below their reserve.
    FullAll,
    /// The disk of one member is completely full.
    Brimful,
    /// Writes to the disk of a member fail with EIO.
    BrokenDisk,
    /// Writes to the log of a member are truncated.
    ShortWrite,
    /// Syncs of a member are slow.
    SlowDisk,
    /// Syncs of a member do not complete.
    HungDisk,
    /// Reads from the disk of a member fail with EIO.
    ReadErrors,
    /// Power loss of one machine: data that was not synced is lost.
    PowerLoss,
    /// Power loss of all machines at once.
    PowerLossAll,
    /// Bit flip in the state of a member.
    FlipState,
    /// Bit flip in the latest snapshot of a member, whose state is lost.
    FlipSnapshot,
    /// Bit flip in the Raft log of a member.
    FlipLog,
    /// A changed bit, a zeroed or misplaced block, or a cut or missing file, in any file of a member that was killed.
    DamageStopped,
    /// The same while the member runs.
    DamageRunning,
    /// The data directory of a member is lost.
    LoseDirectory,
    /// The same for the first member of a cluster that has grown, which starts with its original flags.
    WipeFirst,
    /// A member starts with an earlier copy of its data directory.
    OldDisk,
    /// A member is replaced while others are killed.
    Replace,
    /// The peer URL of a member changes.
    Move,
    /// While a member is down, the removal of a healthy member and the addition of an unreachable one are requested.
    Reconfigure,
    /// All members stop, and two restart with empty data directories while the third one is down.
    Unmount,
}

/// All kinds of faults, with their names and relative frequencies.
pub(crate) const FAULTS: [(Fault, &str, u32); 37] = [
    (Fault::Kill, "kill", 32),
    (Fault::KillLeader, "kill-leader", 16),
    (Fault::KillAll, "kill-all", 12),
    (Fault::KillSnapshotting, "kill-snapshotting", 6),
    (Fault::Hold, "hold", 6),
    (Fault::CrashPoint, "crash-point", 10),
    (Fault::ClockJump, "clock-jump", 2),
    (Fault::CutLeader, "cut-leader", 6),
    (Fault::CutMember, "cut-member", 4),
    (Fault::CutOneWay, "cut-one-way", 4),
    (Fault::CutPair, "cut-pair", 2),
    (Fault::Mute, "mute", 3),
    (Fault::Lossy, "lossy-line", 2),
    (Fault::Slow, "slow-line", 2),
    (Fault::Flap, "flapping-line", 2),
    (Fault::FullOne, "full-disk", 2),
    (Fault::FullAll, "full-disk-all", 2),
    (Fault::Brimful, "brimful-disk", 2),
    (Fault::BrokenDisk, "broken-disk", 2),
    (Fault::ShortWrite, "short-write", 3),
    (Fault::SlowDisk, "slow-disk", 3),
    (Fault::HungDisk, "hung-disk", 3),
    (Fault::ReadErrors, "read-errors", 3),
    (Fault::PowerLoss, "power-loss", 4),
    (Fault::PowerLossAll, "power-loss-all", 3),
    (Fault::FlipState, "flip-state", 3),
    (Fault::FlipSnapshot, "flip-snapshot", 2),
    (Fault::FlipLog, "flip-log", 2),
    (Fault::DamageStopped, "damage-stopped", 4),
    (Fault::DamageRunning, "damage-running", 4),
    (Fault::LoseDirectory, "lose-folder", 2),
    (Fault::WipeFirst, "wipe-first", 2),
    (Fault::OldDisk, "old-disk", 2),
    (Fault::Replace, "replace", 3),
    (Fault::Move, "move", 3),
    (Fault::Reconfigure, "reconfigure", 3),
    (Fault::Unmount, "unmount", 2),
];

/// Time without a fault.
pub(crate) const NO_FAULT: &str = "no fault";

impl Fault {
    pub(crate) fn name(self) -> &'static str {
        FAULTS.iter().find(|(fault, ..)| *fault == self).map_or(NO_FAULT, |(_, name, _)| name)
    }

    /// Whether it expects nothing of the files, messages and limits of one release, so that it suits a cluster with
    /// members of an earlier one.
    pub(crate) fn suits_any_release(self) -> bool {
        matches!(
            self,
            Fault::Kill
                | Fault::KillLeader
                | Fault::KillAll
                | Fault::KillSnapshotting
                | Fault::Hold
                | Fault::CutLeader
                | Fault::CutMember
                | Fault::CutOneWay
                | Fault::CutPair
                | Fault::Mute
                | Fault::Lossy
                | Fault::Flap
                | Fault::PowerLoss
                | Fault::PowerLossAll
        )
    }

    /// Whether the fault can be injected into this cluster.
    pub(crate) fn is_possible(self, cluster: &Cluster) -> bool {
        let network = &cluster.environment.network;
        let disks = &cluster.environment.disks;
        // Embedded storage has no crash points and no flag for frequent snapshots, and its log differs.
        let is_separate = !cluster.is_embedded();
        let survives_one_loss = cluster.len() > 2;

        match self {
            Fault::Kill | Fault::KillAll | Fault::Hold | Fault::FlipState | Fault::ShortWrite => true,
            Fault::CrashPoint | Fault::KillSnapshotting | Fault::FlipSnapshot => is_separate,
            Fault::KillLeader | Fault::OldDisk | Fault::DamageStopped | Fault::DamageRunning => {
                survives_one_loss
            }
            Fault::ClockJump => cluster.environment.faketime.is_some(),
            Fault::SlowDisk | Fault::HungDisk => cluster.environment.has_strace,
            Fault::ReadErrors => is_separate && cluster.environment.has_strace,
            Fault::WipeFirst => cluster.founder_url.is_some() && survives_one_loss,
            Fault::CutLeader | Fault::CutMember | Fault::CutOneWay | Fault::CutPair | Fault::Flap => {
                network.supports_faults() && survives_one_loss
            }
            Fault::Mute | Fault::Lossy | Fault::Slow => network.supports_faults(),
            Fault::FullOne => disks.iter().all(Disk::is_device) && survives_one_loss,
            Fault::FullAll | Fault::Brimful | Fault::BrokenDisk => disks.iter().all(Disk::is_device),
            Fault::PowerLoss | Fault::PowerLossAll => disks.iter().all(Disk::can_lose_power),
            Fault::FlipLog | Fault::LoseDirectory | Fault::Replace | Fault::Move => survives_one_loss,
            // A larger cluster would keep its quorum.
            Fault::Reconfigure => cluster.len() == 3,
            Fault::Unmount => cluster.len() == 3 && cluster.founder_url.is_none(),
        }
    }
}

/// Whether the cluster for these faults grows from one member. One fault needs that, and one excludes it. In all
/// other cases the seed decides.
pub(crate) fn should_grow(seed: u64, faults: &[Fault]) -> bool {
    match (faults.contains(&Fault::WipeFirst), faults.contains(&Fault::Unmount)) {
        (true, false) => true,
        (false, true) => false,
        _ => !seed.is_multiple_of(2),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn names_of_faults_are_unique() {
        let kinds: BTreeSet<Fault> = FAULTS.iter().map(|(fault, ..)| *fault).collect();
        let names: BTreeSet<&str> = FAULTS.iter().map(|(_, name, _)| *name).collect();

        assert_eq!((kinds.len(), names.len()), (FAULTS.len(), FAULTS.len()));
        assert!(FAULTS.iter().all(|(fault, name, weight)| fault.name() == *name && *weight > 0));
    }
}
