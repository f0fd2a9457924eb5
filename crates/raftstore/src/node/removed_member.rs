//! Detects that this member was removed. It may not receive that entry, because the leader stops sending entries to a
//! removed member. It would start elections forever, and clients would continue to use it. So a member without a leader
//! asks the others, and stops when one of them, confirmed by a quorum, says that it was removed. In etcd, the other
//! members reject the requests of a removed one, and it stops, too (rafthttp, "the member has been permanently removed
//! from the cluster").

use super::{FatalError, Inner};
use crate::raft::{PeerError, Rejection, members, wire_member};
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use pintle_wire::pintle::peer as wire;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep, sleep_until, timeout_at};

/// Interval between requests to the other members.
const PAUSE: Duration = Duration::from_secs(1);
/// Each attempt takes an election timeout.
const ATTEMPTS_WHEN_EMPTIED: usize = 10;

/// Waits until this member is removed, and stops it.
pub(super) async fn watch(inner: Arc<Inner>) {
    let mut leader_lost = inner.leader_lost.subscribe();
    while leader_lost.wait_for(|lost| *lost).await.is_ok() {
        if inner.is_removed().await == Some(true) {
            inner.fail(FatalError::Removed { member: inner.identity.member });
            return;
        }
        sleep(PAUSE).await;
    }
}

impl Inner {
    /// Whether a damaged member was removed. The others may need it to elect a leader, so it waits only briefly for
    /// their response. It waits longer if its directory was emptied, because that usually follows a removal.
    pub(super) async fn is_removed_before_repair(self: &Arc<Self>) -> bool {
        for _ in 0..ATTEMPTS_WHEN_EMPTIED {
            let deadline = Instant::now() + self.timeouts.election;
            if let Ok(Some(is_removed)) = timeout_at(deadline, self.is_removed()).await {
                return is_removed;
            }

            if !self.is_emptied().await {
                break;
            }
            sleep_until(deadline).await;
        }
        false
    }

    /// Whether this member was removed, or `None` if no other member can tell. IDs are never reused, so a removed
    /// member stays removed.
    async fn is_removed(&self) -> Option<bool> {
        let own_id = self.identity.member;
        let others = self.consensus.members().into_iter().filter(|other| other.id != own_id);
        let requests = others.map(|other| {
            let peer = self.peers.peer(other.id, &other.member);
            async move { peer.members().await }
        });

        // Members that don't respond or have no quorum say nothing about it, so the first response decides.
        let mut responses: FuturesUnordered<_> = requests.collect();
        while let Some(response) = responses.next().await {
            if let Ok(response) = response {
                return Some(response.members.iter().all(|member| member.id != own_id));
            }
        }
        None
    }

    /// Returns the members, confirmed by a quorum.
    pub(super) async fn linearizable_members(&self) -> Result<wire::MembersResponse, PeerError> {
        let unavailable = |why: String| PeerError::Rejected(Rejection::Unavailable(why));
        self.reads.linearize().await.map_err(|error| unavailable(error.to_string()))?;

        // Use the applied membership: one that is only in the log may still be dropped.
        let (_, membership) =
            self.store.membership().ok_or_else(|| unavailable("it does not know any members".to_owned()))?;
        let confirmed = members(membership).map_err(|error| unavailable(error.to_string()))?;

        Ok(wire::MembersResponse {
            members: confirmed.iter().map(|(id, member)| wire_member(*id, member)).collect(),
        })
    }
}
