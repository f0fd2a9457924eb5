//! Members that come back without their data directory, or with an older copy of it.

use super::members::{self, Members};
use crate::fixtures::{TIMEOUT, await_closed, count_keys, failure, get, options, put, start_when_unlocked};
use crate::{contents_below, copy_directory};
use pintle_raftstore::node::recovery::CONSENT_FILE;
use pintle_raftstore::node::{FatalError, Node, NodeError, Options, StartError};
use pintle_raftstore::peers::{GrpcTransport, PeerTls};
use pintle_raftstore::serve::Listener;
use pintle_testkit::eventually;
use pintle_wire::pintle::peer::change_membership_request::Change;
use pintle_wire::pintle::peer::{ChangeMembershipRequest, MemberPart, VoteRequest};
use pintle_wire::pintle::raft::Member;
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
    let transport = GrpcTransport::new(PeerTls::default()).unwrap();
    start_when_unlocked(options, &transport).await.unwrap_err()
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
    assert!(members.node(0).is_in_raft());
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
    let outdated = tokio::time::timeout(TIMEOUT, members.node(follower).failure()).await.unwrap();
    assert!(
        matches!(outdated, FatalError::Outdated { .. }) && outdated.is_repaired_by_restart(),
        "{outdated}"
    );

    // It remembers that, and no longer counts for the quorum.
    members.stop(follower).await;
    await_closed(&path).await;
    let before = contents_below(&path);
    let error = start_error(&members, follower, |_| {}).await;
    assert!(
        matches!(&error, StartError::Waiting(advice) if advice.contains("waits for a majority")),
        "{error}"
    );
    assert!(contents_below(&path) == before);

    // Only an empty directory needs a word from the operator.
    members.restart((leader + 2) % 3).await;
    members.restart_with(follower, is_not_told).await;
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

fn is_not_told(options: &mut Options) {
    options.replaces_lost_member = false;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_empty_directory_or_log_replaces_its_member_only_when_it_is_told_to_and_only_once() {
    let mut members = announced(3).await;
    let leader = members.leader().await;
    let lost = (leader + 1) % 3;
    let path = members.path(lost);
    members.node(leader).put(put("key", "kept")).await.unwrap();

    for emptied in [path.join("log"), path.clone(), path.join("log")] {
        let old = members.id(lost);
        members.stop(lost).await;
        await_closed(&path).await;
        let volume = tempfile::tempdir_in(path.parent().unwrap()).unwrap();
        fs::rename(&emptied, volume.path()).unwrap();

        fs::create_dir_all(&path).unwrap();
        fs::write(path.join("lock"), "").unwrap();
        let before = contents_below(&path);
        let error = start_error(&members, lost, is_not_told).await.to_string();
        assert!(error.contains("mount it") && error.contains(CONSENT_FILE), "{error}");
        assert!(contents_below(&path) == before);
        let listed = members.node(leader).members(true).await.unwrap();
        assert!(listed.iter().any(|member| member.id == old), "{listed:?}");

        fs::write(path.join(CONSENT_FILE), "").unwrap();
        members.restart_with(lost, is_not_told).await;
        members.await_rejoin(lost).await;
        members.announce_until_done(lost).await;
        assert_ne!(members.id(lost), old);
        assert_eq!(count_keys(members.node(lost), get("key")).await, 1);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_that_an_operator_has_removed_does_not_add_itself() {
    let mut members = announced(3).await;
    let leader = members.leader().await;
    let lost = (leader + 1) % 3;
    let old = members.id(lost);
    members.wipe(lost).await;
    members.node(leader).remove_member(old).await.unwrap();
    members.restart(lost).await;
    members.await_advice(lost, "The cluster has no member with the peer URLs").await;

    let new = members.node(leader).add_member(vec![members.peer_urls()[lost].clone()], false).await.unwrap();
    members.await_rejoin(lost).await;
    assert_eq!(members.id(lost), new);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_one_directory_can_claim_an_id() {
    let members = announced(3).await;
    let leader = members.node(members.leader().await);
    let peer_urls = vec![members::socket("http").await.url];
    let id = eventually!(leader.add_member(peer_urls.clone(), true).await).await;

    let is_accepted = async |claimant| {
        let member =
            Member { id, peer_urls: peer_urls.clone(), understands: 4, claimant, ..Member::default() };
        let request = ChangeMembershipRequest {
            change: Some(Change::Update(member)),
            updated: MemberPart::Attributes.into(),
        };
        leader.change_for_peer(request).await.unwrap().refused.is_empty()
    };
    assert_eq!([is_accepted(7).await, is_accepted(8).await, is_accepted(7).await], [true, false, true]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_that_has_restarted_itself_founds_no_cluster() {
    let mut members = announced(1).await;
    members.wipe(0).await;
    let is_restarted = |options: &mut Options| options.is_restarted = true;

    assert!(matches!(start_error(&members, 0, is_restarted).await, StartError::Waiting(_)));
    assert!(!members.path(0).exists());

    fs::create_dir(members.path(0)).unwrap();
    assert!(matches!(start_error(&members, 0, is_restarted).await, StartError::Waiting(_)));
    assert_eq!(crate::files_below(&members.path(0)), [members.path(0).join("lock")]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_process_with_copied_flags_does_not_replace_a_running_member() {
    let members = announced(3).await;
    let leader = members.leader().await;
    let follower = (leader + 1) % 3;

    let copied = options(&members.path(7), follower, members.peer_urls());
    let error = Node::start(copied, &GrpcTransport::new(PeerTls::default()).unwrap()).await.unwrap_err();
    assert!(error.to_string().contains("Peer URLs already exists"), "{error}");

    let listed = members.node(leader).members(true).await.unwrap();
    assert!(listed.iter().any(|member| member.id == members.id(follower)), "{listed:?}");
}
