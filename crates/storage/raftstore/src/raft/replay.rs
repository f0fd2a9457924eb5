//! Applies what is intact in a damaged log. Only the offline procedure does this: a member never runs on such a log.
//!
//! ```text
//! state     ======================| applied
//! runs      |-----------|   ???   |-------------|   ???   |-------|
//! replayed                        |-------------|
//! ```
//!
//! Damage before the applied entry costs nothing. After it, the entries are replayed up to the first gap, whether or not
//! the log knows that they were committed: its commit index lags.

use super::codec::decode_entry;
use super::continuation::read_id;
use super::state_machine::committed_entry;
use crate::log::{EntryId, FoundLog, LogReader};
use crate::store::Store;
use std::io;
use std::ops::Range;

/// Bytes of entries that are applied at once.
const BATCH_BYTES: usize = 1 << 20;

/// Applies the entries of `log` that continue the state of `store`. Blocks.
///
/// # Errors
/// If an entry can't be read or applied.
pub(crate) fn replay_intact_entries(log: &FoundLog, store: &Store) -> io::Result<()> {
    for (run, mut range) in continuing_entries(log, store.applied())? {
        while !range.is_empty() {
            let batch = run.read(range.clone(), BATCH_BYTES)?;
            range.start = batch.last().ok_or(io::ErrorKind::UnexpectedEof)?.index + 1;

            let entries =
                batch.into_iter().map(|entry| Ok(committed_entry(decode_entry(entry.payload)?, false)));
            let entries = store.decode(entries.collect::<io::Result<Vec<_>>>()?).map_err(io::Error::other)?;
            store.apply_batch(entries).map_err(io::Error::other)?;
        }
    }
    Ok(())
}

/// The entries that continue the state at `applied`, with the runs that have them.
fn continuing_entries(log: &FoundLog, applied: Option<EntryId>) -> io::Result<Vec<(&LogReader, Range<u64>)>> {
    let first_wanted = applied.map_or(0, |applied| applied.index + 1);
    let mut entries: Vec<(&LogReader, Range<u64>)> = Vec::new();

    for run in log.runs() {
        let Some((first, last)) = run.range() else { continue };
        if contradicts(run, applied)? || (first > first_wanted && !continues(&entries, run, first)?) {
            continue;
        }

        // A later run replaces the entries of an earlier one, as a new leader has done.
        let start = first.max(first_wanted);
        entries.retain_mut(|(_, earlier)| {
            earlier.end = earlier.end.min(start);
            !earlier.is_empty()
        });
        if start <= last {
            entries.push((run, start..last + 1));
        }
    }
    Ok(entries)
}

/// Whether a run has another entry in the place of the applied one. Its later entries were never committed then.
fn contradicts(run: &LogReader, applied: Option<EntryId>) -> io::Result<bool> {
    let applied_here = applied.map(|applied| read_id(run, applied.index)).transpose()?.flatten();
    Ok(applied_here.is_some() && applied_here != applied)
}

/// Whether `run`, which begins at `first`, continues the kept entries. The lost records between them may have replaced
/// the last of those, unless one leader has written both.
fn continues(kept: &[(&LogReader, Range<u64>)], run: &LogReader, first: u64) -> io::Result<bool> {
    let Some((earlier, _)) = kept.iter().find(|(_, range)| range.contains(&(first - 1))) else {
        return Ok(false);
    };

    let term = |id: Option<EntryId>| id.map(|id| id.term);
    Ok(term(read_id(earlier, first - 1)?) == term(read_id(run, first)?))
}
