//! Background tasks: writing snapshots, purging the log, and watching leadership and disk space.
//!
//! Earlier log entries and snapshots are also removed on request. They have values that were compacted since, such as
//! the plain text of Secrets that are now encrypted.

pub(super) mod alarms;
pub(super) mod disk_stall;
pub(super) mod history;
pub(super) mod integrity;
mod retention;
mod room;

pub(super) use retention::snapshot_and_purge_log;
pub(super) use room::make_room_for_start;

use super::{Inner, Node, NodeError, Result};
use crate::compression::scaled;
use crate::executor::{self, Device};
use crate::files::{Room, RoomMade};
use crate::raft::ReservedSpace;
use crate::snapshots::SnapshotError;
use crate::store::exhausted_below;
use pintle_retry::steady_tick;
use pintle_storage::{Error, Reason};
use pintle_wire::etcdserverpb::TxnRequest;
use pintle_wire::pintle::command::command::Command;
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout, timeout_at};

/// Interval between measurements of free disk space. Other programs can fill a disk quickly.
const SPACE_TICK: Duration = Duration::from_millis(100);
/// The same while nothing is written, and there is space. While there is space, the member also looks only this often for the
/// files that it could delete, which takes fifty system calls.
const IDLE_SPACE_TICK: Duration = Duration::from_secs(1);

impl Inner {
    /// Writes a snapshot and then passes it to consensus, which would stop if it could not write one. Returns the index
    /// of its last entry.
    pub(super) async fn write_snapshot(self: &Arc<Self>) -> Result<u64> {
        executor::wait_for(Device::Log).await;
        executor::wait_for(Device::State).await;
        executor::wait_for(Device::Snapshots).await;

        let unavailable = |why: String| NodeError::from(Error::NotApplied(Reason::Unavailable(why.into())));
        let written = self.on_disk(|inner| Ok(inner.store.snapshot())).await;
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
    let mut leader = None;

    loop {
        let leadership = inner.consensus.leadership();
        inner.term_start.note(leadership.term);
        if let Some(known) = leadership.leader
            && leader != Some(known)
            // After a start, consensus names the last leader that it has known.
            && inner.consensus.reported_leader().is_some()
        {
            // The first leader after a start does not count as a change.
            inner.counters.leaders.fetch_add(u64::from(leader.is_some()), Ordering::Relaxed);
            tracing::info!(leader = format!("{known:x}"), term = leadership.term, "leader elected");
            leader = Some(known);
        }

        if inner.follows_leader() {
            *inner.followed_leader_at.lock() = Instant::now();
        }
        let is_lost = inner.followed_leader_at.lock().elapsed() > 3 * election;
        let has_changed =
            inner.leader_lost.send_if_modified(|was_lost| std::mem::replace(was_lost, is_lost) != is_lost);
        if has_changed && is_lost {
            if inner.is_lagging() {
                tracing::warn!(
                    "this member does not keep up with the leader; it rejects requests until it does"
                );
            } else if inner.consensus.is_starved() {
                tracing::warn!(
                    "the disk has no space for the leader's entries; watches that require a leader end"
                );
            } else {
                tracing::warn!("no leader: writes and linearizable reads fail until there is one");
            }
        }

        // A sole voter can't lose contact with its leader.
        let is_alone = leader.is_some() && inner.consensus.sole_voter_term().is_some();
        inner.next_tick(if is_alone { election } else { election / 4 }).await;
    }
}

/// Measures free disk space, makes room, and reserves some of it for when other programs fill the disk.
pub(super) async fn watch_disk_space(inner: Arc<Inner>) {
    inner.make_room_for_copies();

    let mut reserved = ReservedSpace::default();
    let mut is_measured = true;
    loop {
        let applied = inner.consensus.progress().applied;
        let measured = inner.measure_and_reserve(&mut reserved).await;
        if let Err(error) = &measured
            && is_measured
        {
            tracing::warn!(%error, "can't measure, free or reserve disk space; trying again");
        }
        is_measured = measured.is_ok();

        if inner.disk_quota.is_full() {
            inner.next_tick(SPACE_TICK).await;
        } else {
            let due = steady_tick(IDLE_SPACE_TICK);
            let _is_due = timeout_at(due, inner.until_space_is_short(applied)).await;
        }
    }
}

impl Inner {
    /// Waits until the room for growth is no longer free. It measures that only after an entry that follows `applied`.
    async fn until_space_is_short(&self, mut applied: u64) {
        loop {
            // The caller ends this wait long before its limit.
            self.next_tick_or_entry(applied, SPACE_TICK, 60 * IDLE_SPACE_TICK).await;
            applied = self.consensus.progress().applied;

            // After an error, the caller measures again, and reports it.
            let has_room = self.free_space().await.is_ok_and(|free| free.covers(self.room_for_growth(0)));
            if !has_room || self.disk_quota.is_full() {
                return;
            }
        }
    }

    /// Makes room, measures the free space, and adapts the reserved space to it.
    async fn measure_and_reserve(self: &Arc<Self>, reserved: &mut ReservedSpace) -> io::Result<()> {
        // Before the measurement, which would make writes fail. What can't be deleted does not count as free.
        let reserved_bytes = reserved.bytes;
        let low_for = self.disk_quota.low_for();
        let made = self.on_disk(move |inner| inner.make_room_for_writes(reserved_bytes, low_for)).await;
        let RoomMade { is_enough, expendable_bytes } = made.as_ref().copied().unwrap_or_default();

        let free = self.measure_space(expendable_bytes).await?;
        // On a disk that is full either way, the reserved space is released, and history stays.
        let available = if is_enough { free.saturating_add(expendable_bytes) } else { free };
        let reserve = reserved.target(self.resource_limits.reserve_bytes, available);

        if reserve != reserved.bytes {
            let data_dir = Arc::clone(&self.data_dir);
            let reserving = executor::blocking(move || data_dir.set_reserve(reserve));
            reserved.bytes = reserving.await.map_err(io::Error::other)??;
            self.measure_space(expendable_bytes).await?;
        }
        made.map(drop)
    }

    /// A network file system may take long to tell.
    async fn free_space(&self) -> io::Result<Room> {
        let data_dir = Arc::clone(&self.data_dir);
        executor::blocking(move || data_dir.free()).await.map_err(io::Error::other)?
    }

    /// What counts as free on a disk without inodes. The open segment still takes entries, so reads and deletes go on
    /// until its last eighth, which is for the entries that arrive before the next measurement.
    fn free_without_inodes(&self) -> u64 {
        let margin = self.resource_limits.log.segment_bytes / 8;
        let unused = self.log_rotation.unused_bytes().checked_sub(margin);
        unused.map_or(0, |unused| exhausted_below(self.resource_limits.reserve_bytes) + unused)
    }

    /// Records the free space in the quota and on the disk. Returns the latter, in bytes.
    async fn measure_space(&self, expendable_bytes: u64) -> io::Result<u64> {
        let rejected_bytes = self.disk_quota.over_quota();
        if rejected_bytes > 0 && !self.exceeds_quota(rejected_bytes) {
            self.disk_quota.set_over_quota(0);
        }

        // Before and after: a copy that proceeds meanwhile must not count twice.
        let copy = self.store.space_for_copy();
        let room = self.free_space().await?;
        let free = room.usable_bytes();
        let reserve = self.resource_limits.reserve_bytes;
        let copy = if reserve == 0 { 0 } else { copy.min(self.store.space_for_copy()) };

        if free == room.bytes {
            self.disk_quota.note_free(reserve, copy, free, expendable_bytes);
        } else {
            self.disk_quota.note_free(reserve, copy, room.bytes.min(self.free_without_inodes()), 0);
        }
        if self.disk_quota.is_low() || self.disk_quota.rejects_growth() {
            self.decide_growth();
        }
        Ok(free)
    }
}

/// Disk space for each byte of compressed data: up to 2 in the state database before it is defragmented, 1 in the
/// snapshot, 1.5 for a copy of either, and the rest for the log.
const PER_BYTE: u64 = 5;

/// Disk space of a member, in bytes. A member with as much as this rule says never runs out of space by itself.
#[derive(Clone, Copy, Debug)]
pub(super) struct DiskSize {
    /// Free space, and that of the member's own files, including history.
    pub(super) available: u64,
    /// Space that does not depend on the data: the reserve, as much again for writes during a snapshot, and the ends
    /// of the log.
    fixed: u64,
    /// Size of the data before and after compression.
    data: u64,
    stored: u64,
}

impl DiskSize {
    /// Space that the current data needs.
    pub(super) fn needed(&self) -> u64 {
        self.fixed.saturating_add(PER_BYTE * self.stored)
    }

    /// Size of the data that the disk has space for, if it compresses as the current data does. Never 0, which clients
    /// take for no limit.
    pub(super) fn data_limit(&self) -> u64 {
        let stored_limit = self.available.saturating_sub(self.fixed) / PER_BYTE;
        scaled(stored_limit, self.data, self.stored).max(1)
    }
}

impl Inner {
    /// Measures the disk. What can't be measured does not count as available. May block.
    pub(super) fn disk_size(&self) -> DiskSize {
        // An error is logged by the task that watches the disk space.
        let free = self.data_dir.free().unwrap_or_default().usable_bytes();
        let state = self.store.file_size().unwrap_or_default();
        let snapshot = self.store.newest_snapshot().map_or(0, |snapshot| snapshot.size);

        DiskSize {
            available: free
                .saturating_add(state + snapshot + self.log.bytes() + self.disk_quota.expendable_bytes()),
            fixed: self
                .resource_limits
                .reserve_bytes
                .saturating_add(self.resource_limits.log.segment_bytes)
                .saturating_mul(2),
            data: self.store.size_in_use(),
            stored: self.store.stored_size(),
        }
    }
}

/// Time for consensus to purge the log after a snapshot. A leader first completes the replication of the
/// entries.
const PURGE_WAIT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// More than one attempt is needed if the old segments end with entries that were not committed yet.
const ATTEMPTS_MAX: u32 = 3;

impl Node {
    /// Returns when this member's log has no entry anymore that is committed now, and its snapshots are newer. A
    /// follower that lags behind this member then needs a snapshot.
    ///
    /// # Errors
    /// [`NodeError`] without a leader, or without space for two snapshots. The member continues to run.
    pub async fn purge_log(&self) -> Result<()> {
        let inner = &self.inner;
        // The new segment takes space in addition to the old one until the snapshots are written.
        if !inner
            .disk_quota
            .has_free_bytes(inner.resource_limits.log.segment_bytes + 2 * inner.store.stored_size())
        {
            return Err(Error::NoSpace.into());
        }

        // A member that lags, or whose disk does, would write old values after the rotation.
        self.inner.apply_new_entry().await?;
        inner.consensus.wait_flushed().await.map_err(NodeError::from_read)?;

        let rotation = &inner.log_rotation;
        let last_old_segment = rotation.request();

        for _ in 0..ATTEMPTS_MAX {
            // Up to two snapshots are kept, and the log back to the older one.
            let older = self.write_later_snapshot().await?;
            self.write_later_snapshot().await?;
            // The background task would keep earlier entries for followers.
            inner.consensus.purge(older).await.map_err(NodeError::from_read)?;

            let removal = async {
                while !rotation.is_removed(last_old_segment) {
                    sleep(POLL_INTERVAL).await;
                }
            };
            if timeout(PURGE_WAIT, removal).await.is_ok() {
                let removed = inner.on_disk(|inner| inner.log_scrubber.remove_set_aside()).await;
                return removed.map_err(|error| {
                    Error::NotApplied(Reason::Unavailable(error.to_string().into())).into()
                });
            }
        }

        let why = "the log is still being replicated; try again";
        Err(Error::NotApplied(Reason::Unavailable(why.into())).into())
    }

    /// Writes a snapshot that is later than all existing ones. Returns the index of its last entry.
    async fn write_later_snapshot(&self) -> Result<u64> {
        self.inner.apply_new_entry().await?;
        self.inner.write_snapshot().await
    }
}

impl Inner {
    /// Proposes an entry that changes nothing, and waits until this member has applied it.
    pub(super) async fn apply_new_entry(&self) -> Result<()> {
        self.propose(Command::Txn(TxnRequest::default()), None).await.map(drop)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_data_reaches_its_limit_when_it_needs_the_whole_disk() {
        let disk = DiskSize { available: 5400, fixed: 400, data: 3000, stored: 1000 };
        assert_eq!((disk.needed(), disk.data_limit()), (disk.available, disk.data));

        assert_eq!(DiskSize { available: 0, ..disk }.data_limit(), 1);
    }
}
