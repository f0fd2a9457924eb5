//! Decides when a snapshot is written, and how much of the log and of the older snapshot is kept.
//!
//! ```text
//! small state     older snapshot --- log --- newest snapshot --- log     survives a damaged snapshot
//! large state         log for lagging followers --- snapshot --- log
//! short of space      log for lagging followers --- snapshot --- log     and snapshots are more frequent
//! scarce space                                      snapshot --- log
//! ```
//!
//! The older snapshot and the log after it are given up only when the newest one was just verified.

use crate::compression::scaled;
use crate::executor::{self, Device};
use crate::log::LogReader;
use crate::node::{Inner, ResourceLimits};
use crate::raft::Progress;
use crate::snapshots::{OlderSnapshot, SnapshotError};
use crate::store::Store;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};

/// Interval between checks of the log's size.
const TICK: Duration = Duration::from_secs(1);
/// Interval at which consensus is asked whether it knows a new snapshot.
const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// Delay before another attempt after an error.
const RETRY: Duration = Duration::from_secs(30);
/// Interval between attempts to defragment while writes or a snapshot are rejected. It doubles until a snapshot is
/// written, because an attempt walks the whole index, and one that fails may have copied most of the data.
const DEFRAGMENT_RETRY: Duration = Duration::from_secs(5);
const DEFRAGMENT_RETRY_MAX: Duration = Duration::from_secs(160);

/// Writes snapshots and purges the log.
pub(in crate::node) async fn snapshot_and_purge_log(inner: Arc<Inner>) {
    let now = Instant::now();
    let mut retention = Retention {
        inner,
        growth: LogGrowth::default(),
        covered: CoveredLog::default(),
        last_purge: None,
        snapshot_after: now,
        purge_after: now,
        defragment_after: now,
        defragment_retry: DEFRAGMENT_RETRY,
    };

    loop {
        retention.inner.next_tick(TICK).await;
        retention.tick().await;
    }
}

struct Retention {
    inner: Arc<Inner>,
    growth: LogGrowth,
    covered: CoveredLog,
    /// What the last purge was decided by.
    last_purge: Option<PurgeInputs>,
    /// Earliest times of the next attempts.
    snapshot_after: Instant,
    purge_after: Instant,
    defragment_after: Instant,
    defragment_retry: Duration,
}

/// The log is purged again when one of these changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct PurgeInputs {
    snapshot: u64,
    is_short: bool,
    /// Whether followers may need entries before the snapshot.
    serves_followers: bool,
}

impl Retention {
    async fn tick(&mut self) {
        let store = &self.inner.store;
        store.note_copy_settled();
        store.set_space_short(self.inner.disk_quota.is_short());

        // First, because they need no free space.
        self.inner.consensus.remove_obsolete_transfer();
        self.purge(None).await;
        self.free_more();

        if self.is_snapshot_due()
            && let Some(written) = self.write_snapshot().await
        {
            self.purge(Some(written)).await;
            self.end_back_off();
        }
    }

    /// Lets the next attempt to defragment come soon.
    fn end_back_off(&mut self) {
        self.defragment_retry = DEFRAGMENT_RETRY;
        self.defragment_after = self.defragment_after.min(Instant::now() + DEFRAGMENT_RETRY);
    }

    /// A defragmentation is otherwise considered only after a compaction, and none may come while writes are rejected.
    /// Meanwhile a purge may have freed the space for it.
    fn free_more(&mut self) {
        let Inner { store, disk_quota, .. } = &*self.inner;
        if !disk_quota.is_low() && !disk_quota.awaits_space() {
            self.end_back_off();
        } else if Instant::now() >= self.defragment_after {
            self.defragment_after = Instant::now() + self.defragment_retry;
            self.defragment_retry = DEFRAGMENT_RETRY_MAX.min(2 * self.defragment_retry);
            store.reconsider_defragmentation();
        }
    }

    fn sizes(&mut self) -> Sizes {
        let inner = &self.inner;
        self.growth.measure(&inner.store, &inner.log_reader, inner.consensus.progress().applied);

        Sizes {
            data: inner.store.size_in_use(),
            stored: inner.store.stored_size(),
            snapshot: self.growth.snapshot_bytes,
            grown: self.growth.bytes,
            log: inner.log.bytes(),
        }
    }

    fn is_snapshot_due(&mut self) -> bool {
        let sizes = self.sizes();
        let Inner { resource_limits, disk_quota, .. } = &*self.inner;
        let purged = self.inner.consensus.progress().purged;

        // A damaged one could not be replaced, at the start or later.
        let is_missing = self.growth.snapshot < purged || self.inner.store.is_newest_snapshot_unusable();
        let has_changes = is_missing || sizes.grown > 0;
        let is_possible =
            has_changes && disk_quota.has_free_bytes(sizes.stored) && Instant::now() >= self.snapshot_after;
        if !is_possible {
            return false;
        }

        if is_missing || sizes.is_log_long(resource_limits) {
            return true;
        }
        if !disk_quota.is_short() {
            return false;
        }

        let covered = self.covered.measure(&self.inner.log_reader, purged + 1..self.growth.snapshot + 1);
        sizes.is_worth_freeing(resource_limits, covered, disk_quota.is_low())
    }

    /// Returns the index of the snapshot's last entry.
    async fn write_snapshot(&mut self) -> Option<u64> {
        let stored = self.sizes().stored;
        let written = match self.inner.write_snapshot().await {
            Ok(index) => index,
            Err(error) => {
                tracing::error!(%error, "can't write a snapshot; the log grows until one is written");
                self.snapshot_after = Instant::now() + RETRY;
                return None;
            }
        };

        // Its header and the records that were unwritten are not space that another snapshot would free.
        self.growth.snapshot_bytes = self.sizes().snapshot.min(stored);

        let known = async {
            while self.inner.consensus.progress().snapshot < written {
                sleep(POLL_INTERVAL).await;
            }
        };
        if timeout(TICK, known).await.is_err() {
            // A later tick purges the log.
            return None;
        }
        Some(written)
    }

    /// Purges the log. `verified` is the last entry of a snapshot that was just verified.
    async fn purge(&mut self, verified: Option<u64>) {
        let sizes = self.sizes();
        let progress = self.inner.consensus.progress();
        let is_short = self.inner.disk_quota.is_short();
        let catch_up_bytes = sizes.catch_up_bytes(&self.inner.resource_limits);
        let serves_followers = !self.inner.disk_quota.is_scarce()
            && sizes.grown < catch_up_bytes
            && self.inner.consensus.members().len() > 1;

        let inputs = PurgeInputs { snapshot: progress.snapshot, is_short, serves_followers };
        if progress.snapshot == 0 || self.last_purge == Some(inputs) || Instant::now() < self.purge_after {
            return;
        }

        let kept_bytes = if serves_followers { catch_up_bytes } else { 0 };
        match self.release(&progress, is_short, kept_bytes, verified).await {
            Ok(Some(index)) => {
                self.last_purge = Some(inputs);
                if index > progress.purged
                    && let Err(error) = self.inner.consensus.purge(index).await
                {
                    tracing::debug!(%error, "the log is no longer purged");
                }
            }
            Ok(None) => {}
            Err(error) => {
                tracing::warn!(%error, "can't determine which log entries can be purged; the log grows");
                self.purge_after = Instant::now() + RETRY;
            }
        }
    }

    /// Removes the older snapshot unless it is worth its space. Returns the last entry that can be purged, or `None` if
    /// the newest snapshot had to be replaced.
    async fn release(
        &self,
        progress: &Progress,
        is_short: bool,
        kept_bytes: u64,
        verified: Option<u64>,
    ) -> Result<Option<u64>, SnapshotError> {
        // Before the second snapshot, the whole log serves as the fallback for a damaged one.
        let older = self.on_disk(Store::older_snapshot).await?;
        let fallback = older.unwrap_or_default();
        let has_fallback = fallback.index >= progress.purged;
        if has_fallback && !is_short && self.is_small(fallback, progress.snapshot) {
            return Ok(Some(fallback.index.min(progress.snapshot)));
        }

        if older.is_none() && progress.purged >= progress.snapshot {
            return Ok(Some(progress.purged));
        }

        // Also if there seems to be no older one: the newest may have been set aside, and not replaced yet.
        let is_verified = verified == Some(self.growth.snapshot);
        if !is_verified && !self.verify_newest().await? {
            return Ok(None);
        }
        if older.is_some() {
            self.on_disk(Store::remove_older_snapshot).await?;
        }

        // Consensus may know a later one, which stands in for a snapshot that the start could not write.
        let covered = progress.snapshot.min(self.growth.snapshot);
        Ok(Some(self.inner.log_reader.purgeable(covered, kept_bytes)))
    }

    /// Whether the older snapshot and the log up to the newest one take little space.
    fn is_small(&self, older: OlderSnapshot, newest: u64) -> bool {
        let log = self.inner.log_reader.size_of(older.index + 1..newest + 1);
        older.size + log <= self.inner.resource_limits.log_bytes.saturating_mul(2)
    }

    /// Returns whether the newest snapshot is intact. If it is not, it is replaced, or an error without space for that.
    async fn verify_newest(&self) -> Result<bool, SnapshotError> {
        let Some(newest) = self.inner.store.newest_snapshot() else { return Ok(false) };
        let is_replaced = self.on_disk(move |store| store.replace_if_damaged(&newest)).await?;

        if is_replaced && let Err(error) = self.inner.consensus.snapshot().await {
            tracing::debug!(%error, "consensus no longer takes snapshots");
        }
        Ok(!is_replaced)
    }

    async fn on_disk<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Store) -> Result<T, SnapshotError> + Send + 'static,
    ) -> Result<T, SnapshotError> {
        executor::wait_for(Device::Snapshots).await;

        let store = Arc::clone(&self.inner.store);
        let done = executor::blocking(move || work(&store)).await;
        done.unwrap_or(Err(SnapshotError::Aborted("its thread has ended")))
    }
}

/// Size of the applied entries after the newest snapshot.
#[derive(Debug, Default)]
struct LogGrowth {
    /// Last entry of the snapshot.
    snapshot: u64,
    snapshot_bytes: u64,
    /// Last entry that is counted.
    counted: u64,
    bytes: u64,
}

impl LogGrowth {
    /// Counts the entries applied since the last call.
    fn measure(&mut self, store: &Store, log: &LogReader, applied: u64) {
        if let Some(newest) = store.newest_snapshot()
            && newest.entry_id.index != self.snapshot
        {
            let snapshot = newest.entry_id.index;
            *self = LogGrowth { snapshot, snapshot_bytes: newest.size, counted: snapshot, bytes: 0 };
        }

        self.bytes += log.size_of(self.counted + 1..applied + 1);
        self.counted = self.counted.max(applied);
    }
}

/// Size of the entries that are both in the log and in the newest snapshot. There may be millions, and the log takes
/// no entry while they are counted.
#[derive(Debug, Default)]
struct CoveredLog {
    entries: Range<u64>,
    bytes: u64,
}

impl CoveredLog {
    fn measure(&mut self, log: &LogReader, entries: Range<u64>) -> u64 {
        if entries != self.entries {
            self.bytes = log.size_of(entries.clone());
            self.entries = entries;
        }
        self.bytes
    }
}

/// Sizes in bytes that decide whether a snapshot is due.
#[derive(Clone, Copy, Debug, Default)]
struct Sizes {
    /// Current data and history, before compression...
    data: u64,
    /// ...and after it. A snapshot of them is not larger.
    stored: u64,
    /// The newest snapshot.
    snapshot: u64,
    /// The entries after it, before compression.
    grown: u64,
    /// All files of the log.
    log: u64,
}

impl Sizes {
    /// Whether a snapshot would replace half as much again as it has. A compaction makes the data smaller, so this
    /// mostly becomes true right after one, when the snapshot is cheapest.
    fn is_log_long(&self, resource_limits: &ResourceLimits) -> bool {
        let shrunk = scaled(self.shrunk(), self.data, self.stored);
        let replaced = self.grown.saturating_add(shrunk);
        replaced >= resource_limits.log_bytes.max(self.data.saturating_add(self.data / 2))
    }

    /// Whether a snapshot is worth its cost while space is short. It is worth more once writes are rejected. `covered`
    /// is the size of the log's entries that the newest snapshot has, before compression.
    fn is_worth_freeing(&self, resource_limits: &ResourceLimits, covered: u64, is_low: bool) -> bool {
        // Small entries compress far worse than the state, so the log has a ratio of its own. Preallocated space
        // can make that exceed 1.
        let grown = scaled(self.grown, self.log, self.grown + covered).min(self.grown);

        // The open segment stays.
        let segment = resource_limits.log.segment_bytes;
        let freed = grown.min(self.log.saturating_sub(segment)) + self.shrunk();

        let share = if is_low { self.stored / 16 } else { self.stored / 4 };
        freed >= share.max(segment)
    }

    /// Bytes of the newest entries that are kept for followers. One that lags further gets a snapshot, which then is
    /// not much more to send.
    fn catch_up_bytes(&self, resource_limits: &ResourceLimits) -> u64 {
        resource_limits.log_bytes.max(self.data / 2)
    }

    /// Bytes by which the next snapshot is smaller than the newest.
    fn shrunk(&self) -> u64 {
        self.snapshot.saturating_sub(self.stored)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::log;

    fn resource_limits() -> ResourceLimits {
        let log = log::Options { segment_bytes: 16, ..log::Options::default() };
        ResourceLimits { log_bytes: 64, log, ..ResourceLimits::default() }
    }

    fn sizes(data: u64, snapshot: u64, grown: u64) -> Sizes {
        Sizes { data, stored: data, snapshot, grown, log: grown + 16 }
    }

    #[test]
    fn a_snapshot_is_due_when_it_replaces_much_more_than_its_own_size() {
        let is_due = |data, snapshot, grown| sizes(data, snapshot, grown).is_log_long(&resource_limits());

        assert!(!is_due(1, 1, 63) && is_due(1, 1, 64));
        assert!(!is_due(800, 800, 1199) && is_due(800, 800, 1200));
        assert!(!is_due(5000, 100, 4900), "the log has only keys that still exist");
        assert!(is_due(1, 800, 1), "the snapshot has keys that were deleted");
    }

    #[test]
    fn compressed_sizes_are_not_compared_with_plain_ones() {
        let compressed = |snapshot, grown| Sizes { data: 3200, stored: 800, snapshot, grown, log: 5000 };

        assert!(
            !compressed(1999, 1).is_log_long(&resource_limits())
                && compressed(2000, 1).is_log_long(&resource_limits())
        );
    }

    #[test]
    fn the_log_counts_as_it_is_compressed_itself() {
        let is_due = |grown, log| {
            let sizes = Sizes { data: 16_000, stored: 800, snapshot: 800, grown, log };
            sizes.is_worth_freeing(&resource_limits(), 0, false)
        };

        assert!(is_due(300, 216), "the log hardly compresses");
        assert!(!is_due(30_000, 215), "the log compresses better than the state");
    }

    #[test]
    fn a_snapshot_on_a_full_disk_must_free_space() {
        let is_due = |sizes: Sizes, is_low| {
            sizes.is_worth_freeing(&resource_limits(), sizes.log - sizes.grown, is_low)
        };

        assert!(!is_due(sizes(800, 800, 199), false) && is_due(sizes(800, 800, 200), false));
        assert!(!is_due(sizes(800, 800, 49), true) && is_due(sizes(800, 800, 50), true));
        assert!(!is_due(Sizes { log: 16, ..sizes(1, 1, 16) }, true), "the open segment stays");
        assert!(
            !is_due(Sizes { log: 900, ..sizes(1, 1, 1) }, true),
            "these entries are in the snapshot already"
        );
        assert!(is_due(sizes(1, 300, 1), true), "the snapshot has keys that were deleted");
    }
}
