//! First election after the loss of a leader. openraft waits 1.5 to 2 election timeouts for it, although members
//! vote after one. If this election fails, openraft starts the next ones at random times.

use super::Consensus;
use openraft::async_runtime::WatchReceiver;
use std::time::Duration;
use tokio::time::{sleep, sleep_until};

/// Followers take turns, so that they don't split the vote. This many turns last one election timeout.
const TURNS: u32 = 8;

impl Consensus {
    /// Starts a pre-vote whenever the leader has been silent for a little more than an election timeout. Runs
    /// until consensus stops.
    pub async fn start_elections_early(&self) {
        let mut handled = None;
        loop {
            let last_message = self.leader_contact.last_message();
            let Some(heard) = last_message.filter(|_| last_message != handled) else {
                sleep(self.settings.election).await;
                continue;
            };
            handled = last_message;

            sleep_until(heard + self.tolerated_silence()).await;
            if self.leader_contact.last_message() != last_message || !self.may_replace_leader() {
                continue;
            }

            let pre_vote = true;
            if self.raft.trigger().elect(pre_vote).await.is_err() {
                return;
            }
        }
    }

    /// An election timeout, plus the time until the turn of this member.
    fn tolerated_silence(&self) -> Duration {
        let metrics = self.metrics.borrow_watched();
        let voters = metrics.membership_config.voter_ids();
        let earlier = voters.filter(|id| *id < self.id && Some(*id) != metrics.current_leader);
        let turn = self.settings.election / TURNS;
        earlier.fold(self.settings.election + turn, |silence, _| silence + turn)
    }

    /// A member that knows no leader takes part in an election already.
    fn may_replace_leader(&self) -> bool {
        let is_follower = self.leadership().leader.is_some_and(|leader| leader != self.id);
        is_follower && self.participation.lock().check_may_lead().is_ok()
    }
}
