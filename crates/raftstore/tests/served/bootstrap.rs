//! First start of a cluster: new members initialize it, and a member that lost its data directory does not
//! vote.

use super::members::Members;
use pintle_raftstore::node::Node;
use pintle_wire::etcdserverpb::{PutRequest, RangeRequest};
use pintle_wire::pintle::peer::VoteRequest;
use std::time::Duration;
use tokio::time::timeout;

const SOON: Duration = Duration::from_secs(60);

async fn put(node: &Node, key: &'static str) {
    let request = PutRequest { key: key.into(), value: "v".into(), ..PutRequest::default() };
    node.put(request).await.unwrap();
}

async fn has(node: &Node, key: &'static str) -> bool {
    let request = RangeRequest { key: key.into(), ..RangeRequest::default() };
    !node.range(&request).await.unwrap().kvs.is_empty()
}

async fn announce_all(members: &Members) {
    for (index, member) in members.running.iter().enumerate() {
        let node = &member.as_ref().unwrap().node;
        node.announce(&index.to_string(), vec![format!("http://client-{index}")]).await.unwrap();
    }

    // A majority suffices for an announcement, but each member must know all of them.
    for member in members.running.iter().flatten() {
        member.node.linearize().await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_that_lost_its_data_does_not_vote_even_if_it_starts_first() {
    let mut members = Members::start(3).await;
    announce_all(&members).await;
    // Two of three members have the write. With the votes of the other two it could be lost.
    let lost = 2;
    let behind = (members.leader().await + 1) % 3;
    let (lost, behind) = if behind == lost { (1, behind) } else { (lost, behind) };
    members.stop(behind).await;
    members.leader().await;
    put(members.node(lost), "key").await;
    for index in 0..3 {
        members.stop(index).await;
    }
    std::fs::remove_dir_all(members.path(lost)).unwrap();

    members.restart(lost).await;
    let result = members.node(lost).vote_for_peer(VoteRequest::default()).await;
    assert!(result.unwrap_err().to_string().contains("does not vote"));
    // There is no leader while only the member that lags could become one.
    members.restart(behind).await;
    let why = timeout(SOON, members.node(lost).failure()).await.unwrap();
    let id = members.node(lost).identity().member;
    assert!(why.contains(&format!("member {id:x} has been in this cluster before")), "{why}");
    assert!(!members.node(behind).leadership().is_leader);
    members.stop(lost).await;
    let last = 3 - lost - behind;
    members.restart(last).await;
    members.leader().await;
    assert!(has(members.node(behind), "key").await);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_that_starts_late_is_accepted_by_the_leader_and_votes() {
    let mut members = Members::start(3).await;
    let late = (members.leader().await + 1) % 3;
    members.stop(late).await;
    // It has not announced its client URLs, like a member that never started.
    std::fs::remove_dir_all(members.path(late)).unwrap();
    members.leader().await;
    put(members.node((late + 1) % 3), "key").await;
    members.restart(late).await;
    timeout(SOON, members.node(late).announce("late", vec!["http://client".to_owned()]))
        .await
        .unwrap()
        .unwrap();
    assert!(has(members.node(late), "key").await);
    // It votes now, otherwise the last two would have no quorum.
    let leader = members.leader().await;
    let stopped = if leader == late { (late + 1) % 3 } else { leader };
    members.stop(stopped).await;
    members.leader().await;
    put(members.node(late), "other").await;
    // It remembers this after a restart, without the other members.
    let other = 3 - late - stopped;
    members.stop(other).await;
    members.stop(late).await;
    members.restart(late).await;
    timeout(SOON, members.node(late).announce("late", vec!["http://client".to_owned()]))
        .await
        .unwrap()
        .unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn two_members_without_data_do_not_initialize_a_cluster_while_the_third_may_have_data() {
    let mut members = Members::start(3).await;
    announce_all(&members).await;
    let leader = members.leader().await;
    put(members.node(leader), "key").await;
    for index in 0..3 {
        members.stop(index).await;
    }
    let lost = (leader + 1) % 3;
    let empty = (leader + 2) % 3;
    for index in [lost, empty] {
        std::fs::remove_dir_all(members.path(index)).unwrap();
        members.restart(index).await;
    }
    // Long enough for elections, if there were any.
    tokio::time::sleep(3 * super::members::STABLE.election).await;
    for index in [lost, empty] {
        assert_eq!(members.node(index).leadership().leader, None);
        assert_eq!(members.node(index).progress().last, 0);
    }
    members.restart(leader).await;
    // It knows them, and none of its data is erased.
    for index in [lost, empty] {
        let why = timeout(SOON, members.node(index).failure()).await.unwrap();
        assert!(why.contains("has been in this cluster before"), "{why}");
    }
    let request = RangeRequest { key: "key".into(), serializable: true, ..RangeRequest::default() };
    assert_eq!(members.node(leader).range(&request).await.unwrap().kvs.len(), 1);
}
