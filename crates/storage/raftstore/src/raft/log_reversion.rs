//! Followers that lack entries which they have acknowledged, as their leader sees them. When openraft learns of such a
//! conflict, it sends the entries again.
//!
//! It may learn of it only if the entries never counted for a commit. Otherwise the member could help to elect a leader
//! that lacks acknowledged writes. The leader reports the loss to it, and it restarts to recover from it.

use super::types::LogId;
use parking_lot::Mutex;
use std::collections::BTreeMap;

/// What the followers have acknowledged to this member in the last term that it has led.
#[derive(Debug, Default)]
pub(super) struct Acknowledgements {
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    term: u64,
    followers: BTreeMap<u64, Acknowledged>,
}

/// Numbers of entries, from the beginning of the log, that a follower has acknowledged.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Acknowledged {
    /// In responses to append requests.
    pub(super) appended: u64,
    /// Also by accepting a snapshot, whose entries were committed without it.
    matched: u64,
    /// How often the follower was allowed to get entries again.
    reversions: u64,
    is_loss_logged: bool,
}

/// A response that says that a follower lacks an entry.
pub(super) struct Conflict {
    /// Index of the entry.
    pub(super) missing: u64,
    /// What was acknowledged when the stream of the request began.
    pub(super) before: Acknowledged,
    /// Number of entries without which the follower has to repair its log.
    pub(super) required: u64,
}

impl Acknowledged {
    fn admit(&mut self, follower: u64, conflict: &Conflict) -> bool {
        let Conflict { missing, before, required } = *conflict;

        // A conflict at an entry that was never acknowledged is the normal search for where the logs match.
        if !self.contains(missing) {
            return true;
        }
        // The follower has acknowledged the entry on another stream meanwhile, so this response is probably outdated.
        // If it is not, the next request gets the conflict again.
        if !before.contains(missing) || before.reversions != self.reversions {
            return false;
        }
        if missing < required {
            self.log_loss(follower, missing);
            return false;
        }

        // The follower must still have the entries that counted for a commit. If there are more of them now, the next
        // request tells it so.
        if before.appended != self.appended {
            return false;
        }

        let reversions = self.reversions + 1;
        *self = Acknowledged { appended: required, matched: required, reversions, is_loss_logged: false };
        true
    }

    /// Logs once that a follower has lost entries and does not know it.
    fn log_loss(&mut self, follower: u64, index: u64) {
        if self.is_loss_logged {
            return;
        }

        self.is_loss_logged = true;
        tracing::error!(
            member = format!("{follower:x}"),
            index,
            "follower log is reverted: the member lacks an entry that it has acknowledged; it gets its entries \
             again when it has restarted to repair its log"
        );
    }

    /// Whether the entry at this index is one of them.
    fn contains(&self, index: u64) -> bool {
        index < self.matched
    }
}

impl Acknowledgements {
    /// What a follower has acknowledged in this term.
    pub(super) fn of(&self, follower: u64, term: u64) -> Acknowledged {
        let mut found = Acknowledged::default();
        self.update(follower, term, |acknowledged| found = *acknowledged);
        found
    }

    /// Records a successful append request.
    pub(super) fn note_appended(&self, follower: u64, term: u64, through: Option<LogId>) {
        self.update(follower, term, |acknowledged| {
            acknowledged.appended = acknowledged.appended.max(entry_count(through));
            acknowledged.matched = acknowledged.matched.max(entry_count(through));
        });
    }

    /// Records an accepted snapshot.
    pub(super) fn note_installed(&self, follower: u64, term: u64, through: Option<LogId>) {
        self.update(follower, term, |acknowledged| {
            acknowledged.matched = acknowledged.matched.max(entry_count(through))
        });
    }

    /// Returns whether openraft may learn of a conflict.
    pub(super) fn admit(&self, follower: u64, term: u64, conflict: &Conflict) -> bool {
        // openraft ignores the responses of a term that is over.
        let mut is_admitted = true;
        self.update(follower, term, |acknowledged| is_admitted = acknowledged.admit(follower, conflict));
        is_admitted
    }

    /// Calls `change` unless the term is over.
    fn update(&self, follower: u64, term: u64, change: impl FnOnce(&mut Acknowledged)) {
        let mut state = self.state.lock();
        if term > state.term {
            *state = State { term, ..State::default() };
        }

        if term == state.term {
            change(state.followers.entry(follower).or_default());
        }
    }
}

fn entry_count(through: Option<LogId>) -> u64 {
    through.map_or(0, |id| id.index.saturating_add(1))
}
