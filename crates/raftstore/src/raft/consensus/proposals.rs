//! Proposals of this member. They reach openraft in batches, because each of its rounds costs more than an entry:
//! three passes of its loop, a hand-over to the log's thread and back, and a sync.
//!
//! ```text
//! queue (limits bytes) --> propose --> batcher --> submit_proposals --> openraft --> responder
//! ```

use super::super::proposal_queue::QueuedProposal;
use super::super::proposal_responder::ProposalResponder;
use super::super::types::{Config, Proposal};
use super::error::{ended, not_written};
use super::{Consensus, ConsensusError};
use crate::store::ApplyResult;
use bytes::Bytes;
use openraft::errors::RaftError;
use openraft::raft::ClientWriteResult;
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
    /// [`Stopped`](ConsensusError::Stopped).
    pub(crate) async fn propose(
        &self,
        command: Bytes,
        queued: QueuedProposal,
    ) -> Result<(u64, ApplyResult), ConsensusError> {
        let (responder, outcome) = ProposalResponder::new(queued);
        let _writer = self.batcher.push(PendingProposal { command, responder }).ok_or_else(ended)?;

        match outcome.await.map_err(|_| ended())? {
            Ok(response) => Ok((response.log_id.index, response.data)),
            Err(error) => Err(not_written(RaftError::APIError(error))),
        }
    }

    /// Returns the task that passes proposals to openraft. They fail once it has ended or is dropped.
    pub(crate) fn submit_proposals(&self) -> impl Future<Output = ()> + use<> {
        let raft = self.raft.clone();
        let batcher = CloseWhenDropped(Arc::clone(&self.batcher));

        async move {
            while let Some(batch) = batcher.0.next().await {
                // openraft appends consecutive proposals together.
                for PendingProposal { command, responder } in batch {
                    if let Err(error) = raft.client_write_ff(Proposal(command), Some(responder)).await {
                        tracing::debug!(%error, "consensus has stopped; proposals fail");
                        return;
                    }
                }
            }
        }
    }
}
