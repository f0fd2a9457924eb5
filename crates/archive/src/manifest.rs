//! What an archive contains. Each segment has the whole manifest, so the newest one describes the archive, and
//! creating the next one changes it atomically: snapshots, gaps and retention need no other agreement.
//!
//! The names of these fields are part of the format.

use crate::time::Timestamp;
use pintle_encryption::KeyName;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt;

/// Most encryption keys that a manifest lists. Their names come from stored values.
pub(crate) const KEY_NAMES_MAX: usize = 256;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Manifest {
    /// Random ID of the archive. Another one may have the same key, and has the same names of segments.
    #[serde(default)]
    pub(crate) archive: String,
    /// ID of the file of the previous segment.
    pub(crate) previous: String,
    /// Size of all earlier segments in bytes, including deleted ones.
    pub(crate) segment_bytes: u64,
    /// Of all timelines, including those that retention has dropped.
    pub(crate) highest_revision: u64,
    /// Oldest first. A stored manifest has at least one.
    pub(crate) spans: Vec<Span>,
    pub(crate) witness: Option<Witness>,
    pub(crate) keys: Vec<KeyUse>,
}

/// Revisions without a gap. Between two spans of one timeline, revisions are missing.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Span {
    /// Number of the history, from 1. It rises when storage is restored or replaced.
    pub timeline: u32,
    /// Its last revision.
    pub last: Position,
    /// All revisions after the last were committed after this time.
    pub complete_until: Timestamp,
    /// ID of the storage cluster.
    pub cluster: u64,
    /// Sequence number of the segment that began it.
    pub(crate) began: u64,
    /// Oldest first, and at least one.
    pub(crate) snapshots: Vec<Snapshot>,
}

/// A revision in a span.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Position {
    /// The revision.
    pub revision: u64,
    /// It was committed at or before this time.
    pub time: Timestamp,
    /// Number of a segment that has the revision, or ends with it.
    pub(crate) sequence: u64,
}

/// A state that the archive has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Moment {
    /// Timeline of the revision.
    pub timeline: u32,
    /// The revision.
    pub position: Position,
    /// If a time was requested: changes between this earlier time and that one may be missing.
    pub uncertain_since: Option<Timestamp>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Snapshot {
    /// Name of its directory.
    pub(crate) name: String,
    /// End of the segment whose state it has.
    pub(crate) at: Position,
    pub(crate) taken: Timestamp,
    pub(crate) parts: u64,
    pub(crate) bytes: u64,
    /// [`Manifest::segment_bytes`] when it was taken.
    pub(crate) segment_bytes: u64,
}

/// The last archived put. Restored storage may keep its cluster ID and grow past the archive, but lacks this value.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Witness {
    pub(crate) key: Vec<u8>,
    /// Revision at which it is read.
    pub(crate) at: u64,
    pub(crate) mod_revision: u64,
    /// CRC-32C of the value.
    pub(crate) checksum: u32,
}

/// A key of encryption at rest that archived values need.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct KeyUse {
    /// The key.
    pub key: KeyName,
    /// The newest snapshot or segment that has such a value.
    pub last: Position,
}

impl Span {
    /// Its first revision.
    pub fn first(&self) -> Position {
        self.snapshots[0].at
    }

    /// The latest time whose state it has.
    pub fn end(&self) -> Timestamp {
        self.complete_until.max(self.last.time)
    }

    /// Number of its snapshots.
    pub fn snapshot_count(&self) -> usize {
        self.snapshots.len()
    }

    pub(crate) fn last_snapshot(&self) -> &Snapshot {
        self.snapshots.last().expect("a span begins with a snapshot")
    }

    pub(crate) fn moment(&self, position: Position) -> Moment {
        Moment { timeline: self.timeline, position, uncertain_since: None }
    }
}

impl fmt::Display for Span {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Position { revision, time, .. } = self.first();
        write!(f, "timeline {}, revisions {revision} to {}, ", self.timeline, self.last.revision)?;
        write!(f, "from {time} to {}", self.end())
    }
}

impl Moment {
    /// Flags of a restore that select it.
    pub fn flags(&self) -> String {
        format!("--timeline {} --to-revision {}", self.timeline, self.position.revision)
    }
}

impl fmt::Display for Moment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Position { revision, time, .. } = self.position;
        write!(f, "{time} (revision {revision} of timeline {})", self.timeline)
    }
}

impl Manifest {
    /// Whether the accessors can be used.
    pub(crate) fn is_valid(&self) -> bool {
        !self.spans.is_empty() && self.spans.iter().all(|span| !span.snapshots.is_empty())
    }

    /// The newest span.
    pub(crate) fn span(&self) -> &Span {
        self.spans.last().expect("a stored manifest has a span")
    }

    pub(crate) fn span_mut(&mut self) -> &mut Span {
        self.spans.last_mut().expect("a stored manifest has a span")
    }

    /// Number of the oldest segment that is needed.
    pub(crate) fn first_sequence(&self) -> u64 {
        self.spans[0].first().sequence
    }

    /// All snapshots, oldest first.
    pub(crate) fn snapshots(&self) -> Vec<&Snapshot> {
        self.spans.iter().flat_map(|span| &span.snapshots).collect()
    }

    /// Size in bytes of these last snapshots, and of the segments since the first of them.
    pub(crate) fn size_with(&self, snapshots: &[&Snapshot]) -> u64 {
        let before = snapshots.first().map_or(0, |first| first.segment_bytes);
        let of_snapshots: u64 = snapshots.iter().map(|snapshot| snapshot.bytes).sum();
        self.segment_bytes.saturating_sub(before) + of_snapshots
    }

    /// Records that values at a position need these keys.
    pub(crate) fn note_keys(&mut self, keys: &BTreeSet<KeyName>, at: Position) {
        for key in keys {
            match self.keys.iter().position(|used| used.key == *key) {
                Some(index) if self.keys[index].last.sequence < at.sequence => self.keys[index].last = at,
                None if self.keys.len() < KEY_NAMES_MAX => {
                    self.keys.push(KeyUse { key: key.clone(), last: at });
                }
                _ => {}
            }
        }
    }

    /// Forgets all before the snapshot at this segment.
    pub(crate) fn drop_before(&mut self, sequence: u64) {
        for span in &mut self.spans {
            span.snapshots.retain(|snapshot| snapshot.at.sequence >= sequence);
        }
        self.spans.retain(|span| !span.snapshots.is_empty());
        self.keys.retain(|used| used.last.sequence >= sequence);
    }
}
