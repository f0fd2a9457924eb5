//! Initial log of a cluster restored from a backup. It looks as if the members had committed that state in one entry,
//! created a snapshot of it and purged the entry.

use super::codec::{decode_membership, encode_log_id, encode_membership, encode_vote};
use super::log_identity::LogIdentity;
use super::state_machine::log_id;
use super::types::{Member, Membership, Vote};
use crate::log::{EntryId, HardState};
use bytes::Bytes;
use openraft::impls::leader_id_std::LeaderId;
use std::collections::{BTreeMap, BTreeSet};
use std::io;

/// The first log entry of every member.
const FIRST: EntryId = EntryId { term: 1, index: 1 };

/// Initial Raft state. Except for the ID of the log, it is the same on every member. So each of them can become the
/// leader, and needs no data from the others.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct InitialRaftState {
    /// Last entry in the restored state.
    pub(crate) entry_id: EntryId,
    /// Membership stored in the state.
    pub(crate) membership: Bytes,
    /// Hard state of the log, which has no entries.
    pub(crate) log: HardState,
}

impl InitialRaftState {
    /// Creates the initial state of a cluster with these members, all of them voters.
    ///
    /// # Errors
    /// If the members are not a valid cluster.
    pub(crate) fn of(members: BTreeMap<u64, Member>) -> io::Result<InitialRaftState> {
        let voters: BTreeSet<u64> = members.keys().copied().collect();
        let first =
            voters.first().copied().ok_or_else(|| io::Error::other("a cluster needs at least one member"))?;
        let membership = Membership::new(vec![voters], members).map_err(io::Error::other)?;

        let id = log_id(FIRST);
        // A vote in the term of the entry that no member has won, so the first election is for the next term.
        let leader_id = LeaderId { term: FIRST.term, voted_for: first };
        let vote = Vote { leader_id, committed: false };

        let log = HardState {
            vote: Some(LogIdentity::of(None)?.append_to(&encode_vote(&vote))),
            committed: Some(encode_log_id(&id)),
            purged: Some(crate::log::Purged { index: FIRST.index, id: encode_log_id(&id) }),
        };
        Ok(InitialRaftState { entry_id: FIRST, membership: encode_membership(&membership), log })
    }
}

/// Decodes the members of a stored membership, by ID.
///
/// # Errors
/// If the bytes are not a valid membership.
pub(crate) fn members(membership: Bytes) -> io::Result<BTreeMap<u64, Member>> {
    let membership = decode_membership(membership)?;
    Ok(membership.nodes().map(|(id, member)| (*id, member.clone())).collect())
}
