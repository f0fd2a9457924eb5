//! Background tasks: writing snapshots, purging the log, and watching leadership and disk space.

mod disk_size;
mod retention;

pub(super) use retention::snapshot_and_purge_log;

use super::{Inner, NodeError, Result};
use crate::executor::{self, Device};
use crate::raft::ReservedSpace;
use crate::snapshots::SnapshotError;
use pintle_storage::{Error, Reason};
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::time::Instant;

/// Interval between measurements of free disk space. Other programs can fill a disk quickly.
const SPACE_TICK: Duration = Duration::from_millis(100);
/// The same while nothing is written, and there is space.
const IDLE_SPACE_TICK: Duration = Duration::from_secs(1);

impl Inner {
    /// Writes a snapshot and then passes it to consensus, which would stop if it could not write one. Returns the index
    /// of its last entry.
    pub(super) async fn write_snapshot(&self) -> Result<u64> {
        executor::wait_for(Device::State).await;
        executor::wait_for(Device::Snapshots).await;

        let store = Arc::clone(&self.store);
        let unavailable = |why: String| NodeError::from(Error::NotApplied(Reason::Unavailable(why.into())));
        let written = executor::blocking(move || store.snapshot()).await;
        let written = written.map_err(|error| unavailable(error.to_string()))?;
        let file = written.map_err(|error| match error {
            SnapshotError::NoSpace { .. } => Error::NoSpace.into(),
            error => unavailable(error.to_string()),
        })?;

        self.consensus.snapshot().await.map_err(NodeError::from_read)?;
        Ok(file.entry_id.index)
    }
}

/// Reports that there is no leader when that has lasted three election timeouts, as etcd does, and reports when there
/// is one again.
pub(super) async fn watch_leadership(inner: Arc<Inner>) {
    let election = inner.timeouts.election;
    let mut last_contact = Instant::now();
    let mut leader = None;

    loop {
        let leadership = inner.consensus.leadership();
        if let Some(known) = leadership.leader
            && leader != Some(known)
        {
            // The first leader after a start does not count as a change.
            inner.counters.leaders.fetch_add(u64::from(leader.is_some()), Ordering::Relaxed);
            tracing::info!(leader = format!("{known:x}"), term = leadership.term, "leader elected");
            leader = Some(known);
        }

        if inner.follows_leader() {
            last_contact = Instant::now();
        }
        let is_lost = last_contact.elapsed() > 3 * election;
        let has_changed =
            inner.leader_lost.send_if_modified(|was_lost| std::mem::replace(was_lost, is_lost) != is_lost);
        if has_changed && is_lost {
            if inner.is_lagging() {
                tracing::warn!(
                    "this member does not keep up with the leader; it rejects requests until it does"
                );
            } else {
                tracing::warn!("no leader: writes and linearizable reads wait for one");
            }
        }

        // A sole voter can't lose contact with its leader.
        let is_alone = leader.is_some() && inner.consensus.sole_voter_term().is_some();
        inner.next_tick(if is_alone { election } else { election / 4 }).await;
    }
}

/// Measures free disk space, and reserves some of it for when other programs fill the disk.
pub(super) async fn watch_disk_space(inner: Arc<Inner>) {
    let mut reserved = ReservedSpace::default();
    let mut is_measured = true;
    loop {
        let applied = inner.consensus.progress().applied;
        let measured = inner.measure_and_reserve(&mut reserved).await;
        if let Err(error) = &measured
            && is_measured
        {
            tracing::warn!(%error, "can't measure or reserve disk space; trying again");
        }
        is_measured = measured.is_ok();

        let idle = if inner.disk_quota.is_full() { SPACE_TICK } else { IDLE_SPACE_TICK };
        inner.next_tick_or_entry(applied, SPACE_TICK, idle).await;
    }
}

impl Inner {
    /// Measures the free space, and adapts the reserved space to it.
    async fn measure_and_reserve(&self, reserved: &mut ReservedSpace) -> io::Result<()> {
        let free = self.measure_space().await?;
        let reserve = reserved.target(self.resource_limits.reserve_bytes, free);

        if reserve != reserved.bytes {
            let data_dir = Arc::clone(&self.data_dir);
            let reserving = executor::blocking(move || data_dir.set_reserve(reserve));
            reserved.bytes = reserving.await.map_err(io::Error::other)??;
            self.measure_space().await?;
        }
        Ok(())
    }

    /// Free disk space in bytes. A network file system may take long to tell.
    async fn free_space(&self) -> io::Result<u64> {
        let data_dir = Arc::clone(&self.data_dir);
        executor::blocking(move || data_dir.free()).await.map_err(io::Error::other)?
    }

    /// Records the free space in the quota and on the disk. Returns the latter, in bytes.
    async fn measure_space(&self) -> io::Result<u64> {
        let rejected_bytes = self.disk_quota.over_quota();
        if rejected_bytes > 0 && !self.exceeds_quota(rejected_bytes) {
            self.disk_quota.set_over_quota(0);
        }

        // Before and after: a copy that proceeds meanwhile must not count twice.
        let copy = self.store.space_for_copy();
        let free = self.free_space().await?;
        let reserve = self.resource_limits.reserve_bytes;
        let copy = if reserve == 0 { 0 } else { copy.min(self.store.space_for_copy()) };

        self.disk_quota.note_free(reserve, copy, free);
        if self.disk_quota.is_low() || self.disk_quota.rejects_growth() {
            self.decide_growth();
        }
        Ok(free)
    }
}
