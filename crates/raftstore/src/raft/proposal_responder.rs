//! The way back from openraft to the client of a proposal.

use super::proposal_queue::QueuedProposal;
use openraft::RaftTypeConfig;
use openraft::raft::responder::Responder;
use openraft::type_config::alias::LogIdOf;
use tokio::sync::oneshot;

/// Receives the outcome of a proposal. It keeps the proposal's place in the queue until then, because a proposal
/// whose client no longer waits is still written and applied.
#[derive(Debug)]
pub(super) struct ProposalResponder<T> {
    client: oneshot::Sender<T>,
    queued: QueuedProposal,
    is_committed: bool,
}

impl<T> ProposalResponder<T> {
    /// Creates a responder and the receiver of the outcome, which fails if consensus stops.
    pub(super) fn new(queued: QueuedProposal) -> (ProposalResponder<T>, oneshot::Receiver<T>) {
        let (client, outcome) = oneshot::channel();
        (ProposalResponder { client, queued, is_committed: false }, outcome)
    }
}

impl<C: RaftTypeConfig, T: Send + 'static> Responder<C, T> for ProposalResponder<T> {
    fn on_commit(&mut self, _: LogIdOf<C>) {
        self.is_committed = true;
    }

    fn on_complete(self, outcome: T) {
        if self.is_committed {
            self.queued.applied();
        }
        // The client may no longer wait.
        let _ = self.client.send(outcome);
    }
}
