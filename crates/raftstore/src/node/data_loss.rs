//! Stops a member when the others show that it has lost its data directory, or has an older copy of it. It has forgotten
//! votes and acknowledged entries, and could contradict them. The loss is recorded, and the next start recovers from it.
//!
//! A founder that was not contacted in time has founded a second cluster, and stops at the first contact.
//! That cluster may have accepted writes, so it starts again if no member contacts it within 1.5 election
//! timeouts.
//!
//! As in etcd, three cases can't be detected: an older copy of the directory, if the leader has changed since
//! the member acknowledged its last entry; a founder that nobody contacts, because it was removed or is
//! embedded; and a second cluster that has added members before the first one contacts it.

use super::{BootstrapState, FatalError, Inner, Node, Part};
use crate::raft::{LogFault, PeerError, Rejection};
use futures_util::future::join_all;
use std::sync::Arc;
use tokio::time::{sleep_until, timeout};

impl Node {
    /// Checks the recipient that a request of another member names, before any other check of that request. A
    /// founder that has never had another member can be known only to the cluster that it was in before it
    /// lost its data directory.
    ///
    /// # Errors
    /// [`PeerError::Rejected`] if the request shows such a loss. The member stops.
    pub fn check_recipient(&self, cluster: u64, member: u64) -> Result<(), PeerError> {
        let Inner { bootstrap, identity, .. } = &*self.inner;
        if !bootstrap.is_alone() || self.inner.consensus.members().len() > 1 {
            return Ok(());
        }

        // A restore gives a cluster a new ID, and its members keep theirs. A member with data is not stopped
        // for that, because it may be the original.
        let is_restored = member == identity.member && !bootstrap.is_complete();
        if cluster != identity.cluster && !is_restored {
            return Ok(());
        }

        bootstrap.report_loss();
        Err(PeerError::Rejected(Rejection::Unavailable("it has lost its data directory".to_owned())))
    }
}

/// Contacts the other members twice per election timeout while no leader is heard. One of them may be a
/// founder with an empty data directory, which would found a second cluster before a vote request reaches it.
/// A leader contacts those that do not respond, because it pauses its heartbeats when it has no quorum.
pub(super) async fn contact_members_without_leader(inner: Arc<Inner>) {
    let interval = inner.timeouts.election / 2;
    let responds =
        |id: u64| inner.consensus.last_ack_age(id).is_some_and(|age| age < inner.timeouts.election);

    while inner.consensus.wait_for_other_members().await.is_ok() {
        let next_round = inner.next_multiple(interval);
        if !inner.consensus.has_heard_leader_within(interval) {
            let mut others = inner.consensus.members();
            others.retain(|other| other.id != inner.identity.member && !responds(other.id));
            let requests = others.into_iter().map(|other| {
                let peer = inner.peers.peer(other.id, &other.member);
                async move { peer.members().await }
            });
            // Only the arrival of a request matters. Its response needs a quorum.
            let _ = timeout(interval, join_all(requests)).await;
        }

        sleep_until(next_round).await;
    }
}

/// Waits until a loss is found, records it, and stops the member.
pub(super) async fn stop_on_loss(inner: Arc<Inner>) {
    let member = inner.identity.member;
    let fault = tokio::select! {
        () = inner.bootstrap.loss_reported() => LogFault::Reverted,
        fault = inner.consensus.log_fault() => fault,
    };
    inner.consensus.disable_elections();
    if let LogFault::Contradicted { committed, leaders } = fault {
        return inner.fail(FatalError::Contradicted { member, committed, leaders });
    }

    inner.bootstrap.report_loss();
    let has_founded = inner.bootstrap.has_founded();
    // A founder may have the only copy of the writes that it has accepted, so it must be able to start again.
    let state = if has_founded { BootstrapState::Contested } else { BootstrapState::Lost };
    let recorded = inner.record_bootstrap_state(state).await;
    if let Err(error) = &recorded {
        tracing::error!(%error, "can't record that this member has lost data; do not start it again");
    }

    if has_founded {
        inner.fail(FatalError::SecondCluster { member });
    } else if inner.bootstrap.is_alone() || recorded.is_err() {
        inner.fail(FatalError::LostDataDir { member });
    } else {
        let details = "the data directory is empty or outdated".to_owned();
        inner.stop_for_repair(Part::Log, details).await;
    }
}
