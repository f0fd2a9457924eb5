//! Requests from other members, and their authorization.
//!
//! TLS admits every certificate of the peer CA, and a removed member keeps its certificate.
//! So each request is checked against the membership.
//!
//! ```text
//! PeerCall::Service     only from members. If this member does not know the sender, it asks the leader.
//! PeerCall::Consensus   also from unknown senders while no leader is reachable: this member may have an outdated
//!                       membership, and they may be the majority that can update it.
//! ```

use super::Node;
use super::recovery::State;
use crate::log::EntryId;
use crate::raft::{ConsensusError, PeerError, Rejection, members};
use futures_util::stream::{self, BoxStream};
use futures_util::{FutureExt, StreamExt};
use parking_lot::RwLock;
use pintle_wire::pintle::peer as wire;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;
use tokio_util::sync::WaitForCancellationFutureOwned;

type PeerResult<T> = std::result::Result<T, PeerError>;

impl Node {
    /// Returns the members of the cluster. The caller may be unknown.
    pub fn introduce_for_peer(&self) -> wire::IntroduceResponse {
        self.inner.introduce()
    }

    /// Returns the members of the cluster, confirmed by a quorum, to a member that has no leader.
    ///
    /// # Errors
    /// [`PeerError::Rejected`] if no quorum confirms them.
    pub async fn members_for_peer(&self, _: wire::MembersRequest) -> PeerResult<wire::MembersResponse> {
        self.inner.confirm_members().await
    }

    /// Handles the append stream of a leader.
    pub fn append_for_peer(
        &self,
        requests: BoxStream<'static, PeerResult<wire::AppendRequest>>,
    ) -> BoxStream<'static, PeerResult<wire::AppendResponse>> {
        if let Err(error) = self.check_consensus_runs() {
            return stream::iter([Err(error)]).boxed();
        }

        // A directory without an ID must not acknowledge anything in the name of the member that was here before.
        let in_raft = self.inner.recovery.wait_for(State::is_in_raft);
        let inner = Arc::clone(&self.inner);
        let requests =
            requests.take_while(move |_| std::future::ready(inner.recovery.state() != State::Rejoining));
        let requests = stream::once(in_raft.map(|()| requests)).flatten().take_until(self.stopped()).boxed();
        self.inner.consensus.append(requests).take_until(self.stopped()).boxed()
    }

    /// openraft logs an error for each message after it has stopped, which would bury the advice of a frozen member.
    fn check_consensus_runs(&self) -> PeerResult<()> {
        if self.working.is_cancelled() { Err(unavailable("it has left Raft")) } else { Ok(()) }
    }

    /// Completes when this member stops. The streams of other members do not end by themselves.
    pub(crate) fn stopped(&self) -> WaitForCancellationFutureOwned {
        self.stop.clone().cancelled_owned()
    }

    /// Handles a vote or pre-vote request.
    ///
    /// # Errors
    /// [`PeerError::Rejected`].
    pub async fn vote_for_peer(&self, request: wire::VoteRequest) -> PeerResult<wire::VoteResponse> {
        self.check_consensus_runs()?;
        self.inner.consensus.vote(request).await
    }

    /// Handles the request to take over leadership.
    ///
    /// # Errors
    /// [`PeerError::Rejected`].
    pub async fn transfer_leader_for_peer(
        &self,
        request: wire::TransferLeaderRequest,
    ) -> PeerResult<wire::TransferLeaderResponse> {
        self.inner.consensus.handle_transfer_leader(request).await
    }

    /// Receives a snapshot from the leader.
    ///
    /// # Errors
    /// [`PeerError::Rejected`].
    pub async fn install_snapshot_for_peer(
        &self,
        requests: BoxStream<'static, PeerResult<wire::InstallSnapshotRequest>>,
    ) -> PeerResult<wire::InstallSnapshotResponse> {
        if !self.is_in_raft() {
            return Err(unavailable("it may have lost its data, and asks the other members first"));
        }
        self.inner.consensus.install_snapshot(requests).await
    }

    /// Returns the read index as the leader.
    ///
    /// # Errors
    /// [`PeerError::Rejected`].
    pub async fn read_index_for_peer(
        &self,
        request: wire::ReadIndexRequest,
    ) -> PeerResult<wire::ReadIndexResponse> {
        match self.inner.consensus.read_index_for(request.follower, request.term).await {
            Ok(entry_id) => {
                let read = pintle_wire::pintle::raft::LogId { term: entry_id.term, index: entry_id.index };
                let term_nonce = self.inner.consensus.term_nonce(read.term);
                Ok(wire::ReadIndexResponse { read: Some(read), term_nonce })
            }
            Err(ConsensusError::NotLeader(leader)) => Err(PeerError::Rejected(Rejection::NotLeader(leader))),
            Err(error) => Err(unavailable(&error.to_string())),
        }
    }

    /// Proposes a command as the leader.
    ///
    /// # Errors
    /// [`PeerError::Rejected`] if it was certainly not proposed, [`PeerError::ConnectionLost`] if it may have been.
    pub async fn propose_for_peer(&self, request: wire::ProposeRequest) -> PeerResult<wire::ProposeResponse> {
        self.inner.propose_for_peer(request).await
    }

    /// Changes the membership as the leader.
    ///
    /// # Errors
    /// As [`propose_for_peer`](Self::propose_for_peer).
    pub async fn change_for_peer(
        &self,
        request: wire::ChangeMembershipRequest,
    ) -> PeerResult<wire::ChangeMembershipResponse> {
        self.inner.change_for_peer(request).await
    }

    /// Renews a lease as the leader.
    ///
    /// # Errors
    /// [`PeerError::Rejected`].
    pub async fn keep_alive_for_peer(
        &self,
        request: wire::KeepAliveRequest,
    ) -> PeerResult<wire::KeepAliveResponse> {
        self.inner.keep_alive_as_leader(request.id).await.map(|ttl| wire::KeepAliveResponse { ttl })
    }

    /// Returns the remaining TTL of a lease as the leader.
    ///
    /// # Errors
    /// [`PeerError::Rejected`].
    pub async fn time_to_live_for_peer(
        &self,
        request: wire::TimeToLiveRequest,
    ) -> PeerResult<wire::TimeToLiveResponse> {
        let remaining = self.inner.time_to_live_as_leader(request.id).await?;
        Ok(wire::TimeToLiveResponse { ttl: remaining.ttl, granted_ttl: remaining.granted })
    }

    /// Transfers leadership to another member as the leader.
    ///
    /// # Errors
    /// [`PeerError::Rejected`].
    pub async fn lead_for_peer(&self, request: wire::LeadRequest) -> PeerResult<wire::LeadResponse> {
        if !self.inner.consensus.leadership().is_leader {
            return Err(PeerError::Rejected(Rejection::NotLeader(self.inner.consensus.leadership().leader)));
        }

        match self.inner.transfer_leadership(request.to).await {
            Ok(()) => Ok(wire::LeadResponse {}),
            Err(error) => Err(unavailable(&error.to_string())),
        }
    }

    /// Returns the hash of the state.
    ///
    /// # Errors
    /// [`PeerError::Rejected`].
    pub fn hash_for_peer(&self, request: &wire::HashRequest) -> PeerResult<wire::HashResponse> {
        match self.inner.store.hash_kv(request.revision) {
            Ok(hash) => {
                Ok(wire::HashResponse { hash: hash.hash, compacted: hash.compacted, revision: hash.revision })
            }
            Err(error) => Err(unavailable(&error.to_string())),
        }
    }
}

fn unavailable(why: &str) -> PeerError {
    PeerError::Rejected(Rejection::Unavailable(why.to_owned()))
}

/// Timeout for confirming the membership with the leader.
const LINEARIZE_TIMEOUT: Duration = Duration::from_secs(2);

/// Type of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PeerCall {
    /// Requests of the Raft protocol: append entries, votes, snapshots from the leader and leadership transfer.
    Consensus,
    /// All other requests: forwarded reads and writes, and membership changes.
    Service,
}

/// Authorizes requests of other members.
#[derive(Debug)]
pub struct PeerAccess {
    node: Node,
    /// Members in the applied state, and the entry that set them.
    applied: RwLock<(Option<EntryId>, BTreeSet<u64>)>,
}

impl PeerAccess {
    /// Creates the authorization for requests to `node`.
    pub fn new(node: Node) -> PeerAccess {
        PeerAccess { node, applied: RwLock::default() }
    }

    /// Returns the node.
    pub fn node(&self) -> &Node {
        &self.node
    }

    /// Rejects requests of senders that are not members.
    ///
    /// # Errors
    /// [`PeerError::Rejected`].
    pub async fn admit(&self, from: u64, call: PeerCall) -> Result<(), PeerError> {
        if self.is_applied(from) || self.node.inner.member(from).is_some() {
            return Ok(());
        }

        let leader = self.node.leadership().leader;
        // A leader that removes itself leads until the others know it.
        if call == PeerCall::Consensus && (leader == Some(from) || !self.node.has_leader()) {
            return Ok(());
        }

        // The sender may have been added by an entry that this member has not received yet.
        let linearized = timeout(LINEARIZE_TIMEOUT, self.node.linearize()).await;
        if self.is_applied(from) {
            return Ok(());
        }

        match linearized {
            Ok(Ok(())) => Err(PeerError::Rejected(Rejection::PermissionDenied(format!(
                "member {from:x} is not in this cluster: it was removed, or never added"
            )))),
            _ if call == PeerCall::Consensus => Ok(()),
            _ => Err(PeerError::Rejected(Rejection::Unavailable(format!(
                "member {from:x} is unknown here, and no leader confirms the membership"
            )))),
        }
    }

    fn is_applied(&self, id: u64) -> bool {
        let Some((entry_id, membership)) = self.node.inner.store.membership() else { return false };

        // Decoding the membership for each request would be costly, so its IDs are cached until another one is applied.
        {
            let (cached_entry, ids) = &*self.applied.read();
            if *cached_entry == Some(entry_id) {
                return ids.contains(&id);
            }
        }

        let Ok(membership) = members(membership) else { return false };
        let ids: BTreeSet<u64> = membership.into_keys().collect();
        let is_member = ids.contains(&id);
        *self.applied.write() = (Some(entry_id), ids);
        is_member
    }
}
