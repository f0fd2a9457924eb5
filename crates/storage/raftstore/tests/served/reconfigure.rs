//! Membership changes that could lose the quorum, and members with new URLs.

use super::members::{self, Members};
use crate::fixtures::{self, TIMEOUT};
use pintle_raftstore::node::{Node, NodeError};
use pintle_testkit::eventually;
use tokio::time::timeout;

/// A URL on which nobody listens.
const NOWHERE: &str = "http://127.0.0.1:1";

async fn put(node: &Node, key: &str) {
    timeout(TIMEOUT, node.put(fixtures::put(key, "v"))).await.unwrap().unwrap();
}

/// Whether a member votes, according to `node`.
async fn votes(node: &Node, id: u64) -> bool {
    let members = node.members(true).await.unwrap();
    members.iter().any(|member| member.id == id && !member.is_learner)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_change_that_would_lose_the_quorum_is_rejected() {
    let mut members = Members::start(3).await;
    let leader = members.leader().await;
    let down = (leader + 1) % 3;
    let healthy = (leader + 2) % 3;
    let down_id = members.id(down);
    let healthy_id = members.id(healthy);
    let leader_id = members.id(leader);
    members.stop(down).await;

    let before = members.node(leader).members(true).await.unwrap();
    for index in [leader, healthy] {
        let node = members.node(index);
        for gone in [healthy_id, leader_id] {
            assert_eq!(node.remove_member(gone).await, Err(NodeError::Unhealthy));
        }
        for learner in [false, true] {
            let added = node.add_member(vec![NOWHERE.to_owned()], learner).await;
            assert_eq!(added, Err(NodeError::Unhealthy));
        }
    }
    assert_eq!(members.node(leader).members(true).await.unwrap(), before);
    put(members.node(healthy), "after").await;

    // The unreachable member can be removed, and then another can be added.
    members.node(healthy).remove_member(down_id).await.unwrap();
    let added = members.node(healthy).add_member(vec![NOWHERE.to_owned()], false).await.unwrap();
    put(members.node(healthy), "without the removed member").await;
    assert!(!votes(members.node(healthy), added).await);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn without_the_strict_check_only_impossible_changes_are_rejected() {
    let mut members = Members::start(3).await;
    let leader = members.leader().await;
    let down = (leader + 1) % 3;
    let healthy = (leader + 2) % 3;
    let healthy_id = members.id(healthy);
    members.stop(down).await;

    members.node(leader).set_strict_reconfig_check(false).await;
    assert_eq!(members.node(leader).remove_member(healthy_id).await, Err(NodeError::Unhealthy));
    members.node(leader).add_member(vec![NOWHERE.to_owned()], false).await.unwrap();
    put(members.node(leader), "after").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_single_member_keeps_its_quorum_until_the_second_one_has_joined() {
    let mut members = Members::start(1).await;
    let own = members.peer_urls()[0].clone();

    for bad in ["http://127.0.0.1", "http://127.0.0.1:2380/", "127.0.0.1:2380", "", "ftp://127.0.0.1:1"] {
        let result = members.node(0).add_member(vec![bad.to_owned()], false).await;
        assert_eq!(result, Err(NodeError::BadUrls), "{bad}");
    }
    let itself = members.node(0).add_member(vec![own.replace("http://", "HTTP://")], false).await;
    assert_eq!(itself, Err(NodeError::PeerUrlExists));

    let typo = members.node(0).add_member(vec![NOWHERE.to_owned()], false).await.unwrap();
    put(members.node(0), "with an unreachable second member").await;
    let second = members.node(0).add_member(vec!["http://127.0.0.1:2".to_owned()], false).await;
    assert_eq!(second, Err(NodeError::NotEnoughMembers), "the first one has not started");
    members.node(0).remove_member(typo).await.unwrap();

    let socket = members::socket("http").await;
    let added = members.node(0).add_member(vec![socket.url.clone()], false).await.unwrap();
    assert!(!votes(members.node(0), added).await);
    let index = members.join(socket).await;
    eventually!(votes(members.node(0), added).await).await;
    assert!(!members.node(index).is_learner());
    put(members.node(index), "by two").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_added_again_gets_a_new_id() {
    let members = Members::start(1).await;
    let node = members.node(0);
    let mut ids = Vec::new();
    // The clock of these members always shows the same second.
    for _ in 0..3 {
        let added = node.add_member(vec![NOWHERE.to_owned()], true).await.unwrap();
        node.remove_member(added).await.unwrap();
        ids.push(added);
    }

    ids.sort_unstable();
    ids.dedup();
    assert_eq!(ids.len(), 3, "{ids:x?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_can_move_to_a_new_url_without_an_election() {
    let mut members = Members::start(3).await;
    for index in 0..3 {
        members.announce(index).await;
    }

    let leader = members.leader().await;
    let moving = (leader + 1) % 3;
    let id = members.id(moving);
    let taken = members.peer_urls()[leader].clone();
    assert_eq!(members.node(leader).update_member(id, vec![taken]).await, Err(NodeError::PeerUrlExists));

    members.stop(moving).await;
    let socket = members::socket("http").await;
    let url = vec![socket.url.clone()];
    members.node(leader).update_member(id, url.clone()).await.unwrap();
    put(members.node(leader), "meanwhile").await;
    let term = members.node(leader).leadership().term;

    // Its stored membership is older than the update.
    members.restart_at(moving, socket).await;
    members.node(moving).announce("moved", vec!["http://other-client".to_owned()]).await.unwrap();
    timeout(TIMEOUT, members.node(moving).linearize()).await.unwrap().unwrap();
    assert_eq!(members.node(moving).revision(), members.node(leader).revision());
    assert_eq!(members.node(leader).leadership().term, term, "there was no election");

    let known = members.node(leader).members(true).await.unwrap();
    let member = &known.iter().find(|member| member.id == id).unwrap().member;
    assert_eq!((&member.peer_urls, member.name.as_str()), (&url, "moved"));
}
