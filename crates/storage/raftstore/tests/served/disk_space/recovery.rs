//! Members that are short of space, and recover without an operator.

use super::{Cluster, RESERVE, overwrite, put, resource_limits};
use pintle_fakedisk::PLENTY;
use pintle_raftstore::files::Files;
use pintle_raftstore::node::ResourceLimits;
use pintle_testkit::eventually;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::time::sleep;

/// Bytes that [`overwrite`] writes.
const DATA: u64 = 2_000_000;
/// Longer than the interval at which a member decides on snapshots and purges.
const RETENTION_TICK: Duration = Duration::from_millis(1500);

impl Cluster {
    /// Disconnects a follower that has all entries so far. Returns the leader and that follower.
    async fn isolate_follower(&self) -> (usize, usize) {
        let leader = self.leader().await;
        let follower = (leader + 1) % self.nodes.len();
        self.nodes[follower].linearize().await.unwrap();

        for other in &self.nodes {
            self.transport.cut(self.nodes[follower].identity().member, other.identity().member);
        }
        (leader, follower)
    }

    /// Makes the connected members purge the entries that the isolated `follower` lacks.
    async fn purge_without(&self, follower: usize) {
        for index in (0..self.nodes.len()).filter(|index| *index != follower) {
            self.nodes[index].purge_log().await.unwrap();
        }
    }

    async fn until_caught_up(&self) {
        eventually!(
            self.nodes.iter().all(|node| node.revision() == self.nodes[0].revision()),
            "the follower catches up"
        )
        .await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_with_the_documented_free_space_installs_a_snapshot() {
    let cluster = Cluster::start(3, resource_limits(), None).await;
    overwrite(&cluster.nodes[0]).await;
    let (leader, follower) = cluster.isolate_follower().await;
    cluster.nodes[follower].snapshot_now().await.unwrap();
    overwrite(&cluster.nodes[leader]).await;
    cluster.purge_without(follower).await;

    cluster.disks[follower].set_free(DATA * 7 / 4);
    sleep(RETENTION_TICK).await;
    cluster.transport.heal();

    cluster.until_caught_up().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_frees_its_log_for_a_snapshot_of_more_data() {
    let cluster = Cluster::start(3, resource_limits(), None).await;
    for _ in 0..4 {
        overwrite(&cluster.nodes[0]).await;
    }
    let (leader, follower) = cluster.isolate_follower().await;
    cluster.nodes[leader].put(put("more", 1_000_000)).await.unwrap();
    cluster.purge_without(follower).await;

    // Plenty for its own data.
    let disk = &cluster.disks[follower];
    disk.set_free(disk.files_bytes() + DATA * 5 / 2);
    disk.space.counts_files.store(true, Ordering::Relaxed);
    sleep(RETENTION_TICK).await;
    cluster.transport.heal();

    cluster.until_caught_up().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn entries_for_followers_stay_until_writes_would_be_rejected() {
    let cluster = Cluster::start(3, ResourceLimits { log_bytes: 500_000, ..resource_limits() }, None).await;
    let leader = cluster.leader().await;
    let node = &cluster.nodes[leader];
    let disk = &cluster.disks[leader];
    disk.set_free(DATA * 7 / 4);
    overwrite(node).await;
    node.snapshot_now().await.unwrap();

    eventually!(node.progress().purged > 0, "the log is purged").await;
    sleep(RETENTION_TICK).await;
    let progress = node.progress();
    assert!(progress.purged + 3 <= progress.snapshot, "{progress:?}");

    disk.set_free(DATA);
    eventually!(node.progress().purged >= progress.snapshot, "those entries are purged, too").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn members_start_and_lead_without_space_to_replace_their_only_snapshot() {
    let mut cluster = Cluster::start(3, resource_limits(), None).await;
    let (leader, follower) = cluster.isolate_follower().await;
    cluster.nodes[leader].put(put("key", 10_000)).await.unwrap();
    cluster.purge_without(follower).await;

    let others = [leader, 3 - leader - follower];
    for index in others {
        let disk = &cluster.disks[index];
        disk.set_free(RESERVE / 2);
        eventually!(disk.snapshot_count() == 1, "one snapshot is left").await;

        // In the header, which a start reads.
        disk.snapshots.flip(&disk.snapshots.list().unwrap()[0], 30);
        disk.snapshots.set_full(true);
        cluster.restart(index, resource_limits()).await;
    }

    // The leader is asked for a snapshot that it does not have.
    cluster.transport.heal();
    eventually!(others.iter().any(|index| cluster.nodes[*index].leadership().is_leader), "a leader").await;
    sleep(RETENTION_TICK).await;
    for index in others {
        eventually!(cluster.nodes[index].linearize().await.is_ok(), "reads continue").await;
        eventually!(cluster.disks[index].snapshot_count() == 0, "the damaged file is removed").await;
    }

    for disk in &cluster.disks {
        disk.snapshots.set_full(false);
        disk.set_free(PLENTY);
    }
    cluster.until_caught_up().await;
    for node in &cluster.nodes {
        eventually!(node.store().newest_snapshot().is_some(), "a new snapshot").await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn without_a_reserve_no_space_is_kept_free() {
    let cluster = Cluster::start(1, ResourceLimits { reserve_bytes: 0, ..resource_limits() }, None).await;
    let node = &cluster.nodes[0];
    let disk = &cluster.disks[0];
    overwrite(node).await;
    node.store().flush().unwrap();

    disk.set_free(1);
    let measured = disk.space.measurements.load(Ordering::Relaxed);
    eventually!(disk.space.measurements.load(Ordering::Relaxed) > measured + 2, "the disk is measured").await;

    node.put(put("more", 10)).await.unwrap();
    assert_eq!(node.alarms(), []);
    assert_eq!(disk.space.reserved.load(Ordering::Relaxed), 0);
}
