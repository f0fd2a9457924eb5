//! Sizes and counts of the cache, for metrics.

use pintle_storage::Revision;

/// Sizes and counts of one resource.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ResourceStats {
    /// Cached objects; 0 if the resource is not cached.
    pub objects: usize,
    /// Bytes of cached objects.
    pub bytes: usize,
    /// Changes that storage sent since the start.
    pub events_received: u64,
    /// Revision of the last change.
    pub revision: Revision,
}

/// Sizes and counts of the cache. Sizes are estimates and include the overhead of keeping an item.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Stats {
    /// Cached objects.
    pub entries: usize,
    /// Bytes of cached objects.
    pub entry_bytes: usize,
    /// Changes in the ring buffers.
    pub changes: usize,
    /// Bytes that only the ring buffers keep alive.
    pub ring_bytes: usize,
    /// Copies of resources as of recent revisions, for lists at a past revision.
    pub checkpoints: usize,
    /// Bytes that only the checkpoints keep alive.
    pub checkpoint_bytes: usize,
    /// Open watches.
    pub watchers: usize,
    /// Watches without undelivered events.
    pub idle_watchers: usize,
    /// Number of times a watcher was woken since the start.
    pub wakeups: u64,
    /// Encoded objects.
    pub encodings: usize,
    /// Bytes of encoded objects and watch events.
    pub encodings_bytes: usize,
}
