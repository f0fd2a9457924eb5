//! Counters of a store, for metrics.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::time::Instant;

/// Duration from which a request is slow. Upstream: embed.DefaultWarningApplyDuration
const SLOW_APPLY: Duration = Duration::from_millis(100);

/// Monotonic counters.
#[derive(Debug, Default)]
pub struct Counters {
    /// Applied log entries.
    pub applied_entries: AtomicU64,
    /// Log entries and reads that took longer than 100 ms.
    pub slow_applies: AtomicU64,
    /// Versions of keys that compactions have removed.
    pub compacted_versions: AtomicU64,
    /// Deleted keys.
    pub deletions: AtomicU64,
    /// Written keys.
    pub puts: AtomicU64,
    /// Bytes of those keys and their values.
    pub put_bytes: AtomicU64,
    /// Granted leases.
    pub granted_leases: AtomicU64,
    /// Leases that were revoked, or have expired.
    pub revoked_leases: AtomicU64,
    /// Bytes of records written to the state database.
    pub written_bytes: AtomicU64,
    /// Batches written to the state database.
    pub written_batches: AtomicU64,
    /// Blocks rewritten because most of their records were compacted.
    pub rewritten_blocks: AtomicU64,
    /// Records read from disk because they were not in memory.
    pub read_from_disk: AtomicU64,
    /// Times that apply waited because too many bytes were unwritten.
    pub waits_for_disk: AtomicU64,
    /// Range requests.
    pub ranges: AtomicU64,
    /// Range requests repeated because compaction removed a record that they needed.
    pub range_retries: AtomicU64,
    /// Event batches delivered to watchers that have caught up.
    pub live_batches: AtomicU64,
    /// Reads of history for watchers that are behind.
    pub replays: AtomicU64,
    /// Written snapshots.
    pub snapshots_written: AtomicU64,
    /// Damaged snapshots. The member resets it when it has reported them.
    pub snapshots_damaged: AtomicU64,
    /// Damaged state databases that were set aside.
    pub disks_set_aside: AtomicU64,
}

impl Counters {
    /// Times a log entry or a read until the result is dropped, so that it also counts if its client gives up.
    pub(crate) fn time_apply(&self) -> ApplyTimer<'_> {
        ApplyTimer { counters: self, started: Instant::now() }
    }
}

/// Counts a slow log entry or read when it is dropped.
///
/// Upstream: txn.warnOfExpensiveGenericRequest
pub(crate) struct ApplyTimer<'a> {
    counters: &'a Counters,
    started: Instant,
}

impl Drop for ApplyTimer<'_> {
    fn drop(&mut self) {
        if self.started.elapsed() > SLOW_APPLY {
            self.counters.slow_applies.fetch_add(1, Ordering::Relaxed);
        }
    }
}
