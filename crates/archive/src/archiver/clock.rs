//! The clock of an archiver. The wall clock can jump, so the archiver measures all times with the monotonic clock.
//! Only when it writes a segment does it turn them into wall clock times, with one offset for the whole segment. A
//! change of that offset is a jump, which the manifest records.

use crate::time::Timestamp;
use parking_lot::Mutex;
use pintle_sources::Sources;
use std::time::Duration;
use tokio::time::Instant;

/// Differences up to this many milliseconds come from rounding, and leave the offset as it is.
const NOISE_MILLIS: i64 = 5;
/// A step of the wall clock counts as a jump if it is longer than this.
pub(super) const JUMP_MIN: Duration = Duration::from_secs(1);

pub(super) struct Clock {
    started: Instant,
    /// Wall clock time at the start, since the Unix epoch.
    origin: Duration,
    offset: Mutex<Offset>,
}

/// Milliseconds by which the wall clock is ahead of the steady time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Offset(i64);

impl Offset {
    /// The wall clock time of a steady time.
    pub(super) fn label(self, steady: Timestamp) -> Timestamp {
        Timestamp(steady.0.saturating_add(self.0))
    }

    pub(super) fn has_jumped_from(self, earlier: Offset) -> bool {
        Duration::from_millis(self.0.abs_diff(earlier.0)) > JUMP_MIN
    }
}

impl Clock {
    pub(super) fn new() -> Clock {
        Clock { started: Instant::now(), origin: Sources.since_epoch(), offset: Mutex::default() }
    }

    /// The time that the wall clock would show if nobody had set it since the start.
    pub(super) fn steady(&self) -> Timestamp {
        Timestamp::after_epoch(self.origin + self.started.elapsed())
    }

    pub(super) fn offset(&self) -> Offset {
        // The thread may be suspended between two reads, so the offset is only known to lie in a range.
        let before = self.steady();
        let wall = Timestamp::now();
        let after = self.steady();
        let possible = wall.0 - after.0 - NOISE_MILLIS..=wall.0 - before.0 + NOISE_MILLIS;

        let mut offset = self.offset.lock();
        if !possible.contains(&offset.0) {
            *offset = Offset(wall.0 - before.0);
        }
        *offset
    }
}
