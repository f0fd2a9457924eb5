//! Proposals of this member. openraft appends those that arrive together in one round, and the log syncs them together.
//!
//! ```text
//! queue (limits bytes) --> propose --> openraft --> responder
//! ```
//!
//! A leader may stop responding to requests. A frozen leader keeps its connections open, and the other members elect a
//! new leader long before a request to the old one times out.

use super::super::proposal_queue::{ProposalResponder, QueuedProposal};
use super::super::types::{Config, Proposal};
use super::error::{ended, not_written, stopped};
use super::{Consensus, ConsensusError};
use crate::raft::PeerError;
use crate::state_machine::{changes_no_keys, decode};
use crate::store::ApplyResult;
use bytes::Bytes;
use openraft::RaftState;
use openraft::async_runtime::WatchReceiver;
use openraft::errors::RaftError;
use openraft::vote::leader_id_std::CommittedLeaderId;
use tokio::time::Instant;

impl Consensus {
    /// Waits until a command of this size in bytes may be proposed.
    ///
    /// # Errors
    /// [`Busy`](ConsensusError::Busy) if too many proposals are waiting.
    pub(crate) async fn queue(
        &self,
        bytes: usize,
        deadline: Instant,
    ) -> Result<QueuedProposal, ConsensusError> {
        self.proposals.enter(bytes, deadline).await.ok_or(ConsensusError::Busy)
    }

    /// Registers a command that must not wait behind those of clients.
    pub(crate) fn skip_queue(&self, bytes: usize) -> QueuedProposal {
        self.proposals.enter_at_once(bytes)
    }

    /// Proposes an encoded command and waits until it is applied on this member. Waits forever without a quorum: use a
    /// timeout, and treat the outcome as unknown after it.
    ///
    /// # Errors
    /// [`NotLeader`](ConsensusError::NotLeader), [`LeaderChanged`](ConsensusError::LeaderChanged),
    /// [`Corrupt`](ConsensusError::Corrupt), [`Stopped`](ConsensusError::Stopped).
    pub(crate) async fn propose(
        &self,
        command: Bytes,
        queued: QueuedProposal,
    ) -> Result<(u64, ApplyResult), ConsensusError> {
        // The state machine can't reject what a CORRUPT alarm forbids, because members of 0.4 would apply it.
        let term_without_alarm = self.term_without_alarm.read().await;
        let known = *term_without_alarm.lock();
        let (term, has_alarm) = match known {
            Some(term) if term == self.leadership().term => (term, false),
            Some(_) | None => self.inspect(term_and_alarm).await?,
        };
        *term_without_alarm.lock() = if has_alarm { None } else { Some(term) };
        if has_alarm && !passes_alarm(&command) {
            return Err(ConsensusError::Corrupt);
        }

        // In a later term, the log may have an alarm that another leader has appended.
        let (responder, outcome) = ProposalResponder::new(queued);
        let write = self.raft.write(Proposal(command)).with_leader(CommittedLeaderId::new(term));
        write.responder(responder).await.map_err(stopped)?;
        drop(term_without_alarm);

        match outcome.await.map_err(|_| ended())? {
            Ok(response) => Ok((response.log_id.index, response.data)),
            Err(error) => Err(not_written(RaftError::APIError(error))),
        }
    }

    /// Waits for the response of `leader`, but only while it is the leader. For requests that can be repeated.
    ///
    /// # Errors
    /// Errors of `request`; [`PeerError::ConnectionLost`] after another member became the leader.
    pub async fn while_leads<T>(
        &self,
        leader: u64,
        request: impl Future<Output = Result<T, PeerError>>,
    ) -> Result<T, PeerError> {
        respond_before(request, self.other_leader_than(leader)).await
    }

    /// Waits for the response of `leader` to a proposal. If it was replaced and still runs, it learns the outcome
    /// when its successor commits an entry, and responds within a round trip.
    ///
    /// # Errors
    /// Errors of `request`; [`PeerError::ConnectionLost`] after that time.
    pub async fn while_may_commit<T>(
        &self,
        leader: u64,
        request: impl Future<Output = Result<T, PeerError>>,
    ) -> Result<T, PeerError> {
        let overdue = async {
            self.other_leader_than(leader).await?;
            // Once an entry of the new term is committed, each earlier entry is either committed or replaced.
            self.commit_of_current_term().await?;
            tokio::time::sleep(self.timeouts.election / 3).await;
            Ok(())
        };
        respond_before(request, overdue).await
    }

    async fn other_leader_than(&self, leader: u64) -> Result<(), ConsensusError> {
        self.wait_for_role(|role| role.current_leader.is_some_and(|known| known != leader)).await.map(drop)
    }

    async fn commit_of_current_term(&self) -> Result<(), ConsensusError> {
        let term = self.raft.server_metrics().borrow_watched().vote.leader_id.term;
        let mut metrics = self.raft.metrics();
        let committed = metrics
            .wait_until(|metrics| metrics.cluster_committed.is_some_and(|id| id.leader_id.term >= term));
        committed.await.map(drop).map_err(|_| ended())
    }
}

/// Returns the term, and whether the last membership in the log has a CORRUPT alarm. It need not be committed.
fn term_and_alarm(state: &RaftState<Config>) -> (u64, bool) {
    let has_alarm = state.membership_state.effective().nodes().any(|(_, member)| member.corrupt);
    (state.vote_ref().leader_id.term, has_alarm)
}

fn passes_alarm(command: &Bytes) -> bool {
    decode(command.clone()).is_ok_and(|decoded| decoded.command.as_ref().is_some_and(changes_no_keys))
}

/// If `replaced` fails, consensus has stopped, and this member knows no leader.
async fn respond_before<T>(
    request: impl Future<Output = Result<T, PeerError>>,
    replaced: impl Future<Output = Result<(), ConsensusError>>,
) -> Result<T, PeerError> {
    tokio::select! {
        biased;
        response = request => response,
        _ = replaced => Err(PeerError::ConnectionLost("another member is the leader now".to_owned())),
    }
}
