//! A disk that blocks the thread of the log.

use super::disk_space::{Cluster, put, resource_limits};
use futures_util::future::join_all;
use pintle_raftstore::node::ResourceLimits;
use pintle_testkit::eventually;
use std::sync::atomic::Ordering;

/// Write speed in bytes per second.
const SPEED: u64 = 1 << 30;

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

    cluster.disks[0].log_writes.hangs.store(false, Ordering::Relaxed);
    eventually!(
        node.disk_stall().is_none() && node.put(put("after", 1)).await.is_ok(),
        "the member recovers"
    )
    .await;
}
