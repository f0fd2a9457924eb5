//! The newest revisions in memory: all unwritten ones, and more for watchers.

use crate::key_index::{Change, ChangeId, Record};
use std::collections::VecDeque;
use std::sync::Arc;

/// Memory overhead of a record in bytes.
const OVERHEAD: usize = 128;

/// All revisions from `first` on, without gaps.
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
