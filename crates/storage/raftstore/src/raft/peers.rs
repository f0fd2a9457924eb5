//! Interface between members that consensus needs. It is implemented over gRPC, in process, and in simulations.

use super::types::Member;
use futures_util::future::BoxFuture;
use futures_util::stream::BoxStream;
use pintle_wire::pintle::history;
use pintle_wire::pintle::peer::{
    AppendRequest, AppendResponse, ChangeMembershipRequest, ChangeMembershipResponse, HashRequest,
    HashResponse, InstallSnapshotRequest, InstallSnapshotResponse, IntroduceResponse, KeepAliveRequest,
    KeepAliveResponse, LeadRequest, LeadResponse, MembersResponse, ProposeRequest, ProposeResponse,
    ReadIndexRequest, ReadIndexResponse, TimeToLiveRequest, TimeToLiveResponse, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};
use std::fmt::Debug;
use std::sync::Arc;

/// Response of a peer.
pub type PeerFuture<'a, T> = BoxFuture<'a, Result<T, PeerError>>;

/// Error of a request to a peer. Members compare the texts of these errors: do not change them.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PeerError {
    /// The peer did not receive the request.
    #[error("can't reach the member: {0}")]
    Unreachable(String),
    /// The peer may have received and processed the request.
    #[error("lost the member while it was asked: {0}")]
    ConnectionLost(String),
    /// No response in time. The request may still be processed.
    #[error("the member did not answer in time")]
    TimedOut,
    /// The peer rejected the request without any effect.
    #[error("the member refuses: {0}")]
    Rejected(Rejection),
}

/// Reason for a rejection. The request had no effect.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Rejection {
    /// The peer is not the leader. Contains the leader's ID if the peer knows it.
    #[error("it is not the leader")]
    NotLeader(Option<u64>),
    /// The peer belongs to another cluster, is another member, or has an incompatible version.
    #[error("{0}")]
    PermissionDenied(String),
    /// The peer can't process the request now.
    #[error("{0}")]
    Unavailable(String),
    /// The request is invalid.
    #[error("{0}")]
    Invalid(String),
    /// The peer's disk has no space.
    #[error("there is no room on its disk")]
    NoSpace,
    /// The lease does not exist.
    #[error("requested lease not found")]
    LeaseNotFound,
}

/// Creates the connections of a member. A member that does not know its ID yet can only introduce itself.
pub trait Transport: Debug + Send + Sync {
    /// Asks the member at one of `urls` for the members of its cluster.
    fn introduce<'a>(&'a self, urls: &'a [String]) -> PeerFuture<'a, IntroduceResponse>;
    /// Connections of a member with this ID to all others in the cluster.
    fn peers(&self, cluster: u64, member: u64) -> Arc<dyn Peers>;
    /// Another handle of this transport, which a member keeps while it runs.
    fn share(&self) -> Arc<dyn Transport>;

    /// Whether members in other processes can send requests to this one.
    fn is_networked(&self) -> bool {
        true
    }
}

/// Connections to all other members.
pub trait Peers: Debug + Send + Sync + 'static {
    /// Returns the connection to a member. Cheap: it is established with the first request, and shared.
    fn peer(&self, id: u64, member: &Member) -> Arc<dyn Peer>;
}

/// Connection to another member. Every request ends within a bounded time.
pub trait Peer: Debug + Send + Sync + 'static {
    /// Requests the members of its cluster, and whether it has any data yet.
    fn introduce(&self) -> PeerFuture<'_, IntroduceResponse>;
    /// Requests the members of the cluster, confirmed by a quorum.
    fn members(&self) -> PeerFuture<'_, MembersResponse>;
    /// Sends append requests. There is one response for each, in order, up to the first rejection.
    fn append(
        &self,
        requests: BoxStream<'static, AppendRequest>,
    ) -> PeerFuture<'_, BoxStream<'static, Result<AppendResponse, PeerError>>>;
    /// Requests a vote.
    fn vote(&self, request: VoteRequest) -> PeerFuture<'_, VoteResponse>;
    /// Asks the member to take over leadership.
    fn transfer_leader(&self, request: TransferLeaderRequest) -> PeerFuture<'_, TransferLeaderResponse>;
    /// Sends a snapshot.
    fn install_snapshot(
        &self,
        requests: BoxStream<'static, InstallSnapshotRequest>,
    ) -> PeerFuture<'_, InstallSnapshotResponse>;
    /// Requests the read index from the leader.
    fn read_index(&self, request: ReadIndexRequest) -> PeerFuture<'_, ReadIndexResponse>;
    /// Forwards a proposal to the leader.
    fn propose(&self, request: ProposeRequest) -> PeerFuture<'_, ProposeResponse>;
    /// Forwards a membership change to the leader.
    fn change_membership(&self, request: ChangeMembershipRequest)
    -> PeerFuture<'_, ChangeMembershipResponse>;
    /// Forwards the keep-alive of a lease to the leader.
    fn keep_alive(&self, request: KeepAliveRequest) -> PeerFuture<'_, KeepAliveResponse>;
    /// Requests the remaining TTL of a lease from the leader.
    fn time_to_live(&self, request: TimeToLiveRequest) -> PeerFuture<'_, TimeToLiveResponse>;
    /// Asks the leader to transfer leadership to a member.
    fn lead(&self, request: LeadRequest) -> PeerFuture<'_, LeadResponse>;
    /// Requests the hash of the member's state.
    fn hash(&self, request: HashRequest) -> PeerFuture<'_, HashResponse>;
    /// Reads from the member's own history.
    fn read_history(&self, request: history::ReadRequest) -> PeerFuture<'_, history::ReadResponse>;
}
