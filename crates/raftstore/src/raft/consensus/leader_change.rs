//! Requests to a leader that may stop responding. A frozen leader keeps its connections open, and the other members
//! elect a new leader long before a request to the old one times out.

use super::error::ended;
use super::{Consensus, ConsensusError};
use crate::raft::PeerError;
use openraft::async_runtime::WatchReceiver;

impl Consensus {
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
