//! What an archive contains. Each segment has the whole manifest, so the newest one describes the archive, and
//! creating the next one changes it atomically: snapshots, gaps and retention need no other agreement.
//!
//! The names of these fields are part of the format.

use crate::format::{Record, add_key_names};
use crate::time::Timestamp;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use pintle_encryption::KeyName;
use pintle_wire::pintle::tenants::AuthState;
use prost::Message;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt;
use std::ops::RangeInclusive;
use std::time::Duration;

/// Most encryption keys that a manifest lists. Their names come from stored values.
pub(crate) const KEY_NAMES_MAX: usize = 256;
/// Most jumps of the clock that a span lists. Further ones extend the last.
const CLOCK_JUMPS_MAX: usize = 64;
/// Most ranges of late changes that a span lists. Further ones extend the last.
const LATE_RANGES_MAX: usize = 64;
/// Uncertainty of a time from which readers prefer another archive. By default, the marks are a second apart.
const LATE_AFTER: Duration = Duration::from_secs(2);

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
    /// The keys that have encrypted the earlier files.
    #[serde(default)]
    pub(crate) file_keys: Vec<FileKeyUse>,
    /// How long archivers have run for this archive, by their monotonic clocks. Unlike the wall clock it never
    /// jumps, so it proves that a file is old. Release 0.2.0 does not keep it, and so resets it to zero.
    #[serde(default)]
    pub(crate) uptime: Duration,
    /// Time between two segments of the archiver that wrote this one; `None` for release 0.2.0.
    #[serde(default)]
    pub(crate) interval: Option<Duration>,
    /// Retention of the archiver that wrote this one; `None` up to release 0.4.
    #[serde(default)]
    pub(crate) retention: Option<Retention>,
}

/// The settings that decide when files expire.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct Retention {
    pub(crate) period: Duration,
    pub(crate) snapshot_interval: Duration,
}

/// A key of the archive that files need.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct FileKeyUse {
    pub(crate) id: String,
    /// The newest segment that it has encrypted.
    pub(crate) last: Position,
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
    /// Where the clock that labels its revisions has jumped, oldest first.
    #[serde(default)]
    pub clock_jumps: Vec<ClockJump>,
    /// Revisions whose times are vague, because the archiver was down when they were committed. Oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub late: Vec<RangeInclusive<u64>>,
    /// Sequence number of the segment that began it.
    pub(crate) began: u64,
    /// Oldest first, and at least one.
    pub(crate) snapshots: Vec<Snapshot>,
    /// The users at its end. `None` if it has never had any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) users: Option<Users>,
}

/// Users, roles and tenants: an [`AuthState`] in base64. The default has none.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Users(String);

impl Users {
    pub(crate) fn encode(state: &AuthState) -> Users {
        Users(STANDARD.encode(state.encode_to_vec()))
    }

    pub(crate) fn decode(&self) -> Option<AuthState> {
        AuthState::decode(&STANDARD.decode(&self.0).ok()?[..]).ok()
    }
}

/// A jump of the archiver's clock between two segments. The archive can't know which of the two times was right.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct ClockJump {
    /// End of the last segment before the jump.
    pub last: Position,
    /// [`Span::complete_until`] of that segment.
    pub(crate) complete_until: Timestamp,
    /// The same revision, with the time after the jump.
    pub resumed: Position,
}

/// The segments of a span between two jumps of the clock. Their times rise with their revisions.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Era {
    pub(crate) first: Position,
    pub(crate) last: Position,
    pub(crate) complete_until: Timestamp,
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
    /// [`Manifest::uptime`] when it was taken.
    #[serde(default)]
    pub(crate) uptime: Duration,
    /// Whether [`Manifest::file_keys`] has all keys from this snapshot on.
    #[serde(default)]
    pub(crate) has_recorded_keys: bool,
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
        self.whole().end()
    }

    /// All its segments, for a search by revision.
    pub(crate) fn whole(&self) -> Era {
        Era { first: self.first(), last: self.last, complete_until: self.complete_until }
    }

    pub(crate) fn eras(&self) -> Vec<Era> {
        let mut eras = Vec::new();
        let mut first = self.first();
        for jump in &self.clock_jumps {
            // Retention may have dropped the segments before the jump.
            if first.sequence <= jump.last.sequence {
                eras.push(Era { first, last: jump.last, complete_until: jump.complete_until });
            }
            first = jump.resumed;
        }

        eras.push(Era { first, ..self.whole() });
        eras
    }

    /// Records that the clock has jumped to `time` after the last segment.
    pub(crate) fn note_clock_jump(&mut self, time: Timestamp) {
        let resumed = Position { time, ..self.last };
        match self.clock_jumps.get_mut(CLOCK_JUMPS_MAX - 1) {
            Some(last) => last.resumed = resumed,
            None => self.clock_jumps.push(ClockJump {
                last: self.last,
                complete_until: self.complete_until,
                resumed,
            }),
        }

        self.last = resumed;
        self.complete_until = Timestamp::default();
    }

    /// Moves the end behind a change, and fits the times of the change between those that the span has.
    pub(crate) fn append(&mut self, record: &mut Record) {
        // A step back that is too small to be a jump must not break the order of the labels.
        record.time = record.time.max(self.last.time);
        record.earliest = record.earliest.max(self.complete_until).min(record.time);
        if record.time.since(record.earliest) > LATE_AFTER {
            self.note_late(record.revision);
        }

        self.last.revision = record.revision;
        self.last.time = record.time;
    }

    /// Records that the time of the newest revision is vague.
    fn note_late(&mut self, revision: u64) {
        let is_full = self.late.len() >= LATE_RANGES_MAX;
        match self.late.last_mut() {
            Some(last) if is_full || revision <= last.end() + 1 => *last = *last.start()..=revision,
            _ => self.late.push(revision..=revision),
        }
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

impl Era {
    pub(crate) fn end(self) -> Timestamp {
        self.complete_until.max(self.last.time)
    }
}

impl ClockJump {
    fn before(&self) -> Timestamp {
        self.complete_until.max(self.last.time)
    }

    pub(crate) fn goes_back(&self) -> bool {
        self.resumed.time < self.before()
    }

    /// Whether the clock has jumped forward over this time.
    pub(crate) fn skips(&self, time: Timestamp) -> bool {
        self.before() < time && time < self.resumed.time
    }
}

impl fmt::Display for ClockJump {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the clock of the archiver jumped from {} to {} ", self.before(), self.resumed.time)?;
        write!(f, "after revision {}", self.last.revision)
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

    /// Whether a segment belongs to a span.
    pub(crate) fn needs(&self, sequence: u64) -> bool {
        self.spans.iter().any(|span| (span.first().sequence..=span.last.sequence).contains(&sequence))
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

    /// Records the witness and the encryption keys of the changes in the last segment.
    pub(crate) fn note_changes(&mut self, records: &[Record]) {
        if let Some(put) = records.iter().rfind(|record| !record.is_deletion()) {
            self.witness = Some(Witness::of(put, put.revision));
        }

        let mut keys = BTreeSet::new();
        add_key_names(records, &mut keys);
        self.note_keys(&keys, self.span().last);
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

    /// Records that a key of the archive has encrypted the segment that ends at `last`.
    pub(crate) fn note_file_key(&mut self, id: &str, last: Position) {
        self.file_keys.retain(|used| used.id != id);
        self.file_keys.push(FileKeyUse { id: id.to_owned(), last });
    }

    /// Forgets all before the snapshot at this segment.
    pub(crate) fn drop_before(&mut self, sequence: u64) {
        for span in &mut self.spans {
            span.snapshots.retain(|snapshot| snapshot.at.sequence >= sequence);
            span.clock_jumps.retain(|jump| jump.resumed.sequence >= sequence);
        }
        self.spans.retain(|span| !span.snapshots.is_empty());
        for span in &mut self.spans {
            let first = span.first().revision;
            span.late.retain(|late| *late.end() > first);
        }
        self.keys.retain(|used| used.last.sequence >= sequence);
        self.file_keys.retain(|used| used.last.sequence >= sequence);
    }
}
