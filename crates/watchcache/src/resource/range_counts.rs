//! Numbers of objects after the pages of recent lists. Counting them for each page would make a whole list take time
//! proportional to the square of its length.

use std::collections::VecDeque;

use parking_lot::Mutex;
use pintle_storage::{KeyRange, Revision};

/// Most lists whose counts are kept.
const LISTS_MAX: usize = 64;

/// Number of objects in some ranges, each at one revision.
#[derive(Debug, Default)]
pub(crate) struct RangeCounts(Mutex<VecDeque<RangeCount>>);

#[derive(Debug)]
struct RangeCount {
    revision: Revision,
    range: KeyRange,
    count: u64,
}

impl RangeCounts {
    /// Removes a count and returns it.
    pub(crate) fn take(&self, revision: Revision, range: &KeyRange) -> Option<u64> {
        let mut counts = self.0.lock();
        let position =
            counts.iter().rposition(|cached| cached.revision == revision && cached.range == *range)?;
        counts.remove(position).map(|cached| cached.count)
    }

    pub(crate) fn insert(&self, revision: Revision, range: KeyRange, count: u64) {
        let mut counts = self.0.lock();
        if counts.len() == LISTS_MAX {
            counts.pop_front();
        }
        counts.push_back(RangeCount { revision, range, count });
    }

    pub(super) fn clear(&self) {
        self.0.lock().clear();
    }
}
