//! Progress of one watch: the revision up to which its client has received every event. A client that reconnects
//! resumes after that revision, so it must never be ahead of the events sent.

use super::cursor::WatchSource;
use super::groups::WatcherGroup;
use std::sync::Arc;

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
