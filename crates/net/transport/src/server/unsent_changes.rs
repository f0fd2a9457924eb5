//! Latency of watches: how long a change takes until it is written to the connection of a client that
//! watches.

use metrics::{Histogram, histogram};
use std::sync::LazyLock;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::time::Instant;

/// No change is unsent.
const NONE: u64 = u64::MAX;
/// Set in [`UnsentChanges::oldest`] if this server committed the change.
const COMMIT_BIT: u64 = 1;

/// Oldest change among the watch events of a connection that are not written yet.
#[derive(Debug)]
pub struct UnsentChanges {
    opened: Instant,
    /// Nanoseconds from `opened` to the change, with [`COMMIT_BIT`] in place of the lowest bit.
    oldest: AtomicU64,
}

/// What the latency of a change is measured from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ChangeOrigin {
    /// This server committed it.
    Commit,
    /// Another server did, and the watch cache received it.
    Cache,
}

/// One histogram for each [`ChangeOrigin`].
struct Latency {
    from_cache: Histogram,
    from_commit: Histogram,
}

static LATENCY: LazyLock<Latency> = LazyLock::new(|| Latency {
    from_cache: histogram!("pintle_watch_latency_seconds", "from" => "cache"),
    from_commit: histogram!("pintle_watch_latency_seconds", "from" => "commit"),
});

impl Default for UnsentChanges {
    fn default() -> UnsentChanges {
        UnsentChanges { opened: Instant::now(), oldest: AtomicU64::new(NONE) }
    }
}

impl UnsentChanges {
    /// Records a change whose event is about to be written.
    pub fn add(&self, origin: ChangeOrigin, since: Instant) {
        let nanos = u64::try_from(since.saturating_duration_since(self.opened).as_nanos()).unwrap_or(NONE);
        let packed = match origin {
            ChangeOrigin::Commit => nanos | COMMIT_BIT,
            ChangeOrigin::Cache => nanos & !COMMIT_BIT,
        };

        // Most events of a write are about the same change, and a load costs much less.
        if packed < self.oldest.load(Ordering::Relaxed) {
            self.oldest.fetch_min(packed, Ordering::Relaxed);
        }
    }

    /// Records that all data of the connection is written.
    pub fn sent(&self) {
        match self.take() {
            Some((ChangeOrigin::Cache, latency)) => LATENCY.from_cache.record(latency),
            Some((ChangeOrigin::Commit, latency)) => LATENCY.from_commit.record(latency),
            None => {}
        }
    }

    fn take(&self) -> Option<(ChangeOrigin, Duration)> {
        // Most writes are not those of watches, and need no more than this.
        if self.oldest.load(Ordering::Relaxed) == NONE {
            return None;
        }

        let oldest = self.oldest.swap(NONE, Ordering::Relaxed);
        if oldest == NONE {
            return None;
        }

        let origin = if oldest & COMMIT_BIT == 0 { ChangeOrigin::Cache } else { ChangeOrigin::Commit };
        let latency = self.opened.elapsed().saturating_sub(Duration::from_nanos(oldest & !COMMIT_BIT));
        Some((origin, latency))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn oldest_unsent_change_counts() {
        let before = Instant::now();
        let unsent = UnsentChanges::default();
        assert_eq!(unsent.take(), None);

        tokio::time::advance(Duration::from_secs(1)).await;
        let first = Instant::now();
        tokio::time::advance(Duration::from_secs(1)).await;
        unsent.add(ChangeOrigin::Cache, Instant::now());
        unsent.add(ChangeOrigin::Commit, first);

        tokio::time::advance(Duration::from_secs(1)).await;
        assert_eq!(unsent.take(), Some((ChangeOrigin::Commit, Duration::from_secs(2))));
        assert_eq!(unsent.take(), None);

        // Committed before the connection was opened.
        unsent.add(ChangeOrigin::Cache, before);
        assert_eq!(unsent.take(), Some((ChangeOrigin::Cache, Duration::from_secs(3))));
    }
}
