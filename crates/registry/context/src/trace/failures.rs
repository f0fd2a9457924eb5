//! The last failed requests of a server, whether or not anybody looks.
//!
//! Controllers get 404 and 409 all day, and anybody can cause a 401. So the most frequent status code makes room for
//! a new failure, and within that code the most frequent user. A rare failure stays.

use super::FinishedTrace;
use std::cmp::Reverse;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

pub(super) const FAILURES_MAX: usize = 200;
/// Size of all failures, in bytes. Only those with steps can reach it.
const SIZE_MAX: usize = 4 * 1024 * 1024;

#[derive(Debug, Default)]
pub(super) struct Failures {
    by_code: BTreeMap<u16, OfCode>,
    count: usize,
    size: usize,
}

/// Failures with one status code.
#[derive(Debug, Default)]
struct OfCode {
    /// The oldest first. No queue is empty.
    by_user: BTreeMap<String, VecDeque<Arc<FinishedTrace>>>,
    count: usize,
}

impl Failures {
    pub(super) fn add(&mut self, failure: Arc<FinishedTrace>) {
        self.count += 1;
        self.size += failure.size();

        let of_code = self.by_code.entry(failure.code).or_default();
        of_code.count += 1;
        of_code.by_user.entry(failure.trace.user.clone()).or_default().push_back(failure);

        while (self.count > FAILURES_MAX || self.size > SIZE_MAX)
            && let Some(commonest) = self.by_code.values_mut().max_by_key(|of_code| of_code.count)
            && let Some(removed) = commonest.remove_one()
        {
            self.count -= 1;
            self.size -= removed.size();
        }
    }

    /// The newest first.
    pub(super) fn list(&self) -> Vec<Arc<FinishedTrace>> {
        let queues = self.by_code.values().flat_map(|of_code| of_code.by_user.values());
        let mut failures: Vec<_> = queues.flatten().cloned().collect();
        failures.sort_unstable_by_key(|failure| Reverse(failure.id));
        failures
    }
}

impl OfCode {
    /// Removes the oldest failure among those of the users who have the most.
    fn remove_one(&mut self) -> Option<Arc<FinishedTrace>> {
        let queues = self.by_user.values_mut();
        let longest =
            queues.max_by_key(|queue| (queue.len(), Reverse(queue.front().map(|first| first.id))))?;
        let removed = longest.pop_front()?;

        if longest.is_empty() {
            self.by_user.remove(&removed.trace.user);
        }
        self.count -= 1;
        Some(removed)
    }
}
