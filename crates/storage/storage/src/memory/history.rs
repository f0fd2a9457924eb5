//! History: every change since the last compaction, in order. All watches read it from their own positions. Compaction
//! limits its size, regardless of slow readers.

use std::collections::VecDeque;
use std::sync::Arc;

use super::index::Version;
use crate::Revision;

#[derive(Debug, Default)]
pub(super) struct History {
    changes: VecDeque<Change>,
    bytes: usize,
}

/// Change of one key.
#[derive(Debug)]
pub(super) struct Change {
    pub(super) after: Arc<Version>,
    /// Previous version. `None` if the key did not exist or the version is compacted.
    pub(super) before: Option<Arc<Version>>,
}

/// Estimated size of a change without the previous version.
const OVERHEAD: usize = 64;

impl Change {
    pub(super) fn revision(&self) -> Revision {
        self.after.modified
    }

    fn size(&self) -> usize {
        OVERHEAD + self.before.as_ref().map_or(0, |before| before.size())
    }
}

impl History {
    /// Appends the changes of one revision.
    pub(super) fn append(&mut self, changes: Vec<Change>) {
        self.bytes += changes.iter().map(Change::size).sum::<usize>();
        self.changes.extend(changes);
    }

    /// Changes at `revision` and later, oldest first.
    pub(super) fn since(&self, revision: Revision) -> impl Iterator<Item = &Change> {
        let start = self.changes.partition_point(|change| change.revision() < revision);
        self.changes.range(start..)
    }

    /// Revision of the oldest change.
    pub(super) fn oldest(&self) -> Option<Revision> {
        self.changes.front().map(Change::revision)
    }

    /// Removes the oldest change if it is below `revision`.
    pub(super) fn pop_below(&mut self, revision: Revision) -> Option<Change> {
        if self.oldest()? >= revision {
            return None;
        }

        let change = self.changes.pop_front()?;
        self.bytes -= change.size();
        Some(change)
    }

    /// Removes the previous versions of all changes up to `revision`, which must be the oldest ones.
    pub(super) fn take_replaced(&mut self, revision: Revision) -> Vec<Arc<Version>> {
        let mut replaced = Vec::new();
        for change in self.changes.iter_mut().take_while(|change| change.revision() <= revision) {
            let size = change.size();
            replaced.extend(change.before.take());
            self.bytes -= size - change.size();
        }
        replaced
    }

    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }
}
