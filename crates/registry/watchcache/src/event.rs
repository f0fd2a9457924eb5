//! What a watch delivers: events, the end of the initial events, and the reason for which the watch ended.

use std::sync::Arc;

use pintle_meta::Str;
use pintle_storage::Revision;
use tokio::time::Instant;

use crate::entry::Entry;

/// One item of a watch.
#[derive(Clone, Debug)]
pub enum Delivery {
    /// An object was added, modified or deleted.
    Event(WatchEvent),
    /// All initial events, which are the objects as of this revision, have been delivered.
    InitialEventsEnd(Revision),
    /// The watch is over.
    Ended(EndReason),
}

/// A change, as the watcher's selectors see it.
#[derive(Clone, Debug)]
pub struct WatchEvent {
    /// Type of the event.
    pub kind: EventKind,
    /// Revision of the change. In initial events, the revision of the object's last change.
    pub revision: Revision,
    /// The object. For [`EventKind::Deleted`], its last version that matched the watcher's selectors; the response
    /// shows it with the revision of the deletion.
    pub entry: Arc<Entry>,
    /// Version before the change, whether or not it matched the watcher's selectors.
    pub previous: Option<Arc<Entry>>,
    /// When the cache received the change; `None` for initial events.
    pub received: Option<Instant>,
    /// Number of the change within its resource; `None` for initial events.
    pub sequence: Option<u64>,
}

/// Identifies an encoding of events. Watchers with the same format get the same bytes for an event.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EventFormat {
    /// A number that the caller assigns to each media type.
    pub media_type: u32,
    /// Generation of the resource's CRD.
    pub generation: u64,
    /// Group and version of the objects.
    pub version: Str,
}

/// Type of a watch event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum EventKind {
    /// The object was created, or now matches the watcher's selectors.
    Added,
    /// The object was changed.
    Modified,
    /// The object was deleted, or no longer matches the watcher's selectors.
    Deleted,
}

/// Why a watch ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum EndReason {
    /// The events that the watcher needs next were dropped. The client must list again.
    Expired,
    /// The cache stopped, or the resource's CRD changed. The client can resume after the last event.
    Stopped,
    /// The storage watch has been disconnected for too long. Another API server may still be connected.
    StorageLost,
    /// The selectors need a part of an object that is [`Unreadable`](crate::Unreadable).
    Damaged,
}
