//! What a running member says about itself in the survey of another one.

use super::State;
use crate::node::Inner;
use crate::node::directory::identity::token_hash;
use crate::raft::{PeerError, Rejection, members, wire_member};
use pintle_wire::pintle::peer::{IntroduceResponse, LogStatus, MembersResponse};
use pintle_wire::pintle::raft::{LogId, Voters};
use std::sync::Arc;

impl Inner {
    /// Says who this member is, and which members it knows.
    pub(in crate::node) fn introduce(&self) -> IntroduceResponse {
        let last = self.consensus.log_position().last;
        let voter_sets = self.consensus.voter_sets().into_iter();
        let log = LogStatus {
            member: self.identity.member,
            last: Some(LogId { term: last.term, index: last.index }),
            voter_sets: voter_sets.map(|nodes| Voters { nodes: nodes.into_iter().collect() }).collect(),
            is_unproven: !self.recovery.is_in_raft(),
            token_hash: token_hash(&self.identity.token),
        };

        IntroduceResponse {
            cluster: self.identity.cluster,
            members: self.known_members().iter().map(|known| wire_member(known.id, &known.member)).collect(),
            fresh: matches!(self.recovery.state(), State::New | State::Member) && !self.facts().has_data,
            no_space: self.disk_quota.is_full(),
            log: Some(log),
        }
    }

    /// Returns the members, once a quorum has confirmed that this member has every committed entry. The member that
    /// asks may then move its own copy aside, so this one checks that its files have not been deleted, too.
    pub(in crate::node) async fn confirm_members(self: &Arc<Self>) -> Result<MembersResponse, PeerError> {
        self.reads.linearize().await.map_err(unavailable)?;
        let missing = self.on_disk(Inner::missing_file).await.map_err(unavailable)?;
        if missing.is_some() || !self.recovery.is_in_raft() {
            return Err(unavailable("its files are damaged or gone"));
        }

        // Use the applied membership: one that is only in the log may still be dropped.
        let (_, membership) =
            self.store.membership().ok_or_else(|| unavailable("it does not know any members"))?;
        let confirmed = members(membership).map_err(unavailable)?;
        Ok(MembersResponse {
            members: confirmed.iter().map(|(id, member)| wire_member(*id, member)).collect(),
        })
    }
}

pub(super) fn unavailable(why: impl std::fmt::Display) -> PeerError {
    PeerError::Rejected(Rejection::Unavailable(why.to_string()))
}
