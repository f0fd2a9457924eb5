//! Authorization of peers: a certificate of the right CA is not sufficient.

use super::members::{Members, Tls};
use super::pki::{Authority, Pki};
use pintle_raftstore::peers::{GrpcTransport, PeerTls};
use pintle_raftstore::raft::{Member, Peer, PeerError, Rejection, Transport};
use pintle_raftstore::serve::AllowedClients;
use pintle_wire::pintle::peer::{
    ChangeMembershipRequest, FetchSnapshotRequest, HashRequest, ProposeRequest, ReadIndexRequest,
    VoteRequest, change_membership_request::Change,
};
use pintle_wire::pintle::raft::{LogId, Vote};
use std::sync::Arc;

/// Connects to the member at `place` as member `from`.
fn way(members: &Members, from: u64, place: usize) -> Arc<dyn Peer> {
    let identity = members.node(place).identity();
    let remote = GrpcTransport::new(PeerTls::default()).unwrap();
    let member = Member { peer_urls: vec![members.peer_urls()[place].clone()], ..Member::default() };
    remote.peers(identity.cluster, from).peer(identity.member, &member)
}

fn is_stranger<T>(answer: Result<T, PeerError>) -> bool {
    matches!(answer, Err(PeerError::Rejected(Rejection::PermissionDenied(why))) if why.contains("is not in this cluster"))
}

async fn is_refused(peer: &dyn Peer, from: u64) {
    assert!(is_stranger(peer.propose(ProposeRequest { command: "anything".into() }).await));
    assert!(is_stranger(peer.fetch_snapshot(FetchSnapshotRequest { needed: 0, offset: 0 }).await));
    assert!(is_stranger(peer.read_index(ReadIndexRequest {}).await));
    assert!(is_stranger(peer.hash(HashRequest { revision: 0 }).await));
    let change = ChangeMembershipRequest { change: Some(Change::Remove(1)), ..Default::default() };
    assert!(is_stranger(peer.change_membership(change).await));
    let vote = Some(Vote { term: 1 << 40, node: from, committed: false });
    let last = Some(LogId { term: 1 << 40, index: 1 << 40 });
    assert!(is_stranger(peer.vote(VoteRequest { vote, last, ..VoteRequest::default() }).await));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn removed_and_unknown_members_are_rejected_with_a_reason() {
    let mut members = Members::start(3).await;
    let leader = members.leader().await;
    let gone = (leader + 1) % 3;
    let removed = members.node(gone).identity().member;
    members.stop(gone).await;
    assert!(way(&members, removed, leader).read_index(ReadIndexRequest {}).await.is_ok());
    members.node(leader).remove_member(removed).await.unwrap();
    for place in [leader, (leader + 2) % 3] {
        let term = members.node(place).leadership().term;
        for from in [removed, 0xabc] {
            is_refused(&*way(&members, from, place), from).await;
        }
        assert_eq!(members.node(place).leadership().term, term);
        let known = way(&members, removed, place).members().await.unwrap();
        assert!(known.members.iter().all(|member| member.id != removed), "it can learn that it was removed");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_member_can_vote_for_another() {
    let members = Members::start(3).await;
    let leader = members.leader().await;
    let (one, other) = ((leader + 1) % 3, (leader + 2) % 3);
    let (one, other) = (members.node(one).identity().member, members.node(other).identity().member);
    let vote = Some(Vote { term: 1 << 40, node: other, committed: false });
    let answer = way(&members, one, leader).vote(VoteRequest { vote, ..VoteRequest::default() }).await;
    assert!(matches!(answer, Err(PeerError::Rejected(Rejection::Invalid(_)))), "{answer:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_without_a_certificate_logs_the_missing_flags() {
    let tls = Tls { pki: Pki::new(&Authority::new()), members: AllowedClients::Any };
    let members = Members::start_with_tls(1, tls).await;
    let remote = GrpcTransport::new(members.pki().client(None)).unwrap();
    let member = Member { peer_urls: members.peer_urls().to_vec(), ..Member::default() };
    let known = remote.peers(1, 2).peer(3, &member);
    for answer in [remote.introduce(members.peer_urls()).await, known.introduce().await] {
        let error = answer.unwrap_err().to_string();
        assert!(error.contains("--peer-cert-file"), "{error}");
    }
}
