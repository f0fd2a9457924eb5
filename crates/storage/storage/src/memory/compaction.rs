//! Compaction. It takes effect at once by setting the compacted revision. Old versions are then removed in steps, so
//! that the lock is never held for long. The same steps enforce the limit of the history.

use super::state::State;
use crate::{Error, Result, Revision};

/// Number of changes that are removed at a time when the history exceeds its limit.
const TRIM_STEP: usize = 64;

impl State {
    /// Makes all revisions below `revision` unreadable. Call [`compact_step`](Self::compact_step) afterwards.
    pub(super) fn begin_compaction(&mut self, revision: Revision) -> Result<()> {
        if revision <= self.compacted {
            return Err(Error::Compacted { revision: self.compacted });
        }
        if revision > self.revision {
            return Err(Error::FutureRevision);
        }

        self.compacted = revision;
        Ok(())
    }

    /// Removes up to `steps` changes below the compacted revision. Returns whether there are more.
    pub(super) fn compact_step(&mut self, steps: usize) -> bool {
        for _ in 0..steps {
            let Some(change) = self.history.pop_below(self.compacted) else {
                self.compact_replaced_values();
                return false;
            };
            self.index.compact(&change.after.key, self.compacted);
        }
        true
    }

    /// Compacts the oldest revisions until the history is within its limit.
    pub(super) fn trim_history(&mut self) {
        while self.history.bytes() > self.history_bytes {
            let has_more = self.compact_step(TRIM_STEP);
            if has_more {
                continue;
            }

            let Some(oldest) = self.history.oldest() else { return };
            let next = oldest.max(self.compacted.next());
            if self.history.bytes() <= self.history_bytes || next > self.revision {
                return;
            }

            self.compacted = next;
            tracing::trace!(revision = %next, "compacted the oldest revisions: history limit exceeded");
            self.compact_step(TRIM_STEP);
        }
    }

    /// Removes previous values at the compacted revision. Its changes can still be watched, without them.
    fn compact_replaced_values(&mut self) {
        for replaced in self.history.take_replaced(self.compacted) {
            self.index.compact(&replaced.key, self.compacted);
        }
    }
}
