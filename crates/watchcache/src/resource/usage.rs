//! Bytes of ring buffers, encoded events and checkpoints, of one resource or of all.

use std::sync::atomic::{AtomicUsize, Ordering};

/// Bytes that count against the memory budget.
#[derive(Debug, Default)]
pub(crate) struct Usage {
    pub(crate) ring: ByteCount,
    pub(crate) encoded: ByteCount,
    pub(crate) checkpoints: ByteCount,
}

/// A number of bytes that is read without a lock.
#[derive(Debug, Default)]
pub(crate) struct ByteCount(AtomicUsize);

impl ByteCount {
    pub(crate) fn get(&self) -> usize {
        self.0.load(Ordering::Relaxed)
    }

    /// Sets the count of one resource, and changes `total` by as much. Calls for one resource must not overlap.
    pub(super) fn set(&self, bytes: usize, total: &ByteCount) {
        let before = self.get();
        if bytes != before {
            self.0.store(bytes, Ordering::Relaxed);
            // For a smaller count, the difference wraps around and the addition subtracts it.
            total.0.fetch_add(bytes.wrapping_sub(before), Ordering::Relaxed);
        }
    }
}
