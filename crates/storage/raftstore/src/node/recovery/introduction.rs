//! What a member says about itself in the survey of another one, while it runs and while it waits for its log.

use super::{Loss, Recovery, State};
use crate::log::EntryId;
use crate::node::Inner;
use crate::node::identity::token_hash;
use crate::raft::{self, Doubt, wire_member};
use crate::store::Store;
use pintle_wire::pintle::peer::{IntroduceResponse, LogStatus};
use pintle_wire::pintle::raft::{LogId, Voters};
use std::collections::BTreeSet;
use std::io;

impl Inner {
    /// The introduction of a running member.
    pub(in crate::node) fn introduce(&self) -> IntroduceResponse {
        let state = self.recovery.state();
        let position = self.consensus.log_position();
        let damage = state.doubt().filter(|doubt| doubt.is_damage);
        let log = self.recovery.log_status(position.last, self.consensus.voter_sets(), damage);

        IntroduceResponse {
            cluster: self.identity.cluster,
            members: self.known_members().iter().map(|known| wire_member(known.id, &known.member)).collect(),
            fresh: !self.has_entries()
                && matches!(state, State::New | State::Member)
                && !self.facts().has_data,
            no_space: self.disk_quota.is_full(),
            log: Some(LogStatus { member: self.identity.member, term: position.term, ..log }),
        }
    }
}

impl Recovery {
    /// The introduction of a member that has not opened its log. It names only what the member would still have if it
    /// gave that log up: the entries and the membership of its state, if it can read one.
    pub(super) fn introduce_without_log(
        &self,
        store: Option<&Store>,
        loss: Loss,
    ) -> io::Result<IntroduceResponse> {
        let mut members = Vec::new();
        let mut voter_sets = Vec::new();
        if let Some((_, membership)) = store.and_then(Store::membership) {
            members
                .extend(raft::members(membership.clone())?.iter().map(|(id, known)| wire_member(*id, known)));
            voter_sets = raft::voter_sets(membership)?;
        }

        let applied = store.and_then(Store::applied).unwrap_or_default();
        let damage = loss.doubt_in(self.state());
        let log = LogStatus { awaits_log: true, ..self.log_status(applied, voter_sets, damage) };
        Ok(IntroduceResponse {
            cluster: self.identity().cluster,
            members,
            log: Some(log),
            ..Default::default()
        })
    }

    fn log_status(&self, last: EntryId, voter_sets: Vec<BTreeSet<u64>>, damage: Option<Doubt>) -> LogStatus {
        let identity = self.identity();
        let wire = |id: EntryId| LogId { term: id.term, index: id.index };
        LogStatus {
            member: identity.member,
            last: Some(wire(last)),
            voters: voter_sets.iter().flatten().copied().collect(),
            voter_sets: voter_sets
                .into_iter()
                .map(|nodes| Voters { nodes: nodes.into_iter().collect() })
                .collect(),
            damaged_through: damage.map(|doubt| wire(doubt.through)),
            is_unproven: !self.state().is_in_raft(),
            token_hash: token_hash(&identity.token),
            ..LogStatus::default()
        }
    }
}
