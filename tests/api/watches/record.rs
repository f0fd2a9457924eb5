//! Requests and responses of clients, recorded for the checks.

use super::history::{Item, Key, ObservedEvent};
use super::interest::{Interest, Resource};

/// One watch, from its request to its end.
#[derive(Clone, Debug)]
pub(crate) struct Session {
    pub(crate) interest: Interest,
    pub(crate) since: Since,
    pub(crate) frames: Vec<Frame>,
    pub(crate) end: End,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Since {
    /// After this revision.
    Revision(u64),
    /// With the existing objects first (`sendInitialEvents`).
    Initial,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Frame {
    Event(ObservedEvent),
    Bookmark { revision: u64, ends_initial: bool },
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum End {
    /// The server ended the stream.
    Orderly,
    /// The connection broke.
    Cut,
    /// The server returned 410: the revision is compacted.
    Gone,
    /// The client stopped reading.
    Left,
}

/// Complete list, from one or several pages.
#[derive(Clone, Debug)]
pub(crate) struct Listed {
    pub(crate) interest: Interest,
    pub(crate) requested: RequestedVersion,
    pub(crate) response: ListResult,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum RequestedVersion {
    /// State that includes all writes acknowledged before the request, of which this is the newest revision.
    Newest {
        acknowledged: u64,
    },
    /// Any state.
    Any,
    NotOlderThan(u64),
    Exact(u64),
}

#[derive(Clone, Debug)]
pub(crate) enum ListResult {
    /// Revision of each page, and the items of all pages.
    Items { revisions: Vec<u64>, items: Vec<Item> },
    /// The server returned 410 for this revision.
    Gone(u64),
}

/// Acknowledged write.
#[derive(Clone, Debug)]
pub(crate) struct Written {
    pub(crate) resource: Resource,
    pub(crate) key: Key,
    pub(crate) revision: u64,
    pub(crate) serial: String,
}

impl Session {
    /// Revision through which the watch has returned all events; `None` when the initial events are
    /// incomplete.
    pub(crate) fn reached(&self) -> Option<u64> {
        let begun = match self.since {
            Since::Revision(revision) => Some(revision),
            // Incomplete initial events can't be resumed.
            Since::Initial if self.initial_events() == self.frames.len() => return None,
            Since::Initial => None,
        };
        let last = self.frames.last().map(|frame| match frame {
            Frame::Event(observed) => observed.revision,
            Frame::Bookmark { revision, .. } => *revision,
        });
        last.or(begun)
    }

    /// Number of frames before the bookmark that ends the initial events; all frames when it is missing.
    pub(crate) fn initial_events(&self) -> usize {
        let ends = |frame: &Frame| matches!(frame, Frame::Bookmark { ends_initial: true, .. });
        self.frames.iter().position(ends).unwrap_or(self.frames.len())
    }
}
