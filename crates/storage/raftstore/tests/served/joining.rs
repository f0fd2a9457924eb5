//! Adding, removing and replacing members.

use super::members::{self, Members};
use crate::fixtures::{self, count_keys, failure, get_all, options, snapshot, start_when_unlocked};
use pintle_raftstore::node::{Node, NodeError, StartError};
use pintle_raftstore::peers::{GrpcTransport, PeerTls};
use pintle_testkit::eventually;
use pintle_wire::etcdserverpb::PutRequest;

fn put(key: &str) -> PutRequest {
    fixtures::put(key, "v")
}

/// Removes a member as an operator would: after a timeout, whose outcome is unknown, it asks again.
async fn remove_until_known(node: &Node, id: u64) {
    eventually!(match node.remove_member(id).await {
        Ok(()) | Err(NodeError::MemberNotFound) => Ok(()),
        Err(error @ NodeError::Storage(_)) => Err(error),
        Err(error) => panic!("the removal is rejected: {error}"),
    })
    .await;
}

async fn keys(node: &Node) -> usize {
    count_keys(node, get_all()).await
}

/// Restarts a member with only its log, and waits for a leader.
async fn restart_without_state(members: &mut Members, index: usize) {
    members.stop(index).await;
    for part in ["state", "snapshots"] {
        std::fs::remove_dir_all(members.path(index).join(part)).unwrap();
    }

    members.restart(index).await;
    members.leader().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_added_member_gets_all_data_and_a_removed_one_is_gone() {
    let mut members = Members::start(3).await;
    for number in 0..20 {
        members.node(0).put(put(&format!("before-{number}"))).await.unwrap();
    }

    let socket = members::socket("http").await;
    let id = members.node(1).add_member(vec![socket.url.clone()], true).await.unwrap();
    let index = members.join(socket).await;
    assert_eq!(members.id(index), id);
    assert_eq!(members.node(index).identity().cluster, members.node(0).identity().cluster);
    members.node(0).put(put("after")).await.unwrap();

    // Promote the learner when it has caught up.
    eventually!({
        let Err(error) = members.node(2).promote_member(id).await else { return true };
        assert_eq!(
            error.to_string(),
            "etcdserver: can only promote a learner member which is in sync with leader"
        );
        false
    })
    .await;
    assert_eq!(keys(members.node(index)).await, 21);

    let gone = members.id(0);
    members.node(index).remove_member(gone).await.unwrap();
    members.stop(0).await;
    members.leader().await;
    members.node(index).put(put("without")).await.unwrap();
    let left: Vec<u64> =
        members.node(1).members(true).await.unwrap().iter().map(|member| member.id).collect();
    assert!(left.len() == 3 && left.contains(&id) && !left.contains(&gone), "{left:x?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_removed_member_stops_and_says_why() {
    let mut members = Members::start(5).await;
    let leader = members.leader().await;
    let others: Vec<usize> = (0..5).filter(|index| *index != leader).collect();

    // A stopped member learns it from the others when it starts.
    let stopped = others[0];
    let remaining = others[1];
    let gone = members.id(stopped);
    members.stop(stopped).await;
    remove_until_known(members.node(remaining), gone).await;
    let flags = options(&members.path(stopped), stopped, members.peer_urls());
    // On a busy machine, the response comes only after the start.
    let why = match start_when_unlocked(flags, &GrpcTransport::new(PeerTls::default()).unwrap()).await {
        Ok(node) => failure(&node).await,
        Err(error) => error.to_string(),
    };
    assert!(why.contains(&format!("member {gone:x} was removed")));

    // The same applies to the leader, which the others replace.
    let gone = members.id(leader);
    members.node(remaining).remove_member(gone).await.unwrap();
    assert!(failure(members.node(leader)).await.contains(&format!("member {gone:x} was removed")));

    // The remaining members continue.
    for index in [leader, stopped] {
        members.stop(index).await;
    }
    members.leader().await;
    members.node(remaining).put(put("left")).await.unwrap();
    assert_eq!(members.node(others[2]).members(true).await.unwrap().len(), 3);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_without_its_data_gets_it_from_the_others() {
    let mut members = Members::start(3).await;
    for index in 0..3 {
        members.announce(index).await;
    }
    members.node(0).put(put("key")).await.unwrap();

    let lost = 2;
    let old = members.id(lost);
    members.wipe(lost).await;

    // Only a majority without it can give it a new ID.
    members.stop(1).await;
    members.restart(lost).await;
    members.await_advice(lost, "waits for a majority").await;

    members.restart(1).await;
    members.await_rejoin(lost).await;
    assert_eq!(keys(members.node(lost)).await, 1);
    let listed = members.node(lost).members(true).await.unwrap();
    assert!(listed.len() == 3 && listed.iter().all(|member| member.id != old), "{listed:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_unknown_member_must_be_added_first() {
    let members = Members::start(1).await;
    let mut urls = members.peer_urls().to_vec();
    urls.push("http://127.0.0.1:1".to_owned());

    let mut options = options(&members.path(7), 1, &urls);
    options.existing = true;
    let result = Node::start(options, &GrpcTransport::new(PeerTls::default()).unwrap()).await;
    assert!(matches!(result, Err(StartError::NotAdded(_))), "{result:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_that_lost_its_state_fetches_a_snapshot() {
    let mut members = Members::start(3).await;
    for number in 0..10 {
        members.node(0).put(put(&format!("key-{number}"))).await.unwrap();
    }

    let lost = (members.leader().await + 1) % 3;
    members.node(lost).linearize().await.unwrap();
    // Two snapshots, so that the log is purged up to the older one.
    for round in 0..2 {
        for index in 0..3 {
            snapshot(members.node(index)).await;
        }
        members.node(0).put(put(&format!("round-{round}"))).await.unwrap();
        members.node(lost).linearize().await.unwrap();
    }
    eventually!(members.node(lost).progress().purged > 0).await;

    restart_without_state(&mut members, lost).await;
    assert_eq!(keys(members.node(lost)).await, 12);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_that_lost_its_state_finds_members_added_later() {
    let mut members = Members::start(3).await;
    members.node(0).put(put("key")).await.unwrap();
    let lost = (members.leader().await + 1) % 3;

    // In the end, its flags name none of the other members.
    for gone in [(lost + 1) % 3, (lost + 2) % 3] {
        let socket = members::socket("http").await;
        eventually!(members.node(lost).add_member(vec![socket.url.clone()], false).await).await;
        let new = members.join(socket).await;
        members.await_rejoin(new).await;
        eventually!(members.node(lost).remove_member(members.id(gone)).await).await;
        members.stop(gone).await;
    }

    for round in 0..2 {
        snapshot(members.node(lost)).await;
        eventually!(members.node(lost).put(put(&format!("round-{round}"))).await).await;
    }
    eventually!(members.node(lost).progress().purged > 0).await;

    restart_without_state(&mut members, lost).await;
    members.await_rejoin(lost).await;
    assert_eq!(keys(members.node(lost)).await, 3);
}
