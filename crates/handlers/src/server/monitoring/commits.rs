//! When this server committed its last revisions. Together with the time at which the watch cache received a
//! change, it shows how long the change took to reach the clients that watch.

use pintle_storage::{ClusterIndex, Revision};
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use tokio::time::Instant;

/// Number of revisions that are remembered.
const REMEMBERED: usize = 4096;

/// Commit times of the last revisions.
#[derive(Debug)]
pub struct CommitTimes {
    started: Instant,
    /// Revision and time of each commit, at the position revision modulo [`REMEMBERED`].
    slots: Box<[Slot]>,
}

#[derive(Debug, Default)]
struct Slot {
    cluster: AtomicUsize,
    revision: AtomicU64,
    /// Nanoseconds since the start.
    time: AtomicU64,
}

impl CommitTimes {
    pub(crate) fn new() -> CommitTimes {
        CommitTimes { started: Instant::now(), slots: (0..REMEMBERED).map(|_| Slot::default()).collect() }
    }

    /// Remembers that `revision` of `cluster` was committed now.
    pub fn committed(&self, cluster: ClusterIndex, revision: Revision) {
        let revision = revision.get();
        let slot = self.slot(revision);
        let time = u64::try_from(self.started.elapsed().as_nanos()).unwrap_or(u64::MAX);

        // A reader that sees the revision sees its time, too.
        slot.revision.store(0, Ordering::Release);
        slot.cluster.store(cluster.get(), Ordering::Release);
        slot.time.store(time, Ordering::Release);
        slot.revision.store(revision, Ordering::Release);
    }

    /// When `revision` of `cluster` was committed; `None` if another server did, or if it is forgotten.
    pub fn get(&self, cluster: ClusterIndex, revision: Revision) -> Option<Instant> {
        let revision = revision.get();
        let slot = self.slot(revision);
        let is_known = || {
            slot.revision.load(Ordering::Acquire) == revision
                && slot.cluster.load(Ordering::Acquire) == cluster.get()
        };

        if !is_known() {
            return None;
        }
        let time = slot.time.load(Ordering::Acquire);

        // A later commit may have taken the slot meanwhile.
        if !is_known() {
            return None;
        }
        Some(self.started + std::time::Duration::from_nanos(time))
    }

    fn slot(&self, revision: u64) -> &Slot {
        #[expect(clippy::cast_possible_truncation, reason = "only the lowest bits are used")]
        &self.slots[revision as usize % REMEMBERED]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_storage::StorageClusters;
    use pintle_storage::memory::Memory;
    use std::sync::Arc;
    use std::time::Duration;

    #[tokio::test(start_paused = true)]
    async fn last_commits_are_remembered() {
        let commits = CommitTimes::new();
        for revision in 1..=2 * REMEMBERED as u64 {
            commits.committed(ClusterIndex::MAIN, revision.into());
            tokio::time::advance(Duration::from_millis(1)).await;
        }

        let get = |revision: u64| commits.get(ClusterIndex::MAIN, revision.into());
        assert_eq!(get(REMEMBERED as u64), None);
        let last = get(2 * REMEMBERED as u64).unwrap();
        assert_eq!(last.elapsed(), Duration::from_millis(1));
        assert_eq!(last - get(REMEMBERED as u64 + 1).unwrap(), Duration::from_millis(4095));
    }

    #[tokio::test]
    async fn same_revision_of_another_cluster_is_unknown() {
        let clusters = StorageClusters::from(Arc::new(Memory::new()));
        let other = clusters.with_override(Arc::new(Memory::new()), &["leases"]).index_of("leases");
        let commits = CommitTimes::new();

        commits.committed(other, Revision::new(7));
        assert!(commits.get(other, Revision::new(7)).is_some());
        assert_eq!(commits.get(ClusterIndex::MAIN, Revision::new(7)), None);
    }
}
