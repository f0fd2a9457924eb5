//! Makes log and state consistent before openraft starts, and determines which state a member needs to continue with
//! its log. A member that was killed while it installed a snapshot, or that fetched one because its state was lost, may
//! still have the log that the snapshot replaces. That log may end before the snapshot, or contain entries of a former
//! leader at the same indexes. openraft does not start with such a log.

use super::codec::{decode_log_id, encode_log_id};
use super::salvage::read_id;
use super::state_machine::log_id;
use crate::log::{EntryId, Log, LogError, LogReader, Purged};
use std::io;

/// Drops all log entries if the log does not contain the last applied entry, so that it continues after the state. Only
/// committed entries are applied, so other entries at or after that index were never committed (Raft, log matching
/// property). The vote is kept.
///
/// Nobody needs to wait until this is durable: the log is written in order, and after a crash the next start does it
/// again.
///
/// # Errors
/// If the entry at the applied index can't be read.
pub(crate) fn drop_conflicting_entries(log: &mut Log, applied: EntryId) -> io::Result<()> {
    let purged = log.state().purged.map(|purged| purged.index);
    if purged >= Some(applied.index) || read_id(&log.reader(), applied.index)? == Some(applied) {
        return Ok(());
    }

    if let Some((first, last)) = log.range() {
        tracing::warn!(
            first,
            last,
            applied = applied.index,
            "dropped the log entries: they end before the installed snapshot or conflict with it"
        );
        log.truncate(first, Box::new(log_failure));
    }

    let id = encode_log_id(&log_id(applied));
    log.purge(Purged { index: applied.index, id }, Box::new(log_failure));
    Ok(())
}

fn log_failure(outcome: Result<(), LogError>) {
    if let Err(error) = outcome {
        tracing::error!(%error, "can't remove the dropped log entries from disk; the next start drops them again");
    }
}

/// Returns the last entry that the state of a member must contain to start with this log. `None` if the log has all
/// entries.
///
/// That is the last purged entry, or the last committed one if the log ends before it: then a leader's snapshot was
/// installed, and the purge after it was not written any more.
///
/// # Errors
/// If the hard state of the log can't be read.
pub(super) fn required_index(log: &LogReader) -> io::Result<Option<u64>> {
    let state = log.state();
    let purged = state.purged.map(|purged| purged.index);
    let last_index = log.range().map(|(_, last)| last).max(purged);
    let committed = state.committed.map(decode_log_id).transpose()?.map(|id| id.index);
    Ok(if committed > last_index { committed } else { purged })
}

#[cfg(test)]
mod tests {
    use super::super::codec::encode_entry;
    use super::super::types::Entry;
    use super::*;
    use crate::files::MemoryFiles;
    use crate::log::{self, Options};
    use bytes::Bytes;
    use openraft::EntryPayload;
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

            drop_conflicting_entries(&mut log, applied).unwrap();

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
                drop_conflicting_entries(&mut log, applied).unwrap();
                assert_eq!(log.range(), Some((5, 5)));
            }
        }
    }

    fn id(index: u64) -> Bytes {
        encode_log_id(&log_id(EntryId { term: 1, index }))
    }

    #[test]
    fn requires_purged_entries_and_committed_ones_beyond_the_log() {
        let mut log = Log::open(Arc::new(MemoryFiles::new()), Options::default()).unwrap();
        assert_eq!(required_index(&log.reader()).unwrap(), None, "a new log needs no state");

        let entry = |index| log::Entry { index, payload: Bytes::from_static(b"entry") };
        log.append((0..10).map(entry).collect(), Box::new(|_| ()));
        log.save_committed(id(9));
        assert_eq!(required_index(&log.reader()).unwrap(), None, "all entries are in the log");

        log.purge(Purged { index: 4, id: id(4) }, Box::new(|_| ()));
        assert_eq!(required_index(&log.reader()).unwrap(), Some(4), "the other entries are in the log");

        log.save_committed(id(30));
        assert_eq!(
            required_index(&log.reader()).unwrap(),
            Some(30),
            "a snapshot was installed, but the log was not purged after it"
        );

        log.purge(Purged { index: 30, id: id(30) }, Box::new(|_| ()));
        assert_eq!(required_index(&log.reader()).unwrap(), Some(30));

        log.save_committed(Bytes::from_static(b"\xff"));
        assert!(required_index(&log.reader()).is_err());
    }
}
