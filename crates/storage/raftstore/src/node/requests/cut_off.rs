//! A member that is cut off from its leader ends the requests of clients that wait for one, because the other members may
//! still serve. An election ends no request. Nor does the member end its own, which have nowhere else to go.

use crate::node::{Inner, Node, NodeError, Result};
use parking_lot::Mutex;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Time for which a member that is cut off holds each request. etcd's Go client gives up after 100 attempts, which must
/// outlast an election if all members have lost the leader. It is also the interval at which a waiting request checks.
pub(super) const HOLD: Duration = Duration::from_millis(100);

/// The last term that this member was seen in, and since when.
#[derive(Debug)]
pub(in crate::node) struct TermStart(Mutex<(u64, Instant)>);

impl TermStart {
    pub(in crate::node) fn now() -> TermStart {
        TermStart(Mutex::new((0, Instant::now())))
    }

    /// Records the current term. Returns when it was first recorded.
    pub(in crate::node) fn note(&self, term: u64) -> Instant {
        let mut last = self.0.lock();
        if last.0 != term {
            *last = (term, Instant::now());
        }
        last.1
    }
}

impl Node {
    /// Whether a client could use another member.
    pub(crate) fn has_other_members(&self) -> bool {
        self.inner.has_other_members()
    }

    /// Runs a request that needs the leader, and that may be abandoned at any time.
    ///
    /// # Errors
    /// Those of `request`. For a client also `no leader`, when this member is cut off.
    pub(in crate::node) async fn unless_cut_off<T>(
        &self,
        request: impl Future<Output = Result<T>>,
    ) -> Result<T> {
        tokio::select! {
            biased;
            outcome = request => outcome,
            error = self.inner.until_cut_off(), if self.user.is_some() => Err(error),
        }
    }
}

impl Inner {
    /// Fails with `no leader` if this member is cut off, and still is a moment later. A process that was paused has
    /// then read the messages of its leader.
    pub(in crate::node) async fn check_not_cut_off(&self) -> Result<()> {
        if !self.is_cut_off() {
            return Ok(());
        }
        sleep(HOLD).await;
        if self.is_cut_off() { Err(NodeError::NO_LEADER) } else { Ok(()) }
    }

    async fn until_cut_off(&self) -> NodeError {
        loop {
            if let Err(error) = self.check_not_cut_off().await {
                return error;
            }
            sleep(HOLD).await;
        }
    }

    /// Whether this member neither works with a leader nor takes part in an election. A member that reaches no quorum
    /// loses its pre-votes, so its term stays the same.
    fn is_cut_off(&self) -> bool {
        let leadership = self.consensus.leadership();
        let is_unreachable =
            leadership.leader.is_some_and(|leader| self.consensus.links().has_failed(leader));
        if self.consensus.has_leader_contact() && !is_unreachable {
            return false;
        }

        let is_electing = self.term_start.note(leadership.term).elapsed() < 2 * self.timeouts.election;
        !is_electing && self.has_other_members()
    }

    fn has_other_members(&self) -> bool {
        // A member that has just joined knows no members yet.
        !matches!(&self.known_members()[..], [only] if only.id == self.identity.member)
    }
}
