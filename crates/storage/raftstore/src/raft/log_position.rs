//! What openraft has written to the log, and the invariants of Raft that must hold for it. They are checked in all
//! builds: a member that goes on after one has broken would give other answers than the rest of its cluster.
//!
//! The metrics of openraft can't serve for this, because they lag behind the log.

use crate::log::EntryId;
use parking_lot::Mutex;
use std::io;
use std::sync::Arc;

/// The position of a member in its log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LogPosition {
    /// Term of its vote.
    pub term: u64,
    /// The last entry, which need not be durable yet.
    pub last: EntryId,
    /// The latest entry that has been durable since the start.
    pub flushed: EntryId,
    /// The last entry that is known to be committed.
    pub committed: EntryId,
}

/// The position, shared by the log store and its readers.
pub(super) type SharedPosition = Arc<Mutex<LogPosition>>;

impl LogPosition {
    /// Whether a leader that has this entry lacks a committed entry of this member. That can only happen after a
    /// majority has lost data. openraft would take the leader's entries for those that this member has applied.
    pub(super) fn is_contradicted_by(&self, entry: EntryId) -> bool {
        // The terms in a log never decrease.
        match entry.index.cmp(&self.committed.index) {
            std::cmp::Ordering::Less => entry.term > self.committed.term,
            std::cmp::Ordering::Equal => entry.term != self.committed.term,
            std::cmp::Ordering::Greater => entry.term < self.committed.term,
        }
    }

    pub(super) fn vote(&mut self, term: u64) -> io::Result<()> {
        if term < self.term {
            return Err(broken(format!("the vote goes back from term {} to term {term}", self.term)));
        }
        self.term = term;
        Ok(())
    }

    pub(super) fn append(&mut self, entry: EntryId) -> io::Result<()> {
        if entry.term < self.last.term || entry.term > self.term {
            return Err(broken(format!(
                "entry {entry} can't follow entry {} in term {}",
                self.last, self.term
            )));
        }
        self.last = entry;
        Ok(())
    }

    pub(super) fn truncate_after(&mut self, last: EntryId) -> io::Result<()> {
        if last.index < self.committed.index {
            return Err(broken(format!("the committed entry {} is to be removed", self.committed)));
        }
        self.last = last;
        Ok(())
    }

    /// Notes an entry that is committed, or that a snapshot contains.
    pub(super) fn commit(&mut self, entry: EntryId) -> io::Result<()> {
        if self.is_contradicted_by(entry) {
            return Err(broken(format!(
                "the entries {} and {entry} can't both be committed",
                self.committed
            )));
        }
        self.committed = self.committed.max(entry);
        if entry.index > self.last.index {
            self.last = entry;
        }
        Ok(())
    }
}

/// The error for a broken invariant, which stops consensus.
pub(super) fn broken(invariant: String) -> io::Error {
    io::Error::other(format!("an invariant of Raft is broken: {invariant}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(term: u64, index: u64) -> EntryId {
        EntryId { term, index }
    }

    const POSITION: LogPosition = LogPosition {
        term: 4,
        last: EntryId { term: 3, index: 12 },
        flushed: EntryId { term: 3, index: 12 },
        committed: EntryId { term: 3, index: 10 },
    };

    #[test]
    fn only_entries_that_fit_the_committed_one_are_accepted() {
        for fitting in [id(1, 2), id(3, 9), id(3, 10), id(3, 11), id(4, 11)] {
            assert!(!POSITION.is_contradicted_by(fitting), "{fitting}");
        }
        for contradicting in [id(4, 9), id(4, 10), id(2, 10), id(2, 11)] {
            assert!(POSITION.is_contradicted_by(contradicting), "{contradicting}");
        }
    }

    #[test]
    fn changes_that_raft_forbids_are_errors() {
        let is_allowed = |change: fn(&mut LogPosition) -> io::Result<()>| change(&mut { POSITION }).is_ok();

        assert!(is_allowed(|position| position.vote(4)) && !is_allowed(|position| position.vote(3)));
        assert!(is_allowed(|position| position.append(id(4, 13))));
        assert!(!is_allowed(|position| position.append(id(2, 13))));
        assert!(!is_allowed(|position| position.append(id(5, 13))));
        assert!(is_allowed(|position| position.truncate_after(id(3, 10))));
        assert!(!is_allowed(|position| position.truncate_after(id(3, 9))));
        assert!(!is_allowed(|position| position.commit(id(4, 10))));
    }
}
