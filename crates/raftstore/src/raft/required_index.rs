//! Determines which state a member needs to continue with its log.

use super::codec::decode_log_id;
use crate::log::Log;
use std::io;

/// Returns the last entry that the state of a member must contain to start with this log. `None` if the log has all
/// entries.
///
/// That is the last purged entry, or the last committed one if the log ends before it: then a leader's snapshot was
/// installed, and the purge after it was not written any more.
///
/// # Errors
/// If the hard state of the log can't be read.
pub(crate) fn required_index(log: &Log) -> io::Result<Option<u64>> {
    let state = log.state();
    let purged = state.purged.map(|purged| purged.index);
    let last_index = log.range().map(|(_, last)| last).max(purged);
    let committed = state.committed.map(decode_log_id).transpose()?.map(|id| id.index);
    Ok(if committed > last_index { committed } else { purged })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::files::MemoryFiles;
    use crate::log::EntryId;
    use crate::log::{Entry, Options, Purged};
    use crate::raft::codec::encode_log_id;
    use crate::raft::state_machine::log_id;
    use bytes::Bytes;
    use std::sync::Arc;

    fn id(index: u64) -> Bytes {
        encode_log_id(&log_id(EntryId { term: 1, index }))
    }

    #[test]
    fn requires_purged_entries_and_committed_ones_beyond_the_log() {
        let mut log = Log::open(Arc::new(MemoryFiles::new()), Options::default()).unwrap();
        assert_eq!(required_index(&log).unwrap(), None, "a new log needs no state");

        let entry = |index| Entry { index, payload: Bytes::from_static(b"entry") };
        log.append((0..10).map(entry).collect(), Box::new(|_| ()));
        log.save_committed(id(9));
        assert_eq!(required_index(&log).unwrap(), None, "all entries are in the log");

        log.purge(Purged { index: 4, id: id(4) }, Box::new(|_| ()));
        assert_eq!(required_index(&log).unwrap(), Some(4), "the other entries are in the log");

        log.save_committed(id(30));
        assert_eq!(
            required_index(&log).unwrap(),
            Some(30),
            "a snapshot was installed, but the log was not purged after it"
        );

        log.purge(Purged { index: 30, id: id(30) }, Box::new(|_| ()));
        assert_eq!(required_index(&log).unwrap(), Some(30));

        log.save_committed(Bytes::from_static(b"\xff"));
        assert!(required_index(&log).is_err());
    }
}
