//! A majority whose disks went back in time uses a term again, so different entries get the same term and index.

use super::members::Members;
use crate::copy_directory;
use crate::fixtures::{TIMEOUT, get, put, snapshot};
use pintle_raftstore::node::FatalError;
use pintle_testkit::eventually;
use tempfile::TempDir;
use tokio::time::timeout;

/// Starts the members 0 and 1, and lets them take turns until one leads in `term`.
async fn start_majority(members: &mut Members, term: u64) {
    members.restart(0).await;
    members.restart(1).await;
    loop {
        for index in 0..2 {
            eventually!(members.node(index).linearize().await).await;
        }
        let leader = members.leader().await;
        if members.node(leader).leadership().term >= term {
            return;
        }
        members.node(leader).move_leader(members.id(1 - leader)).await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_with_other_entries_of_the_same_term_stops() {
    let mut members = Members::start(3).await;
    members.node(0).put(put("key", "early")).await.unwrap();
    // This leaves room for a split vote.
    let term = members.node(0).leadership().term + 2;
    members.stop_all().await;
    let copies = TempDir::new().unwrap();
    let copy = |index: usize| copies.path().join(index.to_string());
    for index in 0..2 {
        copy_directory(&members.path(index), &copy(index));
    }

    start_majority(&mut members, term).await;
    members.restart(2).await;
    members.node(0).put(put("key", "lost")).await.unwrap();
    eventually!(members.node(2).linearize().await).await;
    snapshot(members.node(2)).await;
    let revision = members.node(2).revision();
    members.stop_all().await;

    for index in 0..2 {
        members.wipe(index).await;
        copy_directory(&copy(index), &members.path(index));
    }
    start_majority(&mut members, term).await;
    for _ in 0..5 {
        members.node(0).put(put("other", "value")).await.unwrap();
    }

    // The second round shows that a restart does not make the member forget.
    for _ in 0..2 {
        members.restart(2).await;
        let node = members.node(2);
        let request = get("key");
        let error = tokio::select! {
            Ok(read) = node.range(&request) => panic!("it has served {read:?}"),
            error = timeout(TIMEOUT, node.failure()) => error.unwrap(),
        };
        assert!(matches!(error, FatalError::Contradicted { .. }), "{error}");
        assert!(node.revision() <= revision, "it has applied entries of the others");
        members.stop(2).await;
    }
    members.node(0).put(put("key", "later")).await.unwrap();
}
