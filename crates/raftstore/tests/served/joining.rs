//! Adding, removing and replacing members.

use super::members::{self, Members, options};
use pintle_raftstore::node::{Node, StartError};
use pintle_raftstore::peers::{GrpcTransport, PeerTls};
use pintle_testkit::eventually;
use pintle_wire::etcdserverpb::{PutRequest, RangeRequest};

fn put(key: &str) -> PutRequest {
    PutRequest { key: key.to_owned().into(), value: "v".into(), ..PutRequest::default() }
}

async fn keys(node: &Node) -> usize {
    let all = RangeRequest { key: vec![0].into(), range_end: vec![0].into(), ..RangeRequest::default() };
    node.range(&all).await.unwrap().kvs.len()
}

/// Makes a node write a snapshot of its applied state and waits for it.
async fn snapshot(node: &Node) {
    let applied = node.progress().applied;
    node.snapshot_now().await.unwrap();
    eventually!(node.progress().snapshot >= applied).await;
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
    assert_eq!(members.node(index).identity().member, id);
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
    let gone = members.node(0).identity().member;
    members.node(index).remove_member(gone).await.unwrap();
    members.stop(0).await;
    members.leader().await;
    members.node(index).put(put("without")).await.unwrap();
    let left: Vec<u64> =
        members.node(1).members(true).await.unwrap().iter().map(|member| member.id).collect();
    assert!(left.len() == 3 && left.contains(&id) && !left.contains(&gone), "{left:x?}");
}

/// Waits until a node stops because of an error and returns the error.
async fn end_of(node: &Node) -> String {
    tokio::time::timeout(std::time::Duration::from_secs(60), node.failure()).await.unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_removed_member_stops_and_says_why() {
    let mut members = Members::start(5).await;
    let leader = members.leader().await;
    let others: Vec<usize> = (0..5).filter(|index| *index != leader).collect();
    let id = |members: &Members, index: usize| members.node(index).identity().member;
    // A stopped member learns it from the others when it starts.
    let stopped = others[0];
    let asked = others[1];
    let gone = id(&members, stopped);
    members.stop(stopped).await;
    members.node(asked).remove_member(gone).await.unwrap();
    members.restart(stopped).await;
    assert!(end_of(members.node(stopped)).await.contains(&format!("member {gone:x} was removed")));
    // The same applies to the leader, which the others replace.
    let gone = id(&members, leader);
    members.node(asked).remove_member(gone).await.unwrap();
    assert!(end_of(members.node(leader)).await.contains(&format!("member {gone:x} was removed")));
    // The remaining members continue.
    for index in [leader, stopped] {
        members.stop(index).await;
    }
    members.leader().await;
    members.node(asked).put(put("left")).await.unwrap();
    assert_eq!(members.node(others[2]).members(true).await.unwrap().len(), 3);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_without_its_data_must_be_added_again() {
    let mut members = Members::start(3).await;
    for index in 0..3 {
        members.node(index).announce(&index.to_string(), vec!["http://client".to_owned()]).await.unwrap();
    }
    members.node(0).put(put("key")).await.unwrap();
    let lost = 2;
    let old = members.node(lost).identity().member;
    members.stop(lost).await;
    std::fs::remove_dir_all(members.path(lost)).unwrap();
    let remote = GrpcTransport::new(PeerTls::default()).unwrap();
    let result = Node::start(options(&members.path(lost), lost, members.peer_urls()), &remote).await;
    assert!(matches!(result, Err(StartError::LostDataDir { member }) if member == old), "{result:?}");
    assert!(!members.path(lost).join("member.json").exists(), "nothing is written");
    members.leader().await;
    members.node(0).remove_member(old).await.unwrap();
    let socket = members::socket("http").await;
    let id = members.node(0).add_member(vec![socket.url.clone()], false).await.unwrap();
    assert_ne!(id, old);
    let index = members.join(socket).await;
    members.leader().await;
    assert_eq!(keys(members.node(index)).await, 1);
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
    members.stop(lost).await;
    for part in ["state", "snapshots"] {
        std::fs::remove_dir_all(members.path(lost).join(part)).unwrap();
    }
    members.restart(lost).await;
    members.leader().await;
    assert_eq!(keys(members.node(lost)).await, 12);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_that_lost_its_state_finds_members_added_later() {
    let mut members = Members::start(3).await;
    members.node(0).put(put("key")).await.unwrap();
    let leader = members.leader().await;
    let gone = (leader + 1) % 3;
    let lost = (leader + 2) % 3;
    let id = members.node(gone).identity().member;
    members.node(leader).remove_member(id).await.unwrap();
    members.stop(gone).await;
    let socket = members::socket("http").await;
    members.node(leader).add_member(vec![socket.url.clone()], false).await.unwrap();
    let new = members.join(socket).await;
    members.node(lost).linearize().await.unwrap();
    for round in 0..2 {
        snapshot(members.node(lost)).await;
        members.node(leader).put(put(&format!("round-{round}"))).await.unwrap();
        members.node(lost).linearize().await.unwrap();
    }
    eventually!(members.node(lost).progress().purged > 0).await;
    // No member has a snapshot yet, and only the new one is running to create one.
    members.node(new).linearize().await.unwrap();
    members.stop(leader).await;
    members.stop(lost).await;
    for part in ["state", "snapshots"] {
        std::fs::remove_dir_all(members.path(lost).join(part)).unwrap();
    }
    members.restart(lost).await;
    members.leader().await;
    assert_eq!(keys(members.node(lost)).await, 3);
}
