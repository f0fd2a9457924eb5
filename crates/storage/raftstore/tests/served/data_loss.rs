//! Members that come back without their data directory, or with an older copy of it.

use super::members::{self, Members};
use crate::copy_directory;
use crate::fixtures::{TIMEOUT, count_keys, failure, get, options, put};
use pintle_raftstore::node::{FatalError, Node, NodeError, Options, StartError};
use pintle_raftstore::peers::{GrpcTransport, PeerTls};
use pintle_raftstore::serve::Listener;
use pintle_testkit::eventually;
use pintle_wire::pintle::peer::VoteRequest;
use std::fs;
use std::time::Duration;

/// Sets the flags with which member 0 has founded its cluster.
fn as_founder(options: &mut Options) {
    options.members.retain(|name, _| name == "0");
}

/// Starts one member, and adds others until there are `count` voters.
async fn grown(count: usize) -> Members {
    let mut members = Members::start(1).await;
    members.announce_until_done(0).await;
    for _ in 1..count {
        let socket = members::socket("http").await;
        add_member(&members, &socket, false).await;
        let index = members.join(socket).await;
        members.announce_until_done(index).await;
        let all_vote =
            async || members.node(0).members(true).await.unwrap().iter().all(|member| !member.is_learner);
        eventually!(all_vote().await, "the new member votes").await;
    }
    members.node(0).put(put("key", "old")).await.unwrap();
    members
}

/// On a busy machine, the leader may take a member for unreachable, and reject the change.
async fn add_member(members: &Members, socket: &Listener, is_learner: bool) {
    let is_added = async || match members.node(0).add_member(vec![socket.url.clone()], is_learner).await {
        Err(NodeError::Unhealthy) => false,
        result => result.map(|_| true).unwrap(),
    };
    eventually!(is_added().await, "the member is added").await;
}

async fn start_error(members: &Members, index: usize, change: impl FnOnce(&mut Options)) -> StartError {
    let mut options = options(&members.path(index), index, members.peer_urls());
    change(&mut options);
    Node::start(options, &GrpcTransport::new(PeerTls::default()).unwrap()).await.unwrap_err()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_wiped_founder_does_not_found_a_second_cluster() {
    let mut members = grown(3).await;
    members.wipe(0).await;
    members.leader().await;

    let with_long_delay = |options: &mut Options| {
        as_founder(options);
        options.timeouts.election = TIMEOUT;
    };
    members.restart_with(0, with_long_delay).await;
    assert!(failure(members.node(0)).await.contains("has been in this cluster before"));
    assert_eq!(members.node(0).leadership().leader, None);
    assert_eq!(members.node(0).progress().last, 0);

    // It remembers that when nobody contacts it.
    members.stop_all().await;
    assert!(matches!(
        start_error(&members, 0, as_founder).await,
        StartError::Refused(FatalError::LostDataDir { .. })
    ));
}

/// The first vote request can come later than the founder waits, and a learner sends none.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_wiped_founder_is_contacted_before_any_election() {
    const ELECTION: Duration = Duration::from_secs(2);
    let mut members = grown(1).await;
    let socket = members::socket("http").await;
    members.node(0).add_member(vec![socket.url.clone()], true).await.unwrap();
    let learner = members.join(socket).await;
    members.announce_until_done(learner).await;

    members.stop(learner).await;
    let with_long_timeout = |options: &mut Options| {
        options.existing = true;
        options.timeouts.election = ELECTION;
    };
    members.restart_with(learner, with_long_timeout).await;
    members.node(learner).linearize().await.unwrap();

    members.wipe(0).await;
    let with_same_timeout = |options: &mut Options| {
        as_founder(options);
        options.timeouts.election = ELECTION;
    };
    members.restart_with(0, with_same_timeout).await;

    assert!(failure(members.node(0)).await.contains("has been in this cluster before"));
    assert_eq!(members.node(0).progress().last, 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_second_cluster_stops_when_the_first_one_contacts_it() {
    let mut members = grown(2).await;
    members.stop(1).await;
    members.wipe(0).await;
    members.restart_with(0, as_founder).await;
    members.node(0).put(put("key", "new")).await.unwrap();
    let revision = members.node(0).revision();

    members.restart(1).await;
    assert!(failure(members.node(0)).await.contains("has founded a cluster of its own"));

    // An operator can decide for its data.
    members.stop(1).await;
    members.stop(0).await;
    members.restart_with(0, as_founder).await;
    members.node(0).put(put("key", "kept")).await.unwrap();
    assert_eq!(members.node(0).revision(), revision + 1);
}

/// Earlier releases have left `unproven` in the data directory of a founder.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_founder_of_an_earlier_release_starts_with_the_flags_of_its_grown_cluster() {
    let mut members = grown(2).await;
    members.stop(0).await;
    let path = members.path(0).join("member.json");
    #[expect(clippy::disallowed_types, reason = "this crate has no other document type")]
    let current: serde_json::Value = serde_json::from_slice(&fs::read(&path).unwrap()).unwrap();
    let fields =
        ["format", "cluster", "member", "token"].map(|name| format!(r#""{name}": {}"#, current[name]));
    fs::write(&path, format!(r#"{{"unproven": true, {}}}"#, fields.join(", "))).unwrap();

    members.restart(0).await;
    eventually!(members.node(0).put(put("key", "new")).await.is_ok(), "both members accept a write").await;
    assert!(!members.node(0).is_excluded());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_unproven_member_does_not_vote_when_its_flags_say_that_it_was_added() {
    let mut members = Members::start(3).await;
    members.stop_all().await;
    members.wipe(0).await;
    members.restart(0).await;
    members.stop(0).await;

    members.restart_with(0, |options| options.existing = true).await;
    let rejected = members.node(0).vote_for_peer(VoteRequest::default()).await.unwrap_err();
    assert!(rejected.to_string().contains("does not vote"), "{rejected}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_wiped_member_does_not_take_its_old_id_from_a_member_that_is_behind() {
    let mut members = grown(3).await;
    let socket = members::socket("http").await;
    add_member(&members, &socket, true).await;
    members.node(2).linearize().await.unwrap();
    members.stop(2).await;
    let added = members.join(socket).await;
    members.announce_until_done(added).await;

    members.wipe(added).await;
    members.stop(1).await;
    members.stop(0).await;

    members.restart(2).await;
    members.restart_with(added, |options| options.existing = true).await;
    members.await_advice(added, "waits for a majority").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_with_an_older_copy_of_its_data_restarts_and_recovers() {
    let mut members = Members::start(3).await;
    for index in 0..3 {
        members.announce_until_done(index).await;
    }
    let leader = members.leader().await;
    let follower = (leader + 1) % 3;
    let path = members.path(follower);
    let copy = path.with_extension("copy");
    members.stop(follower).await;
    copy_directory(&path, &copy);

    // This write needs the follower.
    members.restart(follower).await;
    members.node(follower).linearize().await.unwrap();
    members.stop((leader + 2) % 3).await;
    members.node(leader).put(put("key", "acknowledged")).await.unwrap();
    members.wipe(follower).await;
    fs::rename(&copy, &path).unwrap();

    members.restart(follower).await;
    let old = members.id(follower);
    members.await_advice(follower, "empty or outdated").await;

    // It remembers that, and no longer counts for the quorum.
    members.stop(follower).await;
    members.restart(follower).await;
    members.await_advice(follower, "waits for a majority").await;

    members.restart((leader + 2) % 3).await;
    members.await_rejoin(follower).await;
    assert_ne!(members.id(follower), old);
    assert_eq!(count_keys(members.node(follower), get("key")).await, 1);
}

async fn announced(count: usize) -> Members {
    let members = Members::start(count).await;
    for index in 0..count {
        members.announce_until_done(index).await;
    }
    members
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_that_may_not_replace_itself_waits_for_the_operator() {
    let mut members = announced(3).await;
    let leader = members.leader().await;
    let lost = (leader + 1) % 3;
    let old = members.id(lost);
    members.wipe(lost).await;
    members.restart_with(lost, |options| options.replaces_lost_member = false).await;
    members.await_advice(lost, &format!("pintle ctl member remove {old:x}")).await;

    // A member that the operator has removed does not add itself, whatever its flags allow.
    members.node(leader).remove_member(old).await.unwrap();
    members.stop(lost).await;
    members.restart(lost).await;
    members.await_advice(lost, "the cluster has no member with the peer URLs").await;

    let new = members.node(leader).add_member(vec![members.peer_urls()[lost].clone()], false).await.unwrap();
    members.await_rejoin(lost).await;
    assert_eq!(members.id(lost), new);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_process_with_copied_flags_does_not_replace_a_running_member() {
    let members = announced(3).await;
    let leader = members.leader().await;
    let follower = (leader + 1) % 3;

    let copied = options(&members.path(7), follower, members.peer_urls());
    let second = Node::start(copied, &GrpcTransport::new(PeerTls::default()).unwrap()).await.unwrap();
    eventually!(second.recovery_status().is_some_and(|status| status.contains("Peer URLs already exists")))
        .await;
    second.stop().await;

    let listed = members.node(leader).members(true).await.unwrap();
    assert!(listed.iter().any(|member| member.id == members.id(follower)), "{listed:?}");
}
