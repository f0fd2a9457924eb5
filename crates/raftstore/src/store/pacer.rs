//! Paces work that passes over all records: snapshots, hashes and defragmentations. It competes with requests for CPU
//! time and with the log's syncs for the disk, so it gets about half of the time while entries are being applied.

use crate::counters::Counters;
use crate::executor;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::time::Instant;

/// Longest rest, so that a slow disk or client does not delay the work twice.
const REST_MAX: Duration = Duration::from_millis(10);

/// The pace of one pass.
pub(super) struct Pacer<'a> {
    counters: &'a Counters,
    /// Number of applied entries at the end of the last step.
    applied: u64,
    step_began: Instant,
}

impl Pacer<'_> {
    /// Begins the first step.
    pub(super) fn begin(counters: &Counters) -> Pacer<'_> {
        let applied = counters.applied_entries.load(Ordering::Relaxed);
        Pacer { counters, applied, step_began: Instant::now() }
    }

    /// Ends a step. If entries were applied meanwhile, blocks for as long as the step took. No lock on the state may
    /// be held.
    pub(super) fn rest(&mut self) {
        let applied = self.counters.applied_entries.load(Ordering::Relaxed);
        if applied != self.applied && !executor::is_simulated() {
            std::thread::sleep(self.step_began.elapsed().min(REST_MAX));
        }

        self.applied = applied;
        self.step_began = Instant::now();
    }
}
