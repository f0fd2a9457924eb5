//! Snapshots streamed to clients, and the snapshot files of a member.

use super::backups::backup_of;
use super::members::Members;
use crate::fixtures::{get, put, txn};
use futures_util::{StreamExt, stream};
use pintle_testkit::eventually;
use pintle_testkit::random::Rng;
use pintle_wire::etcdserverpb::request_op::Request;
use pintle_wire::pintle::peer::{InstallSnapshotRequest, SnapshotHead, SnapshotPart};
use pintle_wire::pintle::raft::{LogId, Vote};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Returns the snapshot files of a member, oldest first.
fn snapshots(member: &Path) -> Vec<PathBuf> {
    let mut files = crate::files_below(&member.join("snapshots"));
    files.retain(|path| path.extension().is_some_and(|end| end == "snapshot"));
    files
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_backup_writes_nothing_to_the_members_disk() {
    let members = Members::start(1).await;
    let mut rng = Rng::new(1);
    for number in 0..40 {
        members.node(0).put(put(&format!("key-{number}"), rng.bytes(100_000))).await.unwrap();
    }

    let backup = backup_of(&members.client_urls()[0]).await;
    assert!(backup.len() > 40 * 100_000 && backup.len() % 512 == 32, "{} bytes", backup.len());
    assert_eq!(snapshots(&members.path(0)), Vec::<PathBuf>::new());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_interrupted_transfer_is_removed_once_its_entries_are_applied() {
    let members = Members::start(1).await;
    let node = members.node(0);
    let files = || pintle_testkit::visible_entries(&members.path(0).join("snapshots")).len();
    let last = LogId { term: 1, index: node.progress().applied + 20 };
    let head = SnapshotHead { last: Some(last), bytes: 1000, ..SnapshotHead::default() };
    let part = SnapshotPart { head: Some(head), ..SnapshotPart::default() };
    let first =
        InstallSnapshotRequest { vote: Some(Vote { term: 1, node: 1, committed: true }), part: Some(part) };

    node.install_snapshot_for_peer(stream::iter([Ok(first)]).boxed()).await.unwrap();
    assert_eq!(files(), 1);

    while node.progress().applied < last.index {
        node.put(put("key", "1")).await.unwrap();
    }
    eventually!(files() == 0, "the received part is removed").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_snapshot_is_due_only_for_the_entries_after_the_last_one() {
    let mut members = Members::start(1).await;
    members.stop(0).await;
    members.restart_with(0, |options| options.resource_limits.log_bytes = 1 << 20).await;
    let node = members.node(0);
    // Reads in a transaction make the log grow, and not the state.
    let read = get(&"k".repeat(600_000));
    let large = txn([Request::RequestRange(read), Request::RequestPut(put("key", "1"))]);

    for round in 1..=2 {
        let before = node.progress().snapshot;
        node.txn(large.clone()).await.unwrap();
        // Longer than the interval between checks.
        tokio::time::sleep(Duration::from_millis(1500)).await;
        assert_eq!(node.progress().snapshot, before, "round {round}");

        node.txn(large.clone()).await.unwrap();
        eventually!(node.progress().snapshot > before, "a snapshot").await;
    }

    eventually!(node.progress().purged > 0, "the log is purged").await;
    assert!(
        node.progress().purged + 2 <= node.progress().snapshot,
        "the entries between the snapshots are kept"
    );
}
