//! Whether a log continues a state, which openraft needs to start.
//!
//! ```text
//! state   ==================| applied
//! log          |-----------------------|      the log has the applied entry, or begins right after it
//! ```

use super::codec::{decode_entry, decode_log_id, decode_membership, decode_vote, encode_log_id};
use super::state_machine::{entry_id, log_id};
use super::types::{Membership, Vote};
use crate::log::{Callback, EntryId, FoundLog, HardState, Log, LogError, LogReader, Purged};
use bytes::Bytes;
use openraft::EntryPayload;
use std::io;

/// Why a log does not continue a state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Gap {
    #[error("a damaged segment of its log may have entries that its state lacks")]
    DamagedLog,
    #[error("neither its state database nor a snapshot reaches entry {0}, after which its log begins")]
    StateBehind(u64),
    #[error(
        "its state has entry {0}, which its log lacks, as after a copy of a running member or over a used directory"
    )]
    StateAhead(EntryId),
}

/// Checks that a log, without its damaged segments, continues the state whose last entry is `applied`.
///
/// # Errors
/// If an intact entry can't be read or decoded.
pub(crate) fn find_gap(log: &FoundLog, applied: Option<EntryId>) -> io::Result<Option<Gap>> {
    let index = applied.map(|applied| applied.index);
    let mut dropped = None;
    if !log.damage().is_empty() {
        dropped = log.damaged_through();
        if dropped.is_none() || index < dropped {
            return Ok(Some(Gap::DamagedLog));
        }
    }

    if let Some(logged) = logged_state(log)?.filter(|logged| index < Some(*logged)) {
        return Ok(Some(Gap::StateBehind(logged)));
    }

    let Some(applied) = applied else { return Ok(None) };
    let is_continued = index == dropped || has_entry(log.run(), applied)?;
    Ok((!is_continued).then_some(Gap::StateAhead(applied)))
}

/// Whether the log has other members in the entry from which a state has its membership. Young clusters have the same
/// terms and indexes, so only this tells their states apart.
///
/// # Errors
/// If the entry or the membership can't be read.
pub(crate) fn has_other_members(log: &FoundLog, (set_at, membership): &(EntryId, Bytes)) -> io::Result<bool> {
    let Some(entry) = log.run().read(set_at.index..set_at.index + 1, 0)?.pop() else { return Ok(false) };
    let entry = decode_entry(entry.payload)?;
    if entry_id(&entry.log_id) != *set_at {
        return Ok(false);
    }

    // An earlier release drops the fields that it does not know.
    let urls = |membership: &Membership| -> Vec<(u64, Vec<String>)> {
        membership.nodes().map(|(id, member)| (*id, member.client_urls.clone())).collect()
    };
    let EntryPayload::Membership(logged) = entry.payload else { return Ok(true) };
    Ok(urls(&logged) != urls(&decode_membership(membership.clone())?))
}

/// The last entry that the log expects the state to have; `None` if the log has all entries.
///
/// That is the last purged entry. Release 0.4.0 may also have left a commit index after the end of the log.
///
/// # Errors
/// If the hard state can't be decoded.
pub(crate) fn logged_state(log: &FoundLog) -> io::Result<Option<u64>> {
    let state = log.run().state();
    let purged = state.purged.map(|purged| purged.index);
    let last = log.run().range().map(|(_, last)| last).max(purged);
    let committed = state.committed.map(decode_log_id).transpose()?.map(|id| id.index);
    Ok(if committed > last { committed } else { purged })
}

/// Whether this is an entry of the log, or the last one that was purged.
fn has_entry(log: &LogReader, entry: EntryId) -> io::Result<bool> {
    let purged = log.state().purged.map(|purged| decode_log_id(purged.id)).transpose()?;
    Ok(purged.as_ref().map(entry_id) == Some(entry) || read_id(log, entry.index)? == Some(entry))
}

/// Makes the log begin after the `applied` entry, unless it has that entry and all earlier ones that were not purged.
/// Only committed entries are applied, so a log with another entry at that index was never committed from there on
/// (Raft, log matching property). The vote is kept. `done` is called when the change is durable.
///
/// # Errors
/// If the entry at the applied index can't be read.
pub(crate) fn begin_after_state(log: &mut Log, applied: EntryId, done: Callback) -> io::Result<()> {
    let first_needed = log.state().purged.map_or(1, |purged| purged.index + 1);
    let lacks_beginning = log.range().is_some_and(|(first, _)| first > first_needed);
    let begins_after_state = log.range().is_some_and(|(first, _)| first == applied.index + 1);
    let is_continued = begins_after_state || has_entry(&log.reader(), applied)?;
    if is_continued && !lacks_beginning {
        done(Ok(()));
        return Ok(());
    }

    if let Some((first, last)) = log.range().filter(|_| !is_continued) {
        tracing::warn!(
            first,
            last,
            applied = applied.index,
            "dropped log entries that don't continue the state"
        );
        // A failure is final for the whole log, so `done` gets it.
        log.truncate(first, Box::new(|_: Result<(), LogError>| ()));
    }
    log.purge(purged_through(applied), done);
    Ok(())
}

/// Returns the latest copy of the vote.
///
/// # Errors
/// If a vote can't be decoded.
pub(crate) fn latest_vote(found: &FoundLog) -> io::Result<Option<Bytes>> {
    // The stored bytes are returned, because they also have the nonces of the terms.
    let votes = found.votes().into_iter().map(|stored| Ok((decode_vote(stored.clone())?, stored)));
    let votes = votes.collect::<io::Result<Vec<(Vote, Bytes)>>>()?;
    let latest = votes.into_iter().max_by_key(|(vote, _)| (vote.leader_id.term, vote.committed));
    Ok(latest.map(|(_, stored)| stored))
}

/// The hard state of a log that begins after the `applied` entry.
pub(crate) fn state_after(applied: EntryId, vote: Option<Bytes>) -> HardState {
    let purged = purged_through(applied);
    HardState { vote, committed: Some(purged.id.clone()), purged: Some(purged) }
}

fn purged_through(entry: EntryId) -> Purged {
    Purged { index: entry.index, id: encode_log_id(&log_id(entry)) }
}

/// Term and index of the entry at `index`; `None` if the log does not have it.
pub(super) fn read_id(log: &LogReader, index: u64) -> io::Result<Option<EntryId>> {
    let found = log.read(index..index + 1, 0)?.pop();
    found.map(|entry| Ok(entry_id(&decode_entry(entry.payload)?.log_id))).transpose()
}

#[cfg(test)]
mod tests {
    use super::super::codec::encode_entry;
    use super::super::types::Entry;
    use super::*;
    use crate::files::{Files, MemoryFiles};
    use crate::log::{self, Options};
    use std::sync::Arc;

    /// Small segments, because opening a log reads all of the last one.
    fn options() -> Options {
        Options { segment_bytes: 1 << 16, ..Options::default() }
    }

    fn entry(term: u64, index: u64) -> log::Entry {
        let entry = Entry { log_id: log_id(EntryId { term, index }), payload: EntryPayload::Blank };
        log::Entry { index, payload: encode_entry(&entry) }
    }

    /// Returns a log with entries of these terms, starting at index 0.
    fn log(files: &MemoryFiles, terms: &[u64]) -> Log {
        let mut log = Log::open(Arc::new(files.clone()), options()).unwrap();
        let entries = (0..).zip(terms).map(|(index, term)| entry(*term, index)).collect();
        log.append(entries, Box::new(|_| ()));
        log
    }

    #[test]
    fn drops_the_log_only_without_the_applied_entry() {
        let applied = EntryId { term: 2, index: 4 };
        let contains_applied = [1, 1, 2, 2, 2, 2, 3];
        let conflicts = [1; 9];
        let is_short = [1, 1, 2];
        let is_short_and_newer = [1, 1, 3];

        for (terms, is_kept) in [
            (contains_applied.as_slice(), true),
            (conflicts.as_slice(), false),
            (is_short.as_slice(), false),
            (is_short_and_newer.as_slice(), false),
        ] {
            let files = MemoryFiles::new();
            let mut log = log(&files, terms);
            log.save_vote(bytes::Bytes::from_static(b"vote"), Box::new(|_| ()));

            begin_after_state(&mut log, applied, Box::new(|_| ())).unwrap();

            let last = terms.len() as u64 - 1;
            let actual = (log.range(), log.state().purged.map(|purged| purged.index));
            let expected = if is_kept { (Some((0, last)), None) } else { (None, Some(applied.index)) };
            assert_eq!(actual, expected, "{terms:?}");

            // The same holds after a restart, and new entries are appended after it.
            drop(log);
            let mut log = Log::open(Arc::new(files), options()).unwrap();
            assert_eq!((log.range(), log.state().purged.map(|purged| purged.index)), expected, "{terms:?}");
            assert!(log.state().vote.is_some());

            if !is_kept {
                log.append(vec![entry(4, 5)], Box::new(|_| ()));
                begin_after_state(&mut log, applied, Box::new(|_| ())).unwrap();
                assert_eq!(log.range(), Some((5, 5)));
            }
        }
    }

    fn at(index: u64) -> EntryId {
        EntryId { term: 1, index }
    }

    fn gap(files: &MemoryFiles, applied: Option<EntryId>) -> Option<Gap> {
        find_gap(&FoundLog::read(Arc::new(files.clone()), None, options()).unwrap(), applied).unwrap()
    }

    #[test]
    fn a_log_continues_only_the_states_from_its_beginning_to_its_end() {
        let files = MemoryFiles::new();
        drop(log(&files, &[1; 10]));
        assert_eq!([None, Some(at(0)), Some(at(9))].map(|applied| gap(&files, applied)), [None; 3]);
        assert_eq!(gap(&files, Some(at(10))), Some(Gap::StateAhead(at(10))));
        let other_term = EntryId { term: 2, index: 5 };
        assert_eq!(gap(&files, Some(other_term)), Some(Gap::StateAhead(other_term)));

        Log::open(Arc::new(files.clone()), options()).unwrap().purge(purged_through(at(4)), Box::new(|_| ()));
        assert_eq!(gap(&files, Some(at(4))), None);
        assert_eq!([None, Some(at(3))].map(|applied| gap(&files, applied)), [Some(Gap::StateBehind(4)); 2]);
    }

    #[test]
    fn a_damaged_segment_needs_a_state_with_all_its_entries() {
        let files = MemoryFiles::new();
        let mut first = log(&files, &[1; 5]);
        let (sender, written) = std::sync::mpsc::sync_channel(1);
        first.append(Vec::new(), Box::new(move |outcome| sender.send(outcome).unwrap()));
        written.recv().unwrap().unwrap();
        first.rotation().request();
        first.append((5..10).map(|index| entry(1, index)).collect(), Box::new(|_| ()));
        drop(first);

        files.flip(&files.list().unwrap()[0], 60);
        assert_eq!(gap(&files, Some(at(3))), Some(Gap::DamagedLog));
        assert_eq!([at(4), at(9)].map(|applied| gap(&files, Some(applied))), [None; 2]);
    }
}
