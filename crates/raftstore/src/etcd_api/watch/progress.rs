//! Requested progress notifications: one response for all watches of a stream, like etcd's RequestProgressAll.

use super::watch_stream::OpenWatch;
use crate::watch::Coverage;
use std::collections::HashMap;

/// A pending progress request.
pub(super) struct ProgressRequest {
    /// Published revision when the request arrived.
    revision: u64,
    /// A watch that was behind. While it is, the others need no check.
    waits_for: Option<i64>,
}

/// What to do with a request now.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Decision {
    /// Respond with this revision: every watch has received all events up to it.
    Respond(u64),
    /// Wait: a watch is behind.
    Wait,
    /// Never respond, as in etcd: there are no watches, or one starts in the future, and its client would resume it too
    /// early.
    Drop,
}

impl ProgressRequest {
    pub(super) fn new(published: u64) -> ProgressRequest {
        ProgressRequest { revision: published, waits_for: None }
    }

    /// Decides from the watches of the stream. `last_event` is the highest revision of an event sent on it. The client
    /// resumes all its watches after the revision in the response, and must not get that event again.
    pub(super) fn decide(&mut self, last_event: u64, watches: &HashMap<i64, OpenWatch>) -> Decision {
        let revision = self.revision.max(last_event);
        let waits_for = self.waits_for.and_then(|id| watches.get(&id));
        if waits_for.is_some_and(|watch| watch.sent.coverage(revision) == Coverage::Behind) {
            return Decision::Wait;
        }

        for (id, watch) in watches {
            match watch.sent.coverage(revision) {
                Coverage::Complete => {}
                Coverage::Future => return Decision::Drop,
                Coverage::Behind => {
                    self.waits_for = Some(*id);
                    return Decision::Wait;
                }
            }
        }

        if watches.is_empty() { Decision::Drop } else { Decision::Respond(revision) }
    }
}
