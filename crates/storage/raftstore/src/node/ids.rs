//! Unique IDs, generated as in etcd's pkg/idutil: from the member ID, its start time in milliseconds and a counter.

use std::sync::atomic::{AtomicU64, Ordering};

/// Generator of unique IDs.
#[derive(Debug)]
pub(super) struct IdGenerator {
    prefix: u64,
    suffix: AtomicU64,
}

impl IdGenerator {
    /// Creates the generator of a member that started `millis` milliseconds after 1970.
    pub(super) fn new(member: u64, millis: u64) -> IdGenerator {
        // Two bytes of the member ID, five of the time, one of the counter. As in etcd, the counter overflows into
        // the time, so IDs are unique across restarts below 256 IDs per millisecond.
        let prefix = (member & 0xffff) << 48;
        IdGenerator { prefix, suffix: AtomicU64::new((millis << 8) & 0xffff_ffff_ffff) }
    }

    /// Returns a new ID greater than 0.
    pub(super) fn next(&self) -> i64 {
        let suffix = (self.suffix.fetch_add(1, Ordering::Relaxed) + 1) & 0xffff_ffff_ffff;
        // Without the sign bit: clients print IDs in hexadecimal, and 0 means no ID.
        i64::try_from((self.prefix | suffix) & 0x7fff_ffff_ffff_ffff).unwrap_or(i64::MAX).max(1)
    }
}
