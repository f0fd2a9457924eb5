//! Background tasks: writing snapshots, purging the log, and watching leadership and disk space.

use super::{Inner, NodeError, Result};
use crate::executor::{self, Device};
use crate::log::LogReader;
use crate::raft::ReservedSpace;
use pintle_storage::{Error, Reason};
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::time::{Instant, timeout};

/// Interval between checks of the log's size.
const TICK: Duration = Duration::from_secs(1);
/// Interval between measurements of free disk space. Other programs can fill a disk quickly.
const SPACE_TICK: Duration = Duration::from_millis(100);
/// Delay before another attempt after a failed snapshot.
const SNAPSHOT_RETRY: Duration = Duration::from_secs(30);
/// Minimum size in bytes of the entries between two snapshots.
const LOG_MIN: u64 = 256 << 20;

/// Maximum number of consecutive snapshots only to purge the log.
const PURGE_SNAPSHOTS_MAX: u32 = 2;

/// Size of the applied entries after the newest snapshot. Those before it stay in the log for the older
/// snapshot and for followers that lag, and are no reason for another one.
#[derive(Debug, Default)]
struct LogGrowth {
    snapshot: u64,
    /// Last entry that is counted.
    counted: u64,
    bytes: u64,
}

impl LogGrowth {
    /// Counts the entries applied since the last call, and returns the size in bytes.
    fn measure(&mut self, log: &LogReader, snapshot: u64, applied: u64) -> u64 {
        if snapshot != self.snapshot {
            *self = LogGrowth { snapshot, counted: snapshot, bytes: 0 };
        }
        self.bytes += log.size_of(self.counted + 1..applied + 1);
        self.counted = self.counted.max(applied);
        self.bytes
    }
}

/// Writes a snapshot when the entries after the newest one are 1.5 times as large as the state or, on a full
/// disk, when that frees space. Purges the log up to the older of the two kept snapshots.
pub(super) async fn snapshot_and_purge_log(inner: Arc<Inner>) {
    let mut purged = 0;
    let mut snapshot = None;
    let (mut written, mut failed) = (0, None::<Instant>);
    let mut purge_snapshots = 0;
    let mut growth = LogGrowth::default();
    loop {
        tokio::time::sleep(TICK).await;
        let progress = inner.consensus.progress();
        let size = inner.store.size_in_use();
        let newest = inner.store.newest_snapshot();
        let is_long = if inner.disk_quota.is_low() {
            let newest = newest.map_or(0, |snapshot| snapshot.size);
            inner.disk_quota.has(size)
                && would_free_space(inner.log.bytes(), newest, size, inner.bounds.log.segment_bytes)
        } else {
            let newest = newest.map_or(0, |snapshot| snapshot.entry_id.index);
            let grown = growth.measure(&inner.log_reader, newest, progress.applied);
            grown >= inner.bounds.log_bytes.unwrap_or(LOG_MIN).max(size + size / 2)
        };
        let has_news = progress.applied > progress.snapshot;
        if is_long
            && has_news
            && written <= progress.snapshot
            && failed.is_none_or(|at| at.elapsed() > SNAPSHOT_RETRY)
        {
            (written, failed) = match inner.write_snapshot_in_space(size).await {
                Ok(entry_id) => (entry_id, None),
                Err(error) => {
                    tracing::error!(%error, "can't write a snapshot; the log grows until one is written");
                    (written, Some(Instant::now()))
                }
            };
        } else if is_long
            && !has_news
            && purge_snapshots < PURGE_SNAPSHOTS_MAX
            && inner.consensus.leadership().is_leader
        {
            // The log is purged up to the older snapshot, so a second snapshot is needed to shorten it. That needs
            // another entry, and an idle cluster writes none.
            purge_snapshots += 1;
            inner.write_blank().await;
        }
        if !is_long {
            purge_snapshots = 0;
        }
        if snapshot == Some(progress.snapshot) {
            continue;
        }
        snapshot = Some(progress.snapshot);
        let covered = match inner.store.covered() {
            Ok(covered) => covered.unwrap_or_default(),
            Err(error) => {
                tracing::warn!(%error, "can't determine which log entries can be purged; the log grows");
                continue;
            }
        };
        if covered > purged && progress.snapshot >= covered {
            purged = covered;
            if let Err(error) = inner.consensus.purge(covered).await {
                return tracing::debug!(%error, "the log is no longer purged");
            }
        }
    }
}

/// Whether two new snapshots of a state of `size` bytes would free disk space. They replace the two kept ones, each
/// about as large as `newest`, and the log except its last segments.
fn would_free_space(log: u64, newest: u64, size: u64, segment: u64) -> bool {
    log + 2 * newest > 2 * segment + 2 * size
}

impl Inner {
    /// Writes a blank entry.
    async fn write_blank(&self) {
        if let Ok(Err(error)) = timeout(TICK, self.consensus.write_blank()).await {
            tracing::debug!(%error, "can't write a blank entry; the log is purged after later writes");
        }
    }

    /// Writes a snapshot of about this size, unless it would fill the disk.
    pub(super) async fn write_snapshot_in_space(&self, bytes: u64) -> Result<u64> {
        if self.disk_quota.has(bytes) { self.write_snapshot().await } else { Err(Error::NoSpace.into()) }
    }

    /// Writes a snapshot and then passes it to consensus, which would stop if it could not write one. Returns the index
    /// of its last entry.
    pub(super) async fn write_snapshot(&self) -> Result<u64> {
        executor::wait_for(Device::State).await;
        executor::wait_for(Device::Snapshots).await;
        let store = Arc::clone(&self.store);
        let failed = |why: String| NodeError::from(Error::NotApplied(Reason::Unavailable(why.into())));
        let written = executor::blocking(move || store.snapshot()).await;
        let written = written.map_err(|ended| failed(ended.to_string()))?;
        let file = written.map_err(|error| failed(error.to_string()))?;
        self.consensus.snapshot().await.map_err(NodeError::from_read)?;
        Ok(file.entry_id.index)
    }
}

/// Reports that there is no leader when that has lasted three election timeouts, as etcd does, and reports when there
/// is one again.
pub(super) async fn watch_leadership(inner: Arc<Inner>) {
    let (election, mut since) = (inner.settings.election, Instant::now());
    let mut leader = None;
    loop {
        let leadership = inner.consensus.leadership();
        if let Some(known) = leadership.leader.filter(|known| leader != Some(*known)) {
            inner.counters.leaders.fetch_add(u64::from(leader.is_some()), Ordering::Relaxed);
            tracing::info!(leader = format!("{known:x}"), term = leadership.term, "leader elected");
            leader = Some(known);
        }
        if inner.follows_leader() {
            since = Instant::now();
        }
        let is_lost = since.elapsed() > 3 * election;
        if inner.leader_lost.send_if_modified(|was| std::mem::replace(was, is_lost) != is_lost) && is_lost {
            if inner.is_lagging() {
                tracing::warn!(
                    "this member does not keep up with the leader; it rejects requests until it does"
                );
            } else {
                tracing::warn!("no leader: writes and linearizable reads wait for one");
            }
        }
        tokio::time::sleep(election / 4).await;
    }
}

/// Measures free disk space, and reserves some of it for when other programs fill the disk.
pub(super) async fn watch_disk_space(inner: Arc<Inner>) {
    let (mut reserved, mut is_measured) = (ReservedSpace::default(), true);
    loop {
        let measured = inner.set_reserve(&mut reserved).await;
        if let Err(error) = &measured
            && is_measured
        {
            tracing::warn!(%error, "can't measure or reserve disk space; trying again");
        }
        is_measured = measured.is_ok();
        inner.measure_space().await;
        tokio::time::sleep(SPACE_TICK).await;
    }
}

impl Inner {
    /// Adapts the reserved disk space to the free space.
    async fn set_reserve(&self, held: &mut ReservedSpace) -> io::Result<()> {
        let reserve = held.target(self.bounds.reserve_bytes, self.free_space().await?);
        if reserve != held.bytes {
            let data_dir = Arc::clone(&self.data_dir);
            let reserving = executor::blocking(move || data_dir.set_reserve(reserve));
            held.bytes = reserving.await.map_err(io::Error::other)??;
        }
        Ok(())
    }

    /// Free disk space in bytes. A network file system may take long to tell.
    async fn free_space(&self) -> io::Result<u64> {
        let data_dir = Arc::clone(&self.data_dir);
        executor::blocking(move || data_dir.free()).await.map_err(io::Error::other)?
    }

    /// Records the free space on the disk and in the quota.
    pub(super) async fn measure_space(&self) {
        if let Ok(free) = self.free_space().await {
            self.disk_quota.note_free(self.bounds.reserve_bytes, free);
            if self.disk_quota.is_low() || self.disk_quota.rejects_growth() {
                self.decide_growth();
            }
        }
        let rejected = self.disk_quota.over_quota();
        if rejected > 0 && !self.exceeds_quota(rejected) {
            self.disk_quota.set_over_quota(0);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_snapshot_on_a_full_disk_must_free_space() {
        let is_due = |log, newest, size| would_free_space(log, newest, size, 64);
        assert!(!is_due(192, 0, 150), "the snapshots would need more than the log frees");
        assert!(is_due(192, 0, 1), "most keys were deleted");
        assert!(!is_due(128, 1, 1), "the log is already purged");
        assert!(is_due(100, 300, 1), "the old snapshots contain deleted keys");
    }
}
