//! Times of revisions. Storage records none, and the time of receipt is late while the archiver catches up. So it
//! reads the current revision regularly, also while the bucket is down.
//!
//! The wall clock can jump, so the archiver measures all times with the monotonic clock. Only when it writes a
//! segment does it turn them into wall clock times, with one offset for the whole segment. A change of that offset is
//! a jump, which the manifest records.

use super::Archiver;
use crate::error::Result;
use crate::files::HEARTBEATS;
use crate::time::Timestamp;
use parking_lot::Mutex;
use pintle_sources::Sources;
use std::collections::VecDeque;
use std::convert::Infallible;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Most marks in memory: an hour with the default interval, far more than storage keeps of its history.
const MARKS_MAX: usize = 4096;

/// Differences up to this many milliseconds come from rounding, and leave the offset as it is.
const NOISE_MILLIS: i64 = 5;
/// A step of the wall clock counts as a jump if it is longer than this.
pub(super) const JUMP_MIN: Duration = Duration::from_secs(1);

/// A revision that linearizable reads have returned. Its times are [steady](Clock::steady).
#[derive(Clone, Copy, Debug)]
pub(super) struct Mark {
    pub(super) revision: u64,
    /// First response with it. The revision was committed before.
    pub(super) committed: Timestamp,
    /// Last request for it. All later revisions were committed afterwards.
    pub(super) current: Timestamp,
}

/// Ascending by revision.
#[derive(Default)]
pub(super) struct Marks(VecDeque<Mark>);

impl Marks {
    fn add(&mut self, mark: Mark) {
        match self.0.back_mut() {
            Some(last) if last.revision == mark.revision => last.current = mark.current,
            // Concurrent reads may respond in any order.
            Some(last) if last.revision > mark.revision => {}
            _ => self.0.push_back(mark),
        }

        if self.0.len() > MARKS_MAX {
            self.0.pop_front();
        }
    }

    /// The earliest time at which this revision is known to have been committed.
    pub(super) fn committed(&self, revision: u64) -> Option<Timestamp> {
        let below = self.0.partition_point(|mark| mark.revision < revision);
        self.0.get(below).map(|mark| mark.committed)
    }

    /// The latest time at which storage is known to have had no revision above this one.
    pub(super) fn complete_until(&self, revision: u64) -> Option<Timestamp> {
        let included = self.0.partition_point(|mark| mark.revision <= revision);
        self.0.get(included.checked_sub(1)?).map(|mark| mark.current)
    }
}

impl Archiver {
    pub(super) async fn mark_times(&self) -> Infallible {
        loop {
            sleep(self.settings.interval / 2).await;
            // Without marks the archive's end does not advance, which the metrics show.
            if let Err(error) = self.mark().await {
                tracing::debug!(%error, "reading the revision for the archive failed");
            }
        }
    }

    /// While storage is down there are no segments, and the archiver of another cluster would take the archive for
    /// abandoned. So an archiver that has worked creates an empty file every few intervals.
    pub(super) async fn send_heartbeats(&self) -> Infallible {
        let period = self.settings.interval * 3;
        loop {
            sleep(period).await;
            let last_mark = self.marks.lock().0.back().map(|mark| mark.current);
            let is_storage_down = last_mark.is_some_and(|time| self.clock.steady().since(time) > period);

            if is_storage_down
                && !self.archive.is_history()
                && self.handover.lock().newest > 0
                && let Err(error) = self.replace_heartbeats().await
            {
                tracing::debug!(%error, "writing a heartbeat into the archive failed");
            }
        }
    }

    async fn replace_heartbeats(&self) -> Result<()> {
        let earlier = self.archive.names(HEARTBEATS).await?;
        self.archive.create(format!("{HEARTBEATS}/{}", Sources.uuid()), || Ok(Vec::new())).await?;
        self.archive.delete(earlier.iter().map(|name| format!("{HEARTBEATS}/{name}")).collect()).await
    }

    pub(super) async fn mark(&self) -> Result<Mark> {
        let current = self.clock.steady();
        let revision = self.storage.revision().await?.get();
        let mark = Mark { revision, committed: self.clock.steady(), current };

        self.marks.lock().add(mark);
        Ok(mark)
    }
}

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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn marks_enclose_the_time_of_a_revision() {
        let mut marks = Marks::default();
        for (revision, requested) in [(5, 100), (5, 200), (9, 300), (8, 310)] {
            marks.add(Mark { revision, committed: Timestamp(requested + 1), current: Timestamp(requested) });
        }

        let committed = [5, 6, 9, 10].map(|revision| marks.committed(revision).map(|time| time.0));
        assert_eq!(committed, [Some(101), Some(301), Some(301), None]);
        let complete = [4, 5, 8, 9].map(|revision| marks.complete_until(revision).map(|time| time.0));
        assert_eq!(complete, [None, Some(200), Some(200), Some(300)]);
    }
}
