//! Authorization of other members. TLS admits every certificate of the peer CA, and a removed member keeps its
//! certificate. So each request is checked against the membership.
//!
//! ```text
//! PeerCall::Service     only from members. If this member does not know the sender, it asks the leader.
//! PeerCall::Consensus   also from unknown senders while no leader is reachable: this member may have an outdated
//!                       membership, and they may be the majority that can update it.
//! ```

use super::Node;
use crate::log::EntryId;
use crate::raft::{PeerError, Rejection, members};
use parking_lot::RwLock;
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::timeout;

/// Timeout for confirming the membership with the leader.
const LINEARIZE_TIMEOUT: Duration = Duration::from_secs(2);

/// Type of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PeerCall {
    /// Requests of the Raft protocol: append entries, votes, snapshots from the leader and leadership transfer.
    Consensus,
    /// All other requests: forwarded reads and writes, membership changes, fetching a snapshot.
    Service,
}

/// Authorizes requests of other members.
#[derive(Debug)]
pub struct PeerAccess {
    node: Node,
    /// Members in the applied state, and the entry that set them.
    applied: RwLock<(Option<EntryId>, BTreeSet<u64>)>,
}

impl PeerAccess {
    /// Creates the authorization for requests to `node`.
    pub fn new(node: Node) -> PeerAccess {
        PeerAccess { node, applied: RwLock::default() }
    }

    /// Returns the node.
    pub fn node(&self) -> &Node {
        &self.node
    }

    /// Rejects requests of senders that are not members.
    ///
    /// # Errors
    /// [`PeerError::Rejected`].
    pub async fn admit(&self, from: u64, call: PeerCall) -> Result<(), PeerError> {
        if self.is_applied(from) || self.node.inner.member(from).is_some() {
            return Ok(());
        }

        let leader = self.node.leadership().leader;
        // A leader that removes itself leads until the others know it.
        if call == PeerCall::Consensus && (leader == Some(from) || !self.node.has_leader()) {
            return Ok(());
        }

        // The sender may have been added by an entry that this member has not received yet.
        let linearized = timeout(LINEARIZE_TIMEOUT, self.node.linearize()).await;
        if self.is_applied(from) {
            return Ok(());
        }

        match linearized {
            Ok(Ok(())) => Err(PeerError::Rejected(Rejection::PermissionDenied(format!(
                "member {from:x} is not in this cluster: it was removed, or never added"
            )))),
            _ if call == PeerCall::Consensus => Ok(()),
            _ => Err(PeerError::Rejected(Rejection::Unavailable(format!(
                "member {from:x} is unknown here, and no leader confirms the membership"
            )))),
        }
    }

    fn is_applied(&self, id: u64) -> bool {
        let Some((entry_id, membership)) = self.node.inner.store.membership() else { return false };

        // Decoding the membership for each request would be costly, so its IDs are cached until another one is applied.
        {
            let (cached_entry, ids) = &*self.applied.read();
            if *cached_entry == Some(entry_id) {
                return ids.contains(&id);
            }
        }

        let Ok(membership) = members(membership) else { return false };
        let ids: BTreeSet<u64> = membership.into_keys().collect();
        let is_member = ids.contains(&id);
        *self.applied.write() = (Some(entry_id), ids);
        is_member
    }
}
