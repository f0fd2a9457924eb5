//! Reads the events of one watch from its current position. Reading from memory does not block; reading from disk runs
//! on a blocking thread.
//!
//! The progress of a watch is the revision up to which its client has received every event. A client that reconnects
//! resumes after that revision, so it must never be ahead of the events sent.

use super::backlog::{Backlog, Run};
use super::groups::{WatcherGroup, WatcherGroups};
use super::{Event, EventBatch, WatchError, WatchOptions};
use crate::counters::Counters;
use crate::key_index::{Change, ChangeId, Record, Span};
use crate::records::{Records, Revision, missing_record};
use std::fmt::Debug;
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// Maximum number of revisions in a batch.
const REVISIONS: usize = 256;
/// Bytes of history read at once.
const HISTORY_BYTES: usize = 1 << 20;

/// State that watches read from.
pub(crate) trait WatchSource: Debug + Send + Sync {
    /// Returns the current records.
    fn records(&self) -> Arc<Records>;
    /// Compact revision: revisions below it can't be read.
    fn compacted(&self) -> u64;
    /// Returns the version of `key` that its change at `revision` replaced.
    fn before(&self, key: &[u8], revision: u64) -> Option<ChangeId>;
    /// Visits the revisions at which the first keys of a span have changed. Returns the rest of the span.
    fn visit_revisions(&self, span: &Span, keys: usize, visit: &mut dyn FnMut(u64)) -> Option<Span>;
    /// Returns the groups of watchers.
    fn watcher_groups(&self) -> &WatcherGroups;
    /// Returns the metrics counters.
    fn counters(&self) -> &Counters;
}

/// Position of a watch.
#[derive(Clone, Debug)]
pub(super) struct Cursor {
    pub(super) subscription: Arc<Subscription>,
    pub(super) request: Arc<WatchOptions>,
    /// All events below this revision were delivered.
    pub(super) position: u64,
    /// What is left to read, if the watch has been behind.
    pub(super) backlog: Option<Arc<Backlog>>,
    /// A revision with more bytes of events ends the watch as if it were compacted, so that its client lists again.
    pub(super) revision_bytes_max: usize,
}

/// Result of one read.
#[derive(Debug)]
pub(super) enum ReadOutcome {
    /// New events.
    Batch(EventBatch),
    /// No events yet, but there are more revisions to read.
    CatchingUp,
    /// No events until the next notification.
    UpToDate,
    /// The next revisions are not in memory.
    NeedsDisk,
}

/// Where a read may look for records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ReadFrom {
    Memory,
    Disk,
}

/// Events collected for a batch.
#[derive(Default)]
struct Collected {
    events: Vec<Event>,
    bytes: usize,
}

impl Collected {
    /// Whether the batch has no space for another revision. An empty batch always has.
    fn is_full(&self, max_bytes: usize) -> bool {
        !self.events.is_empty() && self.bytes >= max_bytes
    }
}

/// A record is needed that is not in memory.
struct OutOfReach;

impl Cursor {
    /// Reads the next events and advances the position past them.
    pub(super) fn read(&mut self, max_bytes: usize, read_from: ReadFrom) -> Result<ReadOutcome, WatchError> {
        if self.subscription.source.watcher_groups().is_stopped() {
            return Err(WatchError::Stopped);
        }

        // Read this before the matches, so that they include everything published.
        let published = self.subscription.source.watcher_groups().published();
        match self.subscription.group.since(self.position, published, REVISIONS) {
            Ok(matches) if matches.is_empty() => {
                self.position = self.position.max(published + 1);
                Ok(ReadOutcome::UpToDate)
            }
            Ok(matches) => self.deliver(&matches, published, max_bytes, read_from),
            Err(complete_from) => self.replay(published.min(complete_from - 1), max_bytes, read_from),
        }
    }

    /// Delivers revisions known to match.
    fn deliver(
        &mut self,
        matches: &[u64],
        published: u64,
        max_bytes: usize,
        read_from: ReadFrom,
    ) -> Result<ReadOutcome, WatchError> {
        let records = self.subscription.source.records();
        let mut collected = Collected::default();
        // No revision between the matches has events, so it does not matter whether they were compacted.
        let mut position = matches.first().copied().unwrap_or(self.position).max(self.position);
        for revision in matches {
            if collected.is_full(max_bytes) {
                break;
            }

            let changes = match (records.recent_revision(*revision), read_from) {
                (Some(changes), _) => Revision::Recent(changes),
                (None, ReadFrom::Memory) if collected.events.is_empty() => return Ok(ReadOutcome::NeedsDisk),
                (None, ReadFrom::Memory) => break,
                (None, ReadFrom::Disk) => match self.read_revisions(&records, *revision, *revision)?.pop() {
                    Some(revision) => revision,
                    None => {
                        let at = ChangeId { revision: *revision, sub: 0 };
                        return Err(WatchError::Damaged(missing_record(at)));
                    }
                },
            };

            match self.collect(&records, changes, read_from, &mut collected)? {
                Ok(()) => position = revision + 1,
                Err(OutOfReach) if collected.events.is_empty() => return Ok(ReadOutcome::NeedsDisk),
                Err(OutOfReach) => break,
            }
        }

        let has_delivered_all =
            matches.len() < REVISIONS && matches.last().is_none_or(|last| position > *last);
        self.position = if has_delivered_all { position.max(published + 1) } else { position };

        if collected.events.is_empty() {
            return Ok(ReadOutcome::CatchingUp);
        }
        self.subscription.source.counters().live_batches.fetch_add(1, Ordering::Relaxed);
        Ok(ReadOutcome::Batch(EventBatch { events: collected.events, through: self.position - 1 }))
    }

    /// Reads the history up to and including `to`, the last revision before the group's remembered matches.
    fn replay(&mut self, to: u64, max_bytes: usize, read_from: ReadFrom) -> Result<ReadOutcome, WatchError> {
        self.check(self.position)?;
        let records = self.subscription.source.records();
        if read_from == ReadFrom::Memory && (self.request.prev || records.is_on_disk_only(self.position)) {
            return Ok(ReadOutcome::NeedsDisk);
        }

        let Some(run) = self.next_run(to, read_from)? else { return Ok(ReadOutcome::CatchingUp) };
        self.subscription.source.counters().replays.fetch_add(1, Ordering::Relaxed);
        let read = records.history(run.first, run.last, HISTORY_BYTES);
        // Before the result is used: a compaction during the read makes records disappear, which is not damage.
        self.check(self.position)?;
        let history = read?;

        let mut collected = Collected::default();
        let mut through = history.through;
        for revision in history.revisions {
            if collected.is_full(max_bytes) {
                through = revision.number() - 1;
                break;
            }
            if self.collect(&records, revision, ReadFrom::Disk, &mut collected)?.is_err() {
                return Ok(ReadOutcome::NeedsDisk);
            }
        }

        // Previous records may have been compacted while they were collected.
        self.check(self.position)?;
        self.position = self.position.max(through + 1);
        if let Some(done) = self.backlog.take_if(|backlog| backlog.next_run(self.position).is_none()) {
            self.position = self.position.max(done.through + 1);
        }

        if collected.events.is_empty() {
            return Ok(ReadOutcome::CatchingUp);
        }
        Ok(ReadOutcome::Batch(EventBatch { events: collected.events, through: self.position - 1 }))
    }

    /// The next revisions that may have events. If the backlog has none, the position moves past it.
    fn next_run(&mut self, to: u64, read_from: ReadFrom) -> Result<Option<Run>, WatchError> {
        let all = Run { first: self.position, last: to };
        let backlog = match self.backlog.take().filter(|backlog| self.position <= backlog.through) {
            Some(backlog) => backlog,
            // The search may block, and the revisions in memory are few.
            None if read_from == ReadFrom::Memory => return Ok(Some(all)),
            None => Arc::new(Backlog::find(&*self.subscription.source, &self.request.span, all)),
        };
        self.check(self.position)?;

        let run = backlog.next_run(self.position);
        match run {
            Some(_) => self.backlog = Some(backlog),
            None => self.position = self.position.max(backlog.through + 1),
        }
        Ok(run)
    }

    fn read_revisions(&self, records: &Records, from: u64, to: u64) -> Result<Vec<Revision>, WatchError> {
        let read = records.history(from, to, HISTORY_BYTES);
        self.check(from)?;
        Ok(read?.revisions)
    }

    /// Returns an error if the watch needs compacted revisions.
    pub(super) fn check(&self, position: u64) -> Result<(), WatchError> {
        let compacted = self.subscription.source.compacted();
        if position < compacted { Err(WatchError::Compacted { revision: compacted }) } else { Ok(()) }
    }

    /// Adds the events of a revision; adds none if a record is not available.
    fn collect(
        &self,
        records: &Records,
        revision: Revision,
        read_from: ReadFrom,
        collected: &mut Collected,
    ) -> Result<Result<(), OutOfReach>, WatchError> {
        let changes = match revision {
            Revision::Recent(changes) => changes,
            Revision::Read(read) => self.changes(read),
        };

        let start = collected.events.len();
        let mut bytes = 0;
        for (position, change) in changes.iter().enumerate() {
            if !self.request.wants(&change.record) {
                continue;
            }
            let prev = match self.prev(records, change, read_from)? {
                Ok(prev) => prev,
                Err(OutOfReach) => {
                    collected.events.truncate(start);
                    return Ok(Err(OutOfReach));
                }
            };
            let event = Event { changes: Arc::clone(&changes), position, prev };
            bytes += event.size();
            if bytes > self.revision_bytes_max {
                return Err(WatchError::Compacted { revision: event.revision() + 1 });
            }
            collected.events.push(event);
        }

        collected.bytes += bytes;
        Ok(Ok(()))
    }

    /// Selects the changes to watched keys from records read from disk, and adds the versions they replaced.
    fn changes(&self, records: Vec<Record>) -> Arc<[Change]> {
        let matching = records.into_iter().filter(|record| self.request.wants(record));
        let change = |record: Record| {
            let revision = record.version.at.revision;
            let before =
                if self.request.prev { self.subscription.source.before(&record.key, revision) } else { None };
            Change { record, before }
        };
        matching.map(change).collect()
    }

    /// Returns the replaced record, if its revision is not compacted.
    fn prev(
        &self,
        records: &Records,
        change: &Change,
        read_from: ReadFrom,
    ) -> Result<Result<Option<Record>, OutOfReach>, WatchError> {
        let revision = change.record.version.at.revision;
        let is_compacted = || revision - 1 < self.subscription.source.compacted();
        let Some(before) = change.before else { return Ok(Ok(None)) };
        if !self.request.prev || is_compacted() {
            return Ok(Ok(None));
        }

        match (records.find_in_memory(before), read_from) {
            (Some(record), _) => Ok(Ok(Some(record))),
            (None, ReadFrom::Memory) => Ok(Err(OutOfReach)),
            (None, ReadFrom::Disk) => match records.find(before) {
                Ok(Some(record)) => Ok(Ok(Some(record))),
                _ if is_compacted() => Ok(Ok(None)),
                Ok(None) => Err(WatchError::Damaged(missing_record(before))),
                Err(damaged) => Err(WatchError::Damaged(damaged)),
            },
        }
    }
}

/// Membership of a watch in the group of its key range. The watch leaves the group when the last clone is dropped.
#[derive(Debug)]
pub(super) struct Subscription {
    pub(super) source: Arc<dyn WatchSource>,
    pub(super) group: Arc<WatcherGroup>,
}

impl Drop for Subscription {
    fn drop(&mut self) {
        self.source.watcher_groups().leave(&self.group);
    }
}

/// The revision up to which a client has received every event.
#[derive(Clone, Debug)]
pub struct SentRevision {
    pub(super) subscription: Arc<Subscription>,
    /// First revision requested by the client, if any.
    pub(super) from: Option<u64>,
    /// All events up to and including this revision have been sent. `None` while the watch reads the history.
    pub(super) through: Option<u64>,
}

/// Whether a client has received every event up to a revision.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Coverage {
    /// All events were sent.
    Complete,
    /// Events may be missing.
    Behind,
    /// The watch starts after the next revision. Its client must not get a progress notification: it would resume the
    /// watch too early.
    Future,
}

impl SentRevision {
    /// Records that all events up to and including `revision` were sent.
    pub fn advance(&mut self, revision: u64) {
        self.through = self.through.max(Some(revision));
    }

    /// Latest published revision.
    pub fn published(&self) -> u64 {
        self.subscription.source.watcher_groups().published()
    }

    /// Whether all events up to and including `revision` were sent. `revision` must be published.
    pub fn coverage(&self, revision: u64) -> Coverage {
        if self.from.is_some_and(|from| from > revision + 1) {
            return Coverage::Future;
        }

        match self.through {
            Some(through) if through >= revision => Coverage::Complete,
            Some(through) if self.subscription.group.is_quiet(through + 1, revision) => Coverage::Complete,
            _ => Coverage::Behind,
        }
    }

    /// The latest published revision, if all events up to it were sent and the watch does not start in the future.
    pub fn progress(&self) -> Option<u64> {
        let published = self.published();
        if self.coverage(published) == Coverage::Complete { Some(published) } else { None }
    }
}
