//! Adapter from the log to openraft's log storage.

use super::codec::{decode_entry, decode_log_id, decode_vote, encode_entry, encode_log_id};
use super::continuation::read_id;
use super::log_identity::LogIdentity;
use super::log_position::{LogPosition, SharedPosition};
use super::state_machine::entry_id;
use super::term_nonces::TermNonces;
use super::types::{Config, Entry, LogId, Vote};
use crate::executor;
use crate::log::{self, Backlog, EntryId, Log, LogError, LogReader, Purged};
use openraft::entry::RaftEntry;
use openraft::storage::{IOFlushed, LogState, RaftLogStorage};
use openraft::{OptionalSend, RaftLogReader};
use parking_lot::Mutex;
use std::fmt::Debug;
use std::io;
use std::ops::{Bound, Range, RangeBounds};
use std::sync::{Arc, Weak};
use tokio::sync::oneshot;

/// Maximum size in bytes of the entries in one message to a peer, and of one read from the log. One entry is always
/// included.
const READ_MAX: usize = 8 << 20;

/// Writer of the log for openraft.
#[derive(Debug)]
pub(super) struct LogStore {
    member: u64,
    identity: LogIdentity,
    log: Arc<Mutex<Log>>,
    backlog: Arc<Backlog>,
    position: SharedPosition,
    term_nonces: Arc<TermNonces>,
}

/// Reader of the log for openraft, independent of the writer.
#[derive(Clone, Debug)]
pub(super) struct LogStoreReader {
    reader: LogReader,
}

impl LogStore {
    /// Creates the log store of `log`, whose entries are `applied` up to this one.
    pub(super) fn new(
        member: u64,
        log: Log,
        applied: Option<EntryId>,
        term_nonces: Arc<TermNonces>,
    ) -> io::Result<LogStore> {
        let state = log.state();
        let saved = state.committed.map(decode_log_id).transpose()?;
        let committed = saved.as_ref().map(entry_id).max(applied).unwrap_or_default();

        let last_in_log = log.range().map(|(_, last)| read_id(&log.reader(), last)).transpose()?.flatten();
        let last = last_in_log.unwrap_or(committed);
        let term = state.vote.map(decode_vote).transpose()?.map_or(0, |vote| vote.leader_id.term);

        let position = LogPosition { term, last, flushed: last, committed };
        let identity = LogIdentity::of(log.state().vote)?;
        let backlog = Arc::clone(log.backlog());
        let log = Arc::new(Mutex::new(log));
        Ok(LogStore { member, identity, log, backlog, position: Arc::new(position.into()), term_nonces })
    }

    pub(super) fn snapshot_logger(&self) -> SnapshotLogger {
        SnapshotLogger(Arc::downgrade(&self.log))
    }

    /// The position in the log, as it changes.
    pub(super) fn position(&self) -> SharedPosition {
        Arc::clone(&self.position)
    }
}

/// Records a received snapshot in the log before the snapshot is installed. openraft purges the log only afterwards, so
/// a crash would leave a state that is ahead of the log. It does not keep the log open.
#[derive(Clone, Debug)]
pub(super) struct SnapshotLogger(Weak<Mutex<Log>>);

impl SnapshotLogger {
    /// Makes the log begin after the `last` entry of the snapshot, durably.
    pub(super) async fn begin_after(&self, last: LogId) -> io::Result<()> {
        let log = || self.0.upgrade().ok_or_else(|| io::Error::other(LogError::Closed));
        let backlog = Arc::clone(log()?.lock().backlog());
        backlog.wait_for_capacity().await;

        let (callback, wait) = durable();
        log()?.lock().purge(Purged { index: last.index, id: encode_log_id(&last) }, callback);
        wait.await
    }
}

/// Creates a callback and a future that waits for it.
fn durable() -> (log::Callback, impl Future<Output = io::Result<()>>) {
    let (sender, receiver) = oneshot::channel();
    let callback = Box::new(move |outcome: Result<(), LogError>| {
        // Nobody waits any more when the member stops.
        let _ = sender.send(outcome);
    });
    let wait = async move { receiver.await.unwrap_or(Err(LogError::Closed)).map_err(io::Error::other) };
    (callback, wait)
}

impl LogStoreReader {
    /// Old entries for a follower that lags come from the disk, which must not delay heartbeats.
    async fn read(&self, range: Range<u64>) -> io::Result<Vec<log::Entry>> {
        if !self.reader.needs_disk(range.start) {
            return self.reader.read(range, READ_MAX);
        }

        let reader = self.reader.clone();
        executor::blocking(move || reader.read(range, READ_MAX)).await.map_err(io::Error::other)?
    }
}

impl RaftLogReader<Config> for LogStoreReader {
    async fn try_get_log_entries<R: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: R,
    ) -> Result<Vec<Entry>, io::Error> {
        let range = clamp_to_log(&range, self.reader.range());
        let mut entries = Vec::new();
        let mut from = range.start;

        while from < range.end {
            let read = self.read(from..range.end).await?;
            let Some(last) = read.last() else { break };
            from = last.index + 1;
            for entry in read {
                entries.push(decode_entry(entry.payload)?);
            }
        }
        Ok(entries)
    }

    async fn read_vote(&mut self) -> Result<Option<Vote>, io::Error> {
        self.reader.state().vote.map(decode_vote).transpose()
    }

    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> Result<Vec<Entry>, io::Error> {
        let read = self.read(start..end).await?;
        read.into_iter().map(|entry| decode_entry(entry.payload)).collect()
    }
}

impl RaftLogStorage<Config> for LogStore {
    type LogReader = LogStoreReader;

    async fn get_log_state(&mut self) -> Result<LogState<Config>, io::Error> {
        let purged = self.log.lock().state().purged.map(|purged| decode_log_id(purged.id)).transpose()?;

        let range = self.log.lock().range();
        let last = match range {
            Some((_, last)) => {
                let mut read = self.log.lock().reader().read(last..last + 1, READ_MAX)?;
                let entry =
                    read.pop().ok_or_else(|| io::Error::other("the last entry is missing in the log"))?;
                Some(decode_entry(entry.payload)?.log_id())
            }
            None => purged,
        };
        Ok(LogState { last_purged_log_id: purged, last_log_id: last })
    }

    async fn get_log_reader(&mut self) -> LogStoreReader {
        LogStoreReader { reader: self.log.lock().reader() }
    }

    async fn save_vote(&mut self, vote: &Vote) -> Result<(), io::Error> {
        let (callback, wait) = durable();
        self.backlog.wait_for_capacity().await;
        self.position.lock().vote(vote.leader_id.term)?;
        if vote.committed && vote.leader_id.voted_for == self.member {
            self.term_nonces.draw(vote.leader_id.term);
        }
        self.log.lock().save_vote(self.identity.append_to(&self.term_nonces.save_with(vote)), callback);
        // A vote must be durable before it is sent, or this member could vote twice in a term after a crash.
        wait.await
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> Result<(), io::Error> {
        // It need not be durable at once: a member that has lost its commit index learns it from the leader again.
        if let Some(committed) = committed {
            self.position.lock().commit(entry_id(&committed))?;
            self.log.lock().save_committed(encode_log_id(&committed));
        }
        Ok(())
    }

    async fn read_committed(&mut self) -> Result<Option<LogId>, io::Error> {
        self.log.lock().state().committed.map(decode_log_id).transpose()
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<Config>) -> Result<(), io::Error>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        // They normally arrive with a new vote. But a snapshot brings the vote of its leader without them.
        let vote = self.term_nonces.are_unsaved().then(|| self.log.lock().state().vote).flatten();
        if let Some(vote) = vote {
            self.save_vote(&decode_vote(vote)?).await?;
        }

        let encode = |entry: Entry| {
            self.position.lock().append(entry_id(&entry.log_id))?;
            Ok(log::Entry { index: entry.log_id.index, payload: encode_entry(&entry) })
        };
        let entries = entries.into_iter().map(encode).collect::<io::Result<Vec<_>>>()?;

        // There is no wait for the disk here: openraft counts the entries for a commit only after this callback.
        let position = self.position();
        let last = position.lock().last;
        let on_durable = Box::new(move |outcome: Result<(), LogError>| {
            if outcome.is_ok() {
                position.lock().flushed = last;
            }
            callback.io_completed(outcome.map_err(io::Error::other));
        });

        self.backlog.wait_for_capacity().await;
        self.log.lock().append(entries, on_durable);
        Ok(())
    }

    async fn truncate_after(&mut self, last: Option<LogId>) -> Result<(), io::Error> {
        let (callback, wait) = durable();
        self.backlog.wait_for_capacity().await;
        self.position.lock().truncate_after(last.as_ref().map(entry_id).unwrap_or_default())?;
        self.log.lock().truncate(last.map_or(0, |last| last.index + 1), callback);
        wait.await
    }

    /// Does not wait for the disk, because openraft does nothing else meanwhile. The log is written in order, and a
    /// start repeats a purge that it needs.
    async fn purge(&mut self, id: LogId) -> Result<(), io::Error> {
        let callback = Box::new(|outcome: Result<(), LogError>| {
            if let Err(error) = outcome {
                tracing::error!(%error, "can't purge the log; this member stops at its next write");
            }
        });

        self.backlog.wait_for_capacity().await;
        self.position.lock().commit(entry_id(&id))?;
        self.log.lock().purge(Purged { index: id.index, id: encode_log_id(&id) }, callback);
        Ok(())
    }
}

/// Returns the part of `range` that is in the log.
fn clamp_to_log(range: &impl RangeBounds<u64>, log_range: Option<(u64, u64)>) -> Range<u64> {
    let Some((first, last)) = log_range else { return 0..0 };

    let start = match range.start_bound() {
        Bound::Included(start) => *start,
        Bound::Excluded(before) => before + 1,
        Bound::Unbounded => 0,
    };
    let end = match range.end_bound() {
        Bound::Included(last) => last.saturating_add(1),
        Bound::Excluded(end) => *end,
        Bound::Unbounded => u64::MAX,
    };
    start.max(first)..end.min(last + 1)
}
