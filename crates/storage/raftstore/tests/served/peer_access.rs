//! Authorization of peers: a certificate of the right CA is not sufficient.

use super::members::{Members, Tls};
use super::pki::Pki;
use crate::fixtures::TIMEOUT;
use pintle_raftstore::node::FatalError;
use pintle_raftstore::peers::{GrpcTransport, PeerTls};
use pintle_raftstore::raft::{Member, Peer, PeerError, Rejection, Transport};
use pintle_raftstore::serve::AllowedClients;
use pintle_testkit::pki::Authority;
use pintle_wire::pintle::peer::{
    ChangeMembershipRequest, HashRequest, ProposeRequest, ReadIndexRequest, VoteRequest,
    change_membership_request::Change,
};
use pintle_wire::pintle::raft::{LogId, Vote};
use std::sync::Arc;

/// Connects to the member at `index` as member `from`.
fn connect(members: &Members, from: u64, index: usize) -> Arc<dyn Peer> {
    let identity = members.node(index).identity();
    let remote = GrpcTransport::new(PeerTls::default()).unwrap();
    let member = Member { peer_urls: vec![members.peer_urls()[index].clone()], ..Member::default() };
    remote.peers(identity.cluster, from).peer(identity.member, &member)
}

fn is_rejected_as_non_member<T>(result: Result<T, PeerError>) -> bool {
    let Err(PeerError::Rejected(Rejection::PermissionDenied(why))) = result else { return false };
    why.contains("is not in this cluster")
}

async fn assert_rejected(peer: &dyn Peer, from: u64) {
    assert!(is_rejected_as_non_member(peer.propose(ProposeRequest { command: "anything".into() }).await));
    assert!(is_rejected_as_non_member(peer.read_index(ReadIndexRequest::default()).await));
    assert!(is_rejected_as_non_member(peer.hash(HashRequest { revision: 0 }).await));
    assert!(is_rejected_as_non_member(peer.read_history(Default::default()).await));

    let change = ChangeMembershipRequest { change: Some(Change::Remove(1)), ..Default::default() };
    assert!(is_rejected_as_non_member(peer.change_membership(change).await));

    let vote = Some(Vote { term: 1 << 40, node: from, committed: false });
    let last = Some(LogId { term: 1 << 40, index: 1 << 40 });
    assert!(is_rejected_as_non_member(peer.vote(VoteRequest { vote, last, ..VoteRequest::default() }).await));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn removed_and_unknown_members_are_rejected_with_a_reason() {
    let mut members = Members::start(3).await;
    let leader = members.leader().await;
    let gone = (leader + 1) % 3;
    let removed = members.id(gone);
    members.stop(gone).await;
    // The first request leaves a stream open, and the second one uses that.
    let connected = connect(&members, removed, leader);
    for _ in 0..2 {
        assert!(connected.read_index(ReadIndexRequest::default()).await.is_ok());
    }

    members.node(leader).remove_member(removed).await.unwrap();
    assert!(is_rejected_as_non_member(connected.read_index(ReadIndexRequest::default()).await));
    for index in [leader, (leader + 2) % 3] {
        let term = members.node(index).leadership().term;
        for from in [removed, 0xabc] {
            assert_rejected(&*connect(&members, from, index), from).await;
        }
        assert_eq!(members.node(index).leadership().term, term);
        let known = connect(&members, removed, index).members().await.unwrap();
        assert!(known.members.iter().all(|member| member.id != removed), "it can learn that it was removed");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_member_can_vote_for_another() {
    let members = Members::start(3).await;
    let leader = members.leader().await;
    let sender = members.id((leader + 1) % 3);
    let candidate = members.id((leader + 2) % 3);

    let vote = Some(Vote { term: 1 << 40, node: candidate, committed: false });
    let result = connect(&members, sender, leader).vote(VoteRequest { vote, ..VoteRequest::default() }).await;
    assert!(matches!(result, Err(PeerError::Rejected(Rejection::Invalid(_)))), "{result:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_without_a_certificate_logs_the_missing_flags() {
    let tls = Tls { pki: Pki::new(&Authority::generate()), members: AllowedClients::Any };
    let members = Members::start_with_tls(1, tls).await;
    let remote = GrpcTransport::new(members.pki().client(None)).unwrap();
    let member = Member { peer_urls: members.peer_urls().to_vec(), ..Member::default() };
    let known = remote.peers(1, 2).peer(3, &member);

    for result in [remote.introduce(members.peer_urls()).await, known.introduce().await] {
        let error = result.unwrap_err().to_string();
        assert!(error.contains("--peer-cert-file"), "{error}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_update_that_names_no_part_of_the_member_is_rejected() {
    let members = Members::start(3).await;
    let leader = members.leader().await;

    let mut member = members.node(leader).introduce_for_peer().members.remove(0);
    member.name = "renamed".to_owned();
    let update = ChangeMembershipRequest { change: Some(Change::Update(member)), ..Default::default() };
    let result = connect(&members, members.id((leader + 1) % 3), leader).change_membership(update).await;

    assert!(matches!(result, Err(PeerError::Rejected(Rejection::Invalid(_)))), "{result:?}");
    let known = members.node(leader).members(true).await.unwrap();
    assert!(known.iter().all(|known| known.member.name != "renamed"), "{known:?}");
}

/// Only the members of a cluster that it was in before it lost its data can know a founder that has added nobody.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_founder_stops_when_an_unknown_member_names_its_cluster() {
    let members = Members::start(1).await;

    connect(&members, 0xabc, 0).members().await.unwrap_err();

    let failure = tokio::time::timeout(TIMEOUT, members.node(0).failure()).await.unwrap();
    assert_eq!(failure, FatalError::SecondCluster { member: members.id(0) });
}
