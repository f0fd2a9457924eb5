//! Probes of other members. They use the connection of forwarded requests, and wait for no disk and no quorum.

use crate::node::Inner;
use crate::raft::MemberStatus;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use pintle_wire::pintle::peer::IntroduceResponse;
use std::collections::BTreeSet;
use tokio::time::Instant;

impl Inner {
    /// Asks a member for its status, and records whether it was reached. The transport logs why it was not.
    pub(in crate::node) async fn probe(&self, member: &MemberStatus) -> Option<IntroduceResponse> {
        let sent = Instant::now();
        match self.peers.peer(member.id, &member.member).introduce().await {
            Ok(response) if response.cluster == self.identity.cluster => {
                self.consensus.links().note_response(member.id);
                Some(response)
            }
            Ok(_) | Err(_) => {
                self.consensus.links().note_failed_probe(member.id, sent);
                None
            }
        }
    }

    /// Returns the best successor of this leader among the voters that run, if enough run to elect it. They are asked,
    /// because a member that has just stopped has all entries and has acknowledged a recent heartbeat.
    pub(in crate::node) async fn running_successor(&self) -> Option<u64> {
        let mut voters = self.consensus.members();
        voters.retain(|member| !member.is_learner && member.id != self.identity.member);
        let probes = voters.into_iter().map(|voter| async move { (voter.id, self.probe(&voter).await) });
        let mut probes: FuturesUnordered<_> = probes.collect();

        let mut running = BTreeSet::from([self.identity.member]);
        let mut down = BTreeSet::new();
        while let Some((id, response)) = probes.next().await {
            if response.is_some() {
                running.insert(id);
            } else {
                down.insert(id);
            }

            // Only a member that acknowledges heartbeats is worth waiting for.
            let responding = self.successor(|id| self.responds(id) && !down.contains(&id));
            let best = responding.or_else(|| self.successor(|id| running.contains(&id)));
            let is_running = |id| running.contains(&id);
            if best.is_some_and(is_running) && self.consensus.is_quorum(is_running) {
                return best;
            }
        }
        None
    }
}
