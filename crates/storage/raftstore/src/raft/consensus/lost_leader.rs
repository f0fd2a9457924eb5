//! The early election after the process of a leader has ended. Its machine then closes its connections, and refuses new
//! ones. A leader that is slow, frozen or cut off does neither, and keeps the patience of the election timer.
//!
//! A follower that finds its leader down ends the lease during which openraft would neither campaign nor vote. The campaign
//! still begins with a pre-vote, which the members reject that hear the leader. No read relies on that lease.

use super::elections::TURNS;
use super::error::stopped;
use super::{Consensus, ConsensusError};
use crate::raft::PeerError;
use crate::raft::types::Vote;
use openraft::ServerState;
use openraft::raft::TransferLeaderRequest;
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep};

/// Time for the other followers to find the leader down too. It also lies between two attempts to connect.
const GRACE: Duration = Duration::from_millis(20);
/// A dying process may still accept a connection, and then reset it.
const CONNECTION_ATTEMPTS: usize = 5;
/// Number of early pre-votes. The election timer takes over afterwards.
const CAMPAIGNS: usize = 3;

/// What a follower knows about the end of its leader.
#[derive(Debug, Default)]
pub(super) struct LostLeader {
    stream_ended: Notify,
    /// The last leader that was found down, and when.
    found_down: Mutex<Option<(Vote, Instant)>>,
}

/// Belongs to an append stream, and makes the member look for its leader when that ends.
pub(super) struct AppendStream(pub(super) Arc<LostLeader>);

impl Drop for AppendStream {
    fn drop(&mut self) {
        self.0.stream_ended.notify_one();
    }
}

impl Consensus {
    /// Campaigns whenever the leader is found down. Runs until consensus stops.
    pub(super) async fn replace_lost_leaders(&self) -> Result<(), ConsensusError> {
        loop {
            self.lost_leader.stream_ended.notified().await;
            let role = self.role().await?;
            if role.state != ServerState::Follower || !role.vote.committed {
                continue;
            }

            let asked = Instant::now();
            let leader = role.vote.leader_id.voted_for;
            if leader == self.id
                || !self.is_down(leader).await
                || self.leader_contact.is_within(asked.elapsed())
            {
                continue;
            }

            tracing::info!(
                leader = format!("{leader:x}"),
                "the leader accepts no connections; starting an election"
            );
            *self.lost_leader.found_down.lock() = Some((role.vote, Instant::now()));
            // A transfer to another member than this one does nothing here but end the lease, and only that of this vote.
            let request = TransferLeaderRequest::new(role.vote, leader, None);
            let response = self.raft.handle_transfer_leader(request).await.map_err(stopped)?;
            assert!(response.is_ok(), "only the target of a transfer can refuse it");
            self.campaign_early(role.vote).await?;
        }
    }

    async fn is_down(&self, leader: u64) -> bool {
        let Some(status) = self.members().into_iter().find(|status| status.id == leader) else {
            return false;
        };
        let peer = self.peers.peer(leader, &status.member);
        for _ in 0..CONNECTION_ATTEMPTS {
            match peer.introduce().await {
                Err(PeerError::Unreachable(_)) => return true,
                Err(PeerError::ConnectionLost(_)) => sleep(GRACE).await,
                Ok(_) | Err(PeerError::Rejected(_) | PeerError::TimedOut) => return false,
            }
        }
        false
    }

    /// Campaigns in turn with the other followers, until the vote changes or the leader is heard again.
    async fn campaign_early(&self, vote: Vote) -> Result<(), ConsensusError> {
        let mut delay = GRACE + self.time_until_turn();
        for _ in 0..CAMPAIGNS {
            sleep(delay).await;
            let role = self.role().await?;
            if role.vote != vote || self.hears_leader_again(vote) {
                break;
            }
            self.campaign(role).await?;
            delay = 2 * self.timeouts.election / TURNS;
        }
        Ok(())
    }

    /// Whether the leader of `vote` was found down, and sends messages nevertheless. openraft does not renew a lease that
    /// was ended, so this member must then reject pre-votes by itself.
    pub(super) fn hears_leader_again(&self, vote: Vote) -> bool {
        let found_down = self.lost_leader.found_down.lock().filter(|(lost, _)| *lost == vote);
        found_down
            .is_some_and(|(_, at)| self.leader_contact.is_within(at.elapsed().min(self.timeouts.election)))
    }
}
