//! Reports repairs, because a disk that has damaged data once may be failing.

use crate::node::directory::member_file::MemberFile;
use serde::{Deserialize, Serialize};

/// A part of the data directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Part {
    /// The Raft log, and its witness.
    Log,
    /// The state database.
    State,
    /// A snapshot.
    Snapshot,
    /// `member.json` and its copy.
    Member,
}

impl Part {
    /// All parts.
    pub const ALL: [Part; 4] = [Part::Log, Part::State, Part::Snapshot, Part::Member];

    /// Its name in logs and metrics.
    pub fn name(self) -> &'static str {
        match self {
            Part::Log => "log",
            Part::State => "state",
            Part::Snapshot => "snapshot",
            Part::Member => "member",
        }
    }
}

impl MemberFile {
    /// Logs and counts a repair. Blocks.
    pub(in crate::node) fn note_repair(&self, part: Part, damage: &str) {
        tracing::warn!(
            part = part.name(),
            damage,
            "repairing damaged data; check the disk, which may be failing"
        );

        let counted = self.change(|contents| {
            *contents.repairs.entry(part).or_default() += 1;
            contents.repaired_at = Some((self.since_epoch)().as_secs());
        });
        if let Err(error) = counted {
            tracing::warn!(%error, "can't record a repair; the metric does not count it");
        }
    }

    /// Number of repairs of this part since the data directory was created.
    pub fn repairs(&self, part: Part) -> u64 {
        self.contents().repairs.get(&part).copied().unwrap_or_default()
    }
}
