//! Ends the open segment on request. Only sealed segments are removed, so purged entries would otherwise stay on disk
//! until the open one is full.

use std::sync::atomic::{AtomicU64, Ordering};

/// Segment numbers that the writer shares with those who wait for the removal of segments.
#[derive(Debug, Default)]
pub struct Rotation {
    newest: AtomicU64,
    /// Segments up to this one get no further record.
    ended: AtomicU64,
    /// Segments up to this one are removed.
    removed: AtomicU64,
}

impl Rotation {
    pub(super) fn new(newest: u64) -> Rotation {
        Rotation { newest: AtomicU64::new(newest), ..Rotation::default() }
    }

    /// Makes the next record begin a new segment. Returns the number of the last segment before it.
    pub fn request(&self) -> u64 {
        let newest = self.newest.load(Ordering::SeqCst);
        self.ended.fetch_max(newest, Ordering::SeqCst);
        newest
    }

    /// Whether the segment that [`request`](Self::request) has returned is removed, and so all before it.
    pub fn is_removed(&self, segment: u64) -> bool {
        segment <= self.removed.load(Ordering::SeqCst)
    }

    pub(super) fn is_ended(&self, segment: u64) -> bool {
        segment <= self.ended.load(Ordering::SeqCst)
    }

    pub(super) fn note_created(&self, segment: u64) {
        self.newest.store(segment, Ordering::SeqCst);
    }

    pub(super) fn note_removed(&self, segment: u64) {
        self.removed.store(segment, Ordering::SeqCst);
    }
}
