//! Detects a term that was used twice. Raft takes entries with the same term and index for equal, but members whose
//! disks went back in time forget their votes, and elect a second leader in a term.
//!
//! So each leader draws a random number for its term, and begins each append stream with those of the latest terms. A
//! follower compares them with its own before it accepts anything. They are stored with the vote, which is synced for
//! each new leader anyway, and which outlasts snapshots and purges.

use super::codec::{encode_vote, invalid};
use super::types::{Runtime, Vote};
use bytes::Bytes;
use openraft::AsyncRuntime;
use parking_lot::Mutex;
use pintle_wire::pintle::raft::{TermNonce, VoteSuffix};
use prost::Message;
use rand_of_openraft::RngExt;
use std::collections::BTreeMap;
use std::io;

/// Number of terms that are remembered. With the vote, they must fit into the one sector of the log's witness.
const TERMS_MAX: usize = 24;

/// The nonces of the latest terms that had a leader. Terms from before release 0.4 have none.
#[derive(Debug, Default)]
pub(super) struct TermNonces(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    by_term: BTreeMap<u64, u32>,
    is_unsaved: bool,
}

impl TermNonces {
    /// Reads the nonces that were stored with a vote.
    pub(super) fn decode(vote: Option<Bytes>) -> io::Result<TermNonces> {
        let suffix = VoteSuffix::decode(vote.unwrap_or_default()).map_err(invalid)?;
        let by_term = suffix.term_nonces.iter().map(|stored| (stored.term, stored.nonce)).collect();
        Ok(TermNonces(Mutex::new(State { by_term, is_unsaved: false })))
    }

    /// Encodes a vote with the nonces. The caller must write it to the log.
    pub(super) fn save_with(&self, vote: &Vote) -> Bytes {
        self.0.lock().is_unsaved = false;
        let mut bytes = encode_vote(vote).to_vec();
        bytes.extend(VoteSuffix { term_nonces: self.all() }.encode_to_vec());
        bytes.into()
    }

    /// Whether they have changed since they were saved.
    pub(super) fn are_unsaved(&self) -> bool {
        self.0.lock().is_unsaved
    }

    /// All nonces, for a message.
    pub(super) fn all(&self) -> Vec<TermNonce> {
        self.0.lock().by_term.iter().map(|(&term, &nonce)| TermNonce { term, nonce }).collect()
    }

    /// The nonce of a term, if it is known.
    pub(super) fn of(&self, term: u64) -> Option<u32> {
        self.0.lock().by_term.get(&term).copied()
    }

    /// Draws the nonce of a term that this member has won, unless it has done so already.
    pub(super) fn draw(&self, term: u64) {
        if self.of(term).is_none() {
            let nonce = Runtime::thread_rng().random_range(1..=u32::MAX);
            self.adopt(&[TermNonce { term, nonce }], term);
        }
    }

    /// Returns a term for which another member has a different nonce. Terms after that of this member's last entry
    /// don't count, because it has no entry of them that could differ.
    pub(super) fn reused_term(&self, theirs: &[TermNonce], last_entry_term: u64) -> Option<u64> {
        let differs = |their: &&TermNonce| self.of(their.term).is_some_and(|own| own != their.nonce);
        theirs.iter().filter(differs).map(|their| their.term).find(|term| *term <= last_entry_term)
    }

    /// Takes over the nonces of the leader of `term`.
    pub(super) fn adopt(&self, leaders: &[TermNonce], term: u64) {
        let mut state = self.0.lock();
        let mut by_term = state.by_term.clone();
        let valid = leaders.iter().filter(|their| their.term <= term);
        by_term.extend(valid.map(|their| (their.term, their.nonce)));
        while by_term.len() > TERMS_MAX {
            by_term.pop_first();
        }

        if by_term != state.by_term {
            *state = State { by_term, is_unsaved: true };
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft::codec::decode_vote;
    use crate::raft::messages::TERM_MAX;
    use openraft::impls::leader_id_std::LeaderId;

    #[test]
    fn the_largest_vote_fits_the_witness_and_is_still_a_vote() {
        let nonces = TermNonces::default();
        (TERM_MAX - 100..=TERM_MAX).for_each(|term| nonces.draw(term));
        let vote = Vote { leader_id: LeaderId { term: TERM_MAX, voted_for: u64::MAX }, committed: true };

        let stored = nonces.save_with(&vote);
        assert!(stored.len() < 450);
        assert_eq!(decode_vote(stored.clone()).unwrap(), vote);
        assert_eq!(TermNonces::decode(Some(stored)).unwrap().all(), nonces.all());
        assert_eq!(TermNonces::decode(Some(encode_vote(&vote))).unwrap().all(), []);

        nonces.adopt(&nonces.all(), TERM_MAX);
        assert!(!nonces.are_unsaved(), "a new stream of the same leader needs no sync");
    }

    #[test]
    fn only_a_known_term_with_entries_can_differ() {
        let nonce = |term, nonce| TermNonce { term, nonce };
        let own = TermNonces::default();
        own.adopt(&[nonce(2, 20), nonce(4, 40)], 4);

        let theirs = [nonce(2, 20), nonce(3, 30), nonce(4, 41), nonce(5, 50)];
        assert_eq!(own.reused_term(&theirs, 4), Some(4));
        assert_eq!(own.reused_term(&theirs, 3), None);
    }
}
