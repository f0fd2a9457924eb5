//! Watches: events from the history, then new events as they are applied, with no gap between them.
//!
//! ```text
//! apply --publish--> groups (one for each watched key range): matching revisions, notification
//!                       |
//! Watcher: a position --'--> Records: the newest revisions in memory, older ones on disk
//! ```
//!
//! A watcher is only a position. Its group wakes it after a matching change, and it reads the events from the records,
//! which all watchers share. A slow watcher, or one that starts in the past, reads the history at its own pace: it
//! delays nobody, and no events are buffered for it. A watch ends only when its position is compacted.

mod backlog;
mod cursor;
mod groups;
mod watcher;

use crate::key_index::{Change, Damaged, Record, Span};
pub(crate) use cursor::WatchSource;
pub use cursor::{Coverage, SentRevision};
pub(crate) use groups::WatcherGroups;
use std::sync::Arc;
pub use watcher::Watcher;

/// Maximum number of reads from disk that the watches of one client have begun, and whose events it has not taken.
pub(crate) const CLIENT_READS_MAX: usize = 4;

/// Options of a watch.
#[derive(Clone, Debug)]
pub struct WatchOptions {
    /// Keys to watch.
    pub span: Span,
    /// First revision to watch, which may be in the past or in the future. `None`: all changes after the request.
    pub from: Option<u64>,
    /// Whether to send puts.
    pub puts: bool,
    /// Whether to send deletions.
    pub deletions: bool,
    /// Whether events contain the previous key-value pair (`prev_kv`).
    pub prev: bool,
}

/// A change of one key. Cheap to clone: all watchers share the records.
#[derive(Clone, Debug)]
pub struct Event {
    changes: Arc<[Change]>,
    position: usize,
    /// Previous key-value pair. `None` if the key did not exist, it was not requested, or its revision is compacted.
    pub prev: Option<Record>,
}

/// All events of one or more revisions for a watch, in order. Revisions are never split.
#[derive(Clone, Debug)]
pub struct EventBatch {
    /// Empty if the watch has caught up and there were no events on the way.
    pub events: Vec<Event>,
    /// All events up to and including this revision have been delivered with this batch.
    pub through: u64,
}

/// Error that ends a watch.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum WatchError {
    /// The watch needs compacted revisions.
    #[error("etcdserver: mvcc: required revision has been compacted")]
    Compacted {
        /// Compact revision: the first one that can be watched.
        revision: u64,
    },
    /// A record can't be read.
    #[error(transparent)]
    Damaged(#[from] Damaged),
    /// The store was closed.
    #[error("etcdserver: server stopped")]
    Stopped,
}

impl WatchOptions {
    /// Watches all changes of these keys from now on.
    pub fn of(span: Span) -> WatchOptions {
        WatchOptions { span, from: None, puts: true, deletions: true, prev: false }
    }

    fn wants(&self, record: &Record) -> bool {
        let wants_kind = if record.version.is_deletion() { self.deletions } else { self.puts };
        wants_kind && self.span.contains(&record.key)
    }
}

impl Event {
    /// Returns the changed record. For a deletion, its version says so.
    pub fn record(&self) -> &Record {
        &self.changes[self.position].record
    }

    /// Revision of the change.
    pub fn revision(&self) -> u64 {
        self.record().version.at.revision
    }

    /// Size of keys and values in bytes.
    fn size(&self) -> usize {
        let size = |record: &Record| record.key.len() + record.value.len();
        size(self.record()) + self.prev.as_ref().map_or(0, size)
    }
}
