//! Past revisions for watches that start in the past: the newest in memory, and older ones read in order.

use super::read::{checked_frame, damaged};
use super::{Records, Shared};
use crate::key_index::{Change, ChangeId, Damaged, Record};
use std::collections::VecDeque;
use std::ops::RangeInclusive;
use std::sync::Arc;

/// Blocks read at a time.
const BLOCKS: usize = 16;

/// Whole revisions, in order.
#[derive(Debug, Default)]
pub(crate) struct History {
    /// The revisions. Those read from disk don't have the previous versions.
    pub(crate) revisions: Vec<Revision>,
    /// All changes up to this revision are included.
    pub(crate) through: u64,
}

/// The changes of one revision.
#[derive(Clone, Debug)]
pub(crate) enum Revision {
    Recent(Arc<[Change]>),
    Read(Vec<Record>),
}

impl Revision {
    /// Number of the revision.
    pub(crate) fn number(&self) -> u64 {
        let record = match self {
            Revision::Recent(changes) => changes.first().map(|change| &change.record),
            Revision::Read(records) => records.first(),
        };
        record.expect("a revision has changes").version.at.revision
    }
}

impl Records {
    /// Reads the revisions from `from` to `to`, up to about `bytes` of records but at least one. Callers must check
    /// afterwards that `from` was not compacted meanwhile: the result and errors are meaningless then.
    pub(crate) fn history(&self, from: u64, to: u64, bytes: usize) -> Result<History, Damaged> {
        // One lock for both steps: otherwise the writer could evict `from` between them.
        let recent = self.shared.recent.read();
        let first = recent.first();
        if from >= first {
            return Ok(history_in_memory(&recent, from..=to, bytes));
        }

        drop(recent);
        let history = self.shared.history_on_disk(from, to.min(first - 1), bytes);
        history.inspect_err(|damaged| self.shared.note_failed_read(damaged.at))
    }

    /// Continues after `revision`, in a restored state that has had no write yet.
    pub(crate) fn skip_to(&self, revision: u64) {
        let mut recent = self.shared.recent.write();
        assert!(recent.revisions.is_empty(), "unwritten revisions would be lost");
        *recent = RecentRevisions::new(revision, recent.bytes_max);
    }

    /// The changes of one revision, if they are in memory.
    pub(crate) fn recent_revision(&self, revision: u64) -> Option<Arc<[Change]>> {
        self.shared.recent.read().revision(revision).cloned()
    }

    /// Whether a revision must be read from disk.
    pub(crate) fn is_on_disk_only(&self, revision: u64) -> bool {
        revision < self.shared.recent.read().first()
    }
}

fn history_in_memory(recent: &RecentRevisions, range: RangeInclusive<u64>, bytes: usize) -> History {
    let mut history = History { revisions: Vec::new(), through: range.start().saturating_sub(1) };
    let mut size = 0;

    for revision in range {
        let Some(changes) = recent.revision(revision) else { break };
        if size >= bytes {
            break;
        }

        size += revision_size(changes);
        history.revisions.push(Revision::Recent(Arc::clone(changes)));
        history.through = revision;
    }
    history
}

impl Shared {
    fn history_on_disk(&self, from: u64, to: u64, bytes: usize) -> Result<History, Damaged> {
        let end = ChangeId { revision: to + 1, sub: 0 };
        let mut next = ChangeId { revision: from, sub: 0 };
        let mut collected = Collected::default();

        loop {
            let mut blocks = self.block_index.read().between(next, end, BLOCKS);
            let is_last = blocks.len() < BLOCKS;
            let last_block = blocks.last().map(|(first, _)| *first);
            blocks.retain(|(_, entry)| entry.last >= next);

            let frames = self.read_blocks(&blocks)?;
            for ((first, entry), frames) in blocks.into_iter().zip(frames) {
                // The block can be missing only if the revision was compacted, and callers ignore the error then.
                let frames = frames.ok_or_else(|| damaged(first, "its block is missing"))?;
                for frame in frames {
                    // Also the frames that are skipped: damage may have changed the revision of a wanted one. Each is
                    // copied, so that the block can be freed.
                    let frame = frame.map(|(at, encoded)| (at, bytes::Bytes::copy_from_slice(&encoded)));
                    let record = checked_frame(first, &entry, frame)?;
                    let at = record.version.at;
                    if at < next || at >= end {
                        continue;
                    }
                    // A revision is never split, even if that exceeds `bytes`.
                    if collected.bytes >= bytes && collected.revision() != Some(at.revision) {
                        return Ok(collected.finish(at.revision - 1));
                    }

                    collected.add(record);
                    next = ChangeId { revision: at.revision, sub: at.sub + 1 };
                }
            }

            // Continue after these blocks, whatever they contained.
            if let Some(first) = last_block {
                next = next.max(ChangeId { revision: first.revision, sub: first.sub + 1 });
            }
            if is_last {
                return Ok(collected.finish(to));
            }
        }
    }
}

#[derive(Default)]
struct Collected {
    revisions: Vec<Vec<Record>>,
    bytes: usize,
}

impl Collected {
    fn revision(&self) -> Option<u64> {
        Some(self.revisions.last()?.last()?.version.at.revision)
    }

    fn add(&mut self, record: Record) {
        self.bytes += record.encoded_len();
        if self.revision() == Some(record.version.at.revision) {
            self.revisions.last_mut().expect("it has a revision").push(record);
        } else {
            self.revisions.push(vec![record]);
        }
    }

    fn finish(self, through: u64) -> History {
        History { revisions: self.revisions.into_iter().map(Revision::Read).collect(), through }
    }
}

/// Memory overhead of a record in bytes.
const OVERHEAD: usize = 128;

/// The newest revisions in memory: all unwritten ones, and more for watchers. It has all revisions from `first` on,
/// without gaps.
#[derive(Debug)]
pub(super) struct RecentRevisions {
    first: u64,
    revisions: VecDeque<KeptRevision>,
    bytes: usize,
    /// The last revision on disk.
    written: u64,
    bytes_max: usize,
}

#[derive(Debug)]
struct KeptRevision {
    changes: Arc<[Change]>,
    bytes: usize,
}

impl RecentRevisions {
    /// Creates an empty buffer; `revision` is the last one on disk.
    pub(super) fn new(revision: u64, bytes_max: usize) -> RecentRevisions {
        RecentRevisions {
            first: revision + 1,
            revisions: VecDeque::new(),
            bytes: 0,
            written: revision,
            bytes_max,
        }
    }

    /// The oldest revision in memory, or the next one when there is none.
    pub(super) fn first(&self) -> u64 {
        self.first
    }

    pub(super) fn push(&mut self, revision: u64, changes: Arc<[Change]>) {
        assert_eq!(revision, self.first + self.revisions.len() as u64, "revisions have no gaps");
        let bytes = revision_size(&changes);
        self.bytes += bytes;
        self.revisions.push_back(KeptRevision { changes, bytes });
    }

    pub(super) fn get(&self, at: ChangeId) -> Option<Record> {
        let changes = self.revision(at.revision)?;
        changes.get(usize::try_from(at.sub).ok()?).map(|change| change.record.clone())
    }

    pub(super) fn revision(&self, revision: u64) -> Option<&Arc<[Change]>> {
        let position = usize::try_from(revision.checked_sub(self.first)?).ok()?;
        self.revisions.get(position).map(|kept| &kept.changes)
    }

    /// Records the last revision on disk. Returns the revisions that were evicted.
    pub(super) fn written(&mut self, revision: u64) -> Vec<Arc<[Change]>> {
        self.written = self.written.max(revision);

        // An unwritten revision stays even above the limit, because this is its only copy in the store.
        let mut evicted = Vec::new();
        while self.bytes > self.bytes_max && self.first <= self.written {
            let Some(kept) = self.revisions.pop_front() else { break };
            self.first += 1;
            self.bytes -= kept.bytes;
            evicted.push(kept.changes);
        }
        evicted
    }
}

/// Memory of a revision's changes in bytes.
pub(super) fn revision_size(changes: &[Change]) -> usize {
    let size = |change: &Change| change.record.key.len() + change.record.value.len() + OVERHEAD;
    changes.iter().map(size).sum()
}
