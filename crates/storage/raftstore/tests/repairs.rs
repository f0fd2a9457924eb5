//! Damage that the simulation can't cause: a sync that blocks its thread, and a deleted directory.

use crate::fixtures::{in_process_options, put, snapshot, wait_until_voting};
use pintle_fakedisk::Disk;
use pintle_raftstore::node::{Node, Part};
use pintle_raftstore::peers::InProcessTransport;
use pintle_testkit::eventually;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// Starts one of three members.
async fn start(index: usize, disk: &Disk, transport: &InProcessTransport) -> Node {
    let mut options = in_process_options(Path::new(""), index, 3);
    options.resource_limits.log.segment_bytes = 1 << 16;
    // So the log has the only copy of the last writes.
    options.resource_limits.store.write_after = std::time::Duration::from_secs(3600);

    let node = Node::start_at(Arc::new(disk.clone()), options, transport).await.unwrap();
    transport.join(node.clone());
    node
}

#[tokio::test(flavor = "multi_thread")]
async fn no_entry_reaches_the_state_database_or_a_snapshot_before_the_log_has_synced_it() {
    let transport = InProcessTransport::default();
    let disks: [Disk; 3] = Default::default();
    let mut nodes = Vec::new();
    for (index, disk) in disks.iter().enumerate() {
        nodes.push(start(index, disk, &transport).await);
    }
    for node in &nodes {
        wait_until_voting(node).await;
    }
    let slow = eventually!(nodes.iter().position(|node| node.leadership().is_leader)).await;
    let (node, disk) = (&nodes[slow], &disks[slow]);
    node.put(put("early", "1")).await.unwrap();

    // The followers commit the entry, and the leader applies it.
    disk.log_writes.hangs.store(true, Ordering::Relaxed);
    node.put(put("precious", "1")).await.unwrap();
    let store = Arc::clone(node.store());
    let flushing = tokio::task::spawn_blocking(move || (store.flush(), store.snapshot()));
    tokio::time::sleep(std::time::Duration::from_millis(500)).await;
    let after_power_cut = Disk { volume: disk.volume.after_crash(None), ..disk.after_power_loss(|| false) };

    disk.log_writes.hangs.store(false, Ordering::Relaxed);
    let (flushed, snapshot) = flushing.await.unwrap();
    assert!(flushed.is_ok() && snapshot.is_ok());
    transport.leave(node.identity().member);
    node.stop().await;
    assert_eq!(start(slow, &after_power_cut, &transport).await.identity(), node.identity());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_running_member_replaces_a_deleted_directory_of_snapshots() {
    let directory = tempfile::tempdir().unwrap();
    let mut options = in_process_options(directory.path(), 0, 1);
    options.resource_limits.scrub_rest = std::time::Duration::from_millis(100);
    let snapshots = directory.path().join("snapshots");
    let node = Node::start(options, &InProcessTransport::default()).await.unwrap();
    eventually!(node.put(put("early", "1")).await.is_ok()).await;
    snapshot(&node).await;

    std::fs::rename(&snapshots, directory.path().join("deleted")).unwrap();
    eventually!(node.repairs(Part::Snapshot) > 0).await;
    eventually!(!pintle_testkit::visible_entries(&snapshots).is_empty()).await;
    node.stop().await;
}
