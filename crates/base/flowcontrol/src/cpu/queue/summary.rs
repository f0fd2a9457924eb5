//! What every request reads of a queue, without its lock.

use super::FairQueue;
use crate::cpu::nanos;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use tokio::time::Instant;

/// Time for which the queue is never empty before the CPU counts as contended.
const CONTENDED_AFTER: Duration = Duration::from_millis(10);
/// Value of `waiting_since` while the queue is empty.
const NEVER: u64 = u64::MAX;

#[derive(Debug)]
pub(in crate::cpu) struct QueueSummary {
    started: Instant,
    /// Copy of the clock of the queue.
    clock: AtomicU64,
    /// Time at which the queue was last empty, in nanoseconds since `started`.
    waiting_since: AtomicU64,
}

impl QueueSummary {
    /// The summary of a new queue.
    pub(in crate::cpu) fn of<W>(queue: &FairQueue<W>) -> QueueSummary {
        QueueSummary { started: Instant::now(), clock: queue.clock().into(), waiting_since: NEVER.into() }
    }

    /// Call this after each change of the queue, under its lock.
    pub(in crate::cpu) fn update<W>(&self, queue: &FairQueue<W>) {
        self.clock.store(queue.clock(), Relaxed);
        if queue.len() == 0 {
            self.waiting_since.store(NEVER, Relaxed);
        } else if !self.has_waiters() {
            self.waiting_since.store(self.since_start(Instant::now()), Relaxed);
        }
    }

    pub(in crate::cpu) fn clock(&self) -> u64 {
        self.clock.load(Relaxed)
    }

    pub(in crate::cpu) fn has_waiters(&self) -> bool {
        self.waiting_since.load(Relaxed) != NEVER
    }

    pub(in crate::cpu) fn is_contended(&self) -> bool {
        let since = self.waiting_since.load(Relaxed);
        since != NEVER && self.since_start(Instant::now()) >= since + nanos(CONTENDED_AFTER)
    }

    /// Nanoseconds from the creation of the queue until `time`.
    pub(in crate::cpu) fn since_start(&self, time: Instant) -> u64 {
        nanos(time.saturating_duration_since(self.started))
    }
}
