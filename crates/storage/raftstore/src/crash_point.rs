//! Named points between two steps of a long operation, at which a test can kill a member. A kill at a random
//! time almost never hits them. Without a handler, reaching one costs an atomic load.

use std::fmt;
use std::str::FromStr;
use std::sync::OnceLock;

static HANDLER: OnceLock<fn(CrashPoint)> = OnceLock::new();

/// A point at which a member can be killed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum CrashPoint {
    /// A new snapshot is synced under its temporary name.
    SnapshotWritten,
    /// A new snapshot has its final name. The directory is not synced, and old snapshots are not removed.
    SnapshotRenamed,
    /// A part of another member's snapshot is written.
    SnapshotPartReceived,
    /// Another member's snapshot is complete and verified under its temporary name.
    SnapshotReceived,
    /// The log begins after the leader's snapshot, which still has its temporary name. The state is the old one.
    SnapshotInstallBegun,
    /// The state database is replaced by the leader's snapshot. Consensus has not been informed.
    SnapshotInstallWritten,
    /// The log has recorded a purge. Its segments still exist.
    LogPurgeRecorded,
    /// A purged segment is removed. The directory is not synced.
    LogSegmentRemoved,
    /// A compaction is applied in memory. The client has no response.
    CompactionApplied,
    /// A batch of compacted revisions is queued for removal from the state database.
    CompactionRemoving,
    /// A defragmentation has copied the revisions that existed at its start. The copy is incomplete.
    DefragmentCopied,
    /// The defragmented database is in use. The old one still exists.
    DefragmentSwitched,
    /// The leader has committed a new member. The client has no response.
    MemberAdded,
    /// An entry that changes the voters is committed, and about to be applied.
    VotersChanging,
    /// The leader has committed the removal of a member. The client has no response.
    MemberRemoved,
}

/// Error of parsing a [`CrashPoint`].
#[derive(Debug, thiserror::Error)]
#[error("unknown crash point {0:?}; use one of {names}", names = CrashPoint::ALL.map(CrashPoint::name).join(", "))]
pub struct UnknownCrashPoint(String);

/// Sets the function that is called at every crash point, on the thread that has reached it and possibly with
/// locks held. Only the first call in a process has an effect.
pub fn set_handler(handler: fn(CrashPoint)) {
    HANDLER.get_or_init(|| handler);
}

impl CrashPoint {
    /// All crash points.
    pub const ALL: [CrashPoint; 15] = [
        CrashPoint::SnapshotWritten,
        CrashPoint::SnapshotRenamed,
        CrashPoint::SnapshotPartReceived,
        CrashPoint::SnapshotReceived,
        CrashPoint::SnapshotInstallBegun,
        CrashPoint::SnapshotInstallWritten,
        CrashPoint::LogPurgeRecorded,
        CrashPoint::LogSegmentRemoved,
        CrashPoint::CompactionApplied,
        CrashPoint::CompactionRemoving,
        CrashPoint::DefragmentCopied,
        CrashPoint::DefragmentSwitched,
        CrashPoint::MemberAdded,
        CrashPoint::VotersChanging,
        CrashPoint::MemberRemoved,
    ];

    /// Name by which a user selects it.
    pub fn name(self) -> &'static str {
        match self {
            CrashPoint::SnapshotWritten => "snapshot-written",
            CrashPoint::SnapshotRenamed => "snapshot-renamed",
            CrashPoint::SnapshotPartReceived => "snapshot-part-received",
            CrashPoint::SnapshotReceived => "snapshot-received",
            CrashPoint::SnapshotInstallBegun => "snapshot-install-begun",
            CrashPoint::SnapshotInstallWritten => "snapshot-install-written",
            CrashPoint::LogPurgeRecorded => "log-purge-recorded",
            CrashPoint::LogSegmentRemoved => "log-segment-removed",
            CrashPoint::CompactionApplied => "compaction-applied",
            CrashPoint::CompactionRemoving => "compaction-removing",
            CrashPoint::DefragmentCopied => "defragment-copied",
            CrashPoint::DefragmentSwitched => "defragment-switched",
            CrashPoint::MemberAdded => "member-added",
            CrashPoint::VotersChanging => "voters-changing",
            CrashPoint::MemberRemoved => "member-removed",
        }
    }

    /// Calls the handler, if there is one.
    pub(crate) fn reach(self) {
        if let Some(handler) = HANDLER.get() {
            handler(self);
        }
    }
}

impl fmt::Display for CrashPoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl FromStr for CrashPoint {
    type Err = UnknownCrashPoint;

    fn from_str(name: &str) -> Result<CrashPoint, UnknownCrashPoint> {
        let found = CrashPoint::ALL.into_iter().find(|point| point.name() == name);
        found.ok_or_else(|| UnknownCrashPoint(name.to_owned()))
    }
}
