//! Disks that stop completing writes.

use super::disk_space::{Cluster, put, resource_limits};
use futures_util::future::join_all;
use pintle_raftstore::node::{NodeError, ResourceLimits};
use pintle_raftstore::raft::DiskStall;
use pintle_testkit::eventually;
use std::sync::atomic::Ordering;

/// Write speed in bytes per second.
const SPEED: u64 = 1 << 30;

/// Makes the disk of a member hang, and waits until the member reports it.
async fn stall(cluster: &Cluster, index: usize, writer: usize) {
    cluster.disks[index].log_writes.hangs.store(true, Ordering::Relaxed);
    // Whether it succeeds depends on the other disks.
    drop(cluster.nodes[writer].put(put("stalled", 1)).await);
    eventually!(cluster.nodes[index].disk_stall() == Some(DiskStall::Log), "the stall is noticed").await;
}

async fn recover(cluster: &Cluster, index: usize) {
    cluster.disks[index].log_writes.hangs.store(false, Ordering::Relaxed);
    let node = &cluster.nodes[index];
    eventually!(
        node.disk_stall().is_none() && node.put(put("after", 1)).await.is_ok(),
        "the member recovers"
    )
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_whose_disk_hangs_resigns() {
    let cluster = Cluster::start(3, resource_limits(), Some(SPEED)).await;
    let old = cluster.leader().await;
    let old_id = cluster.nodes[old].identity().member;
    let other = &cluster.nodes[(old + 1) % 3];
    stall(&cluster, old, old).await;

    eventually!(other.leadership().leader.is_some_and(|id| id != old_id), "another member leads").await;
    eventually!(other.put(put("key", 1)).await.is_ok(), "writes continue").await;
    eventually!(cluster.nodes[old].is_lagging(), "clients are sent away").await;
    assert_eq!(cluster.nodes[old].put(put("key", 1)).await, Err(NodeError::NotServing));
    recover(&cluster, old).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_whose_disk_hangs_rejects_clients_and_entries() {
    let cluster = Cluster::start(3, resource_limits(), Some(SPEED)).await;
    let leader = cluster.leader().await;
    let follower = (leader + 1) % 3;
    stall(&cluster, follower, leader).await;

    assert_eq!(cluster.nodes[follower].put(put("key", 1)).await, Err(NodeError::NotServing));
    assert!(!cluster.nodes[follower].follows_leader());
    let last = cluster.nodes[follower].progress().last;
    eventually!(cluster.nodes[leader].put(put("key", 1)).await.is_ok(), "writes continue").await;
    assert_eq!(cluster.nodes[follower].progress().last, last);
    recover(&cluster, follower).await;
}

/// On one thread, which a full queue of the log must not block.
#[tokio::test]
async fn a_single_member_whose_disk_hangs_still_serves_reads() {
    let log = pintle_raftstore::log::Options { queue: 1, ..resource_limits().log };
    let cluster = Cluster::start(1, ResourceLimits { log, ..resource_limits() }, Some(SPEED)).await;
    let node = &cluster.nodes[0];
    cluster.disks[0].log_writes.hangs.store(true, Ordering::Relaxed);

    let writes = (0..5).map(|number| async move {
        tokio::time::sleep(number * std::time::Duration::from_millis(20)).await;
        node.put(put("key", 1)).await
    });
    assert!(join_all(writes).await.iter().all(Result::is_err));
    eventually!(node.disk_stall().is_some(), "the stall is noticed").await;
    assert!(node.leadership().is_leader && !node.is_lagging());
    node.linearize().await.unwrap();
    recover(&cluster, 0).await;
}
