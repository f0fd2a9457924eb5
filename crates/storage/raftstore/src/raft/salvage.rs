//! Decides what a member keeps of the log that it has found, and which entries it may have lost.
//!
//! ```text
//! state     ======================| applied
//! runs      |-----------|   ???   |-------------|   ???   |-------|
//! kept                            |-------------|
//! in doubt                                      |-----------------| the end marker says how far the log went
//! ```
//!
//! Damage before the applied entry costs nothing. After it, the entries are kept up to the first gap.

use super::codec::{decode_entry, decode_vote, encode_log_id, encode_vote};
use super::conflict::required_index;
use super::state_machine::{entry_id, log_id};
use super::types::Vote;
use crate::log::{End, EndCondition, EntryId, FoundLog, HardState, LogReader, Purged};
use bytes::Bytes;
use openraft::impls::leader_id_std::LeaderId;
use serde::{Deserialize, Serialize};
use std::io;
use std::ops::Range;

/// Entries that a member may have acknowledged, and no longer has. Until it has caught up, it votes as if it still had
/// them. Otherwise it could help to elect a leader that lacks a committed entry (Alagappan and others, "Protocol-Aware
/// Recovery for Consensus-Based Storage", FAST 2018).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Doubt {
    /// None of the entries is later than this one. Its index is `u64::MAX` if only the term is known.
    pub through: EntryId,
    /// Whether damage is certain. If not, a power loss may have interrupted a write that nobody has relied on.
    pub is_damage: bool,
}

impl Doubt {
    /// Any entry may be lost.
    pub(crate) const UNBOUNDED: Doubt =
        Doubt { through: EntryId { term: u64::MAX, index: u64::MAX }, is_damage: true };

    /// The same doubt, without the entries after `last`.
    pub(crate) fn up_to(self, last: EntryId) -> Doubt {
        Doubt { through: self.through.min(last), ..self }
    }

    /// A doubt that covers both.
    pub(crate) fn merge(self, other: Doubt) -> Doubt {
        Doubt { through: self.through.max(other.through), is_damage: self.is_damage || other.is_damage }
    }

    /// Names the entries for a message. `last` is the last one that the member has.
    pub(crate) fn describe(self, last: EntryId) -> String {
        let first = last.index + 1;
        match self.through.index {
            u64::MAX => format!("any log entries from {first} on"),
            through if through > first => format!("log entries {first} to {through}"),
            through => format!("log entry {through}"),
        }
    }
}

/// What is left of a log.
#[derive(Debug)]
pub(crate) struct Salvage {
    /// The entries after the applied one that are kept, with the runs that have them.
    pub(crate) entries: Vec<(LogReader, Range<u64>)>,
    /// The last entry that the member still has, in its log or in its state.
    pub(crate) last: EntryId,
    /// The entries after it that the member may have had.
    pub(crate) doubt: Option<Doubt>,
}

/// Returns the last entry that the state must contain, so that some part of the log continues it.
///
/// # Errors
/// If the hard state of the log can't be decoded.
pub(crate) fn required_state(found: &FoundLog) -> io::Result<Option<u64>> {
    if let ([log], []) = (found.runs(), found.damage()) {
        return required_index(log);
    }

    let before_first = |run: &LogReader| match run.range() {
        Some((first, _)) => Some(first.checked_sub(1)),
        None => run.state().purged.map(|purged| Some(purged.index)),
    };
    Ok(found.runs().iter().filter_map(before_first).min().flatten())
}

/// Returns the latest copy of the vote, but none before `term_min`. For a later term it returns a vote of `member` for
/// itself: with that, the member follows the leader of the term, and votes for nobody else in it.
///
/// # Errors
/// If a vote can't be decoded.
pub(crate) fn latest_vote(found: &FoundLog, member: u64, term_min: u64) -> io::Result<Option<Bytes>> {
    // The stored bytes are returned, because they also have the nonces of the terms.
    let votes = found.votes().into_iter().map(|stored| Ok((decode_vote(stored.clone())?, stored)));
    let votes = votes.collect::<io::Result<Vec<(Vote, Bytes)>>>()?;
    let latest = votes.into_iter().max_by_key(|(vote, _)| (vote.leader_id.term, vote.committed));

    if latest.as_ref().map_or(0, |(vote, _)| vote.leader_id.term) < term_min {
        let vote = Vote { leader_id: LeaderId { term: term_min, voted_for: member }, committed: false };
        return Ok(Some(encode_vote(&vote)));
    }
    Ok(latest.map(|(_, stored)| stored))
}

/// The hard state of a log that begins after the `applied` entry.
pub(crate) fn state_after(applied: Option<EntryId>, vote: Option<Bytes>) -> HardState {
    let encode = |applied| encode_log_id(&log_id(applied));
    let purged = applied.map(|applied| Purged { index: applied.index, id: encode(applied) });
    HardState { vote, committed: applied.map(encode), purged }
}

/// Selects the entries that continue the state at `applied`.
///
/// # Errors
/// If an entry or a vote can't be read.
pub(crate) fn salvage(found: &FoundLog, applied: Option<EntryId>) -> io::Result<Salvage> {
    let first_wanted = applied.map_or(0, |applied| applied.index + 1);
    let mut entries: Vec<(LogReader, Range<u64>)> = Vec::new();
    let mut has_newest_run = false;

    for run in found.runs() {
        has_newest_run = false;
        let Some((first, last)) = run.range() else { continue };

        if contradicts(run, applied)? {
            continue;
        }
        if first > first_wanted && !continues(&entries, run, first)? {
            continue;
        }

        let start = first.max(first_wanted);
        entries.retain_mut(|(_, earlier)| {
            earlier.end = earlier.end.min(start);
            !earlier.is_empty()
        });
        if start <= last {
            entries.push((run.clone(), start..last + 1));
        }
        has_newest_run = true;
    }

    let last_kept = entries.last().map(|(run, range)| read_id(run, range.end - 1)).transpose()?.flatten();
    let last = last_kept.or(applied).unwrap_or_default();
    let is_whole = found.end().is_intact() && (found.damage().is_empty() || has_newest_run);
    if is_whole {
        return Ok(Salvage { entries, last, doubt: None });
    }

    // A member has no entry of a later term than that of its vote.
    let vote = latest_vote(found, 0, last.term)?.map(decode_vote).transpose()?;
    let term = vote.map_or(0, |vote| vote.leader_id.term);
    Ok(Salvage { entries, last, doubt: doubt(found.end(), term, applied, last) })
}

/// The entries of an open log that continue the state at `applied`; `None` if there are none.
///
/// # Errors
/// If an entry can't be read.
pub(crate) fn entries_after(log: &LogReader, applied: Option<EntryId>) -> io::Result<Option<Range<u64>>> {
    let first_wanted = applied.map_or(0, |applied| applied.index + 1);
    let Some((first, last)) = log.range() else { return Ok(None) };
    let continues = (first..=last).contains(&first_wanted) && !contradicts(log, applied)?;
    Ok(continues.then_some(first_wanted..last + 1))
}

/// The entries of a former leader can still be there if a snapshot was being installed.
fn contradicts(run: &LogReader, applied: Option<EntryId>) -> io::Result<bool> {
    let applied_here = applied.map(|applied| read_id(run, applied.index)).transpose()?.flatten();
    Ok(applied_here.is_some() && applied_here != applied)
}

/// Whether `run`, which begins at `first`, continues the kept entries. The lost records between them may have replaced
/// the last of those, unless one leader has written both.
fn continues(kept: &[(LogReader, Range<u64>)], run: &LogReader, first: u64) -> io::Result<bool> {
    let Some((earlier, _)) = kept.iter().find(|(_, range)| range.contains(&(first - 1))) else {
        return Ok(false);
    };

    let term = |id: Option<EntryId>| id.map(|id| id.term);
    Ok(term(read_id(earlier, first - 1)?) == term(read_id(run, first)?))
}

/// The doubt of a member that has voted in `term`, and keeps the entries up to `last`.
fn doubt(end: End, term: u64, applied: Option<EntryId>, last: EntryId) -> Option<Doubt> {
    let through = EntryId { term, index: end.written.unwrap_or(u64::MAX) };

    // An applied entry is committed, so no leader of a later term has replaced it.
    let is_all_applied = applied.is_some_and(|applied| through.index <= applied.index);
    if is_all_applied || through <= last {
        return None;
    }

    let is_damage = end.condition == EndCondition::Damaged || end.synced > last.index;
    Some(Doubt { through, is_damage })
}

/// Term and index of the entry at `index`; `None` if the run does not have it.
pub(super) fn read_id(run: &LogReader, index: u64) -> io::Result<Option<EntryId>> {
    let found = run.read(index..index + 1, 0)?.pop();
    found.map(|entry| Ok(entry_id(&decode_entry(entry.payload)?.log_id))).transpose()
}

#[cfg(test)]
mod tests {
    use super::*;

    const LAST: EntryId = EntryId { term: 3, index: 49 };

    /// The last entry in doubt after a vote in the next term.
    fn through(written: Option<u64>, applied: u64) -> Option<EntryId> {
        let end = End { condition: EndCondition::Damaged, written, synced: LAST.index };
        let applied = EntryId { index: applied, ..LAST };
        doubt(end, LAST.term + 1, Some(applied), LAST).map(|doubt| doubt.through)
    }

    #[test]
    fn later_vote_puts_no_applied_entry_in_doubt() {
        assert_eq!(through(Some(49), 49), None);
        assert_eq!(through(Some(40), 49), None);
    }

    #[test]
    fn later_vote_puts_every_other_entry_in_doubt() {
        assert_eq!(through(Some(49), 48), Some(EntryId { term: 4, index: 49 }));
        assert_eq!(through(Some(50), 49), Some(EntryId { term: 4, index: 50 }));
        assert_eq!(through(None, 49), Some(EntryId { term: 4, index: u64::MAX }));
    }
}
