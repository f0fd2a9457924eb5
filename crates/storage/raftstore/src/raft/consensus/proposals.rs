//! Proposals of this member. They reach openraft in batches, because each of its rounds costs more than an entry:
//! three passes of its loop, a hand-over to the log's thread and back, and a sync.
//!
//! ```text
//! queue (limits bytes) --> propose --> batcher --> submit_proposals --> openraft --> responder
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
use openraft::raft::ClientWriteResult;
use openraft::vote::leader_id_std::CommittedLeaderId;
use pintle_storage::Batcher;
use std::sync::Arc;
use tokio::time::Instant;

/// A proposal that waits for its batch.
pub(super) struct PendingProposal {
    command: Bytes,
    responder: ProposalResponder<ClientWriteResult<Config>>,
}

/// Fails all pending and later proposals when it is dropped.
struct CloseWhenDropped(Arc<Batcher<PendingProposal>>);

impl Drop for CloseWhenDropped {
    fn drop(&mut self) {
        self.0.close();
    }
}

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
        let (responder, outcome) = ProposalResponder::new(queued);
        let _writer = self.batcher.push(PendingProposal { command, responder }).ok_or_else(ended)?;

        match outcome.await.map_err(|_| ended())?? {
            Ok(response) => Ok((response.log_id.index, response.data)),
            Err(error) => Err(not_written(RaftError::APIError(error))),
        }
    }

    /// Returns the task that passes proposals to openraft. They fail once it has ended or is dropped.
    pub(crate) fn submit_proposals(&self) -> impl Future<Output = ()> + use<> {
        let consensus = self.clone();
        let batcher = CloseWhenDropped(Arc::clone(&self.batcher));

        async move {
            while let Some(batch) = batcher.0.next().await {
                if let Err(error) = consensus.submit(batch).await {
                    tracing::debug!(%error, "consensus has stopped; proposals fail");
                    return;
                }
            }
        }
    }

    /// Passes a batch to openraft, without the proposals that a CORRUPT alarm forbids. The state machine can't reject
    /// those instead, because the members of the previous release would apply them, and their states would differ.
    async fn submit(&self, batch: Vec<PendingProposal>) -> Result<(), ConsensusError> {
        let mut term_without_alarm = self.term_without_alarm.lock().await;
        let (term, has_alarm) = match *term_without_alarm {
            Some(term) if term == self.leadership().term => (term, false),
            Some(_) | None => self.inspect(term_and_alarm).await?,
        };
        *term_without_alarm = if has_alarm { None } else { Some(term) };

        // openraft appends consecutive proposals together.
        for PendingProposal { command, responder } in batch {
            if has_alarm && !passes_alarm(&command) {
                responder.reject(ConsensusError::Corrupt);
                continue;
            }

            // In a later term, the log may have an alarm that another leader has appended.
            let write = self.raft.write(Proposal(command)).with_leader(CommittedLeaderId::new(term));
            write.responder(responder).await.map_err(stopped)?;
        }
        Ok(())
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
