//! Watch requests and updates.

use bytes::Bytes;

use crate::{KeyRange, KeyValue, Revision};

/// Request to watch a range of keys.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WatchRequest {
    /// Keys to watch.
    pub range: KeyRange,
    /// First revision to deliver, which may be past or future. `None` delivers every change after the watch is opened.
    pub from: Option<Revision>,
    /// Whether events include the previous value.
    pub prev: bool,
}

impl WatchRequest {
    /// Watches `range` from now on.
    pub fn new(range: KeyRange) -> WatchRequest {
        WatchRequest { range, from: None, prev: false }
    }

    /// Starts at `revision`.
    #[must_use]
    pub fn from(mut self, revision: Revision) -> WatchRequest {
        self.from = Some(revision);
        self
    }

    /// Includes previous values.
    #[must_use]
    pub fn with_prev(mut self) -> WatchRequest {
        self.prev = true;
        self
    }
}

/// Update of a watch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WatchUpdate {
    /// All events of one or more whole revisions, in order. Never empty.
    Events(Vec<Event>),
    /// Progress notification: every event up to this revision has been delivered.
    Progress(Revision),
}

impl WatchUpdate {
    /// Revision up to which everything has been delivered after this update. Resume the watch at the next one.
    pub fn revision(&self) -> Revision {
        match self {
            WatchUpdate::Events(events) => events.last().map_or(Revision::ZERO, Event::revision),
            WatchUpdate::Progress(revision) => *revision,
        }
    }
}

/// Change of one key. A key changes at most once per revision.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// The key was written.
    Put {
        /// Key and new value.
        kv: KeyValue,
        /// Previous value. `None` if the key did not exist, the value is compacted, or it was not requested.
        prev: Option<KeyValue>,
    },
    /// The key was deleted.
    Delete {
        /// Deleted key.
        key: Bytes,
        /// Revision of the deletion.
        revision: Revision,
        /// Previous value. `None` if it is compacted or was not requested.
        prev: Option<KeyValue>,
    },
}

impl Event {
    /// Key that changed.
    pub fn key(&self) -> &Bytes {
        match self {
            Event::Put { kv, .. } => &kv.key,
            Event::Delete { key, .. } => key,
        }
    }

    /// Revision of the change.
    pub fn revision(&self) -> Revision {
        match self {
            Event::Put { kv, .. } => kv.mod_revision,
            Event::Delete { revision, .. } => *revision,
        }
    }

    /// Previous value, if available.
    pub fn prev(&self) -> Option<&KeyValue> {
        match self {
            Event::Put { prev, .. } | Event::Delete { prev, .. } => prev.as_ref(),
        }
    }
}
