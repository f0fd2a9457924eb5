//! Requests to a leader that may stop responding. A frozen leader keeps its connections open, and the other members
//! elect a new leader long before a request to the old one times out.

use super::Consensus;
use crate::raft::PeerError;
use openraft::async_runtime::WatchReceiver;

impl Consensus {
    /// Waits for the response of `leader`, but only while it is the leader.
    ///
    /// # Errors
    /// Errors of `request`; [`PeerError::ConnectionLost`] after another member became the leader.
    pub async fn while_leads<T>(
        &self,
        leader: u64,
        request: impl Future<Output = Result<T, PeerError>>,
    ) -> Result<T, PeerError> {
        let replaced = async {
            self.other_leader_than(leader).await;
            // A leader that transferred leadership still responds to earlier requests.
            tokio::time::sleep(self.settings.heartbeat * 2).await;
        };
        tokio::select! {
            biased;
            response = request => response,
            () = replaced => Err(PeerError::ConnectionLost("another member is the leader now".to_owned())),
        }
    }

    async fn other_leader_than(&self, leader: u64) {
        // Unlike the other metrics, these do not change with every entry.
        let mut metrics = self.raft.server_metrics();
        loop {
            let known = metrics.borrow_watched().current_leader;
            // If the metrics are closed, consensus has stopped, and this member knows no leader.
            if known.is_some_and(|known| known != leader) || metrics.changed().await.is_err() {
                return;
            }
        }
    }
}
