//! Latency of watches: how long a change takes until it is written to the connection of a client that watches.

use super::ChangeOrigin;
use metrics::{Histogram, histogram};
use std::sync::LazyLock;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::time::Instant;

/// No change is unsent.
const NONE: u64 = u64::MAX;

/// Oldest change among the watch events of a connection that are not written yet.
#[derive(Debug)]
pub struct UnsentChanges {
    opened: Instant,
    /// Nanoseconds from `opened` to the change. The lowest bit is 1 if this server committed it.
    oldest: AtomicU64,
}

/// By origin: cache, commit.
static LATENCY: LazyLock<[Histogram; 2]> = LazyLock::new(|| {
    ["cache", "commit"].map(|from| histogram!("pintle_watch_latency_seconds", "from" => from))
});

impl Default for UnsentChanges {
    fn default() -> UnsentChanges {
        UnsentChanges { opened: Instant::now(), oldest: AtomicU64::new(NONE) }
    }
}

impl UnsentChanges {
    /// Records a change whose event is about to be written.
    pub fn add(&self, origin: ChangeOrigin, since: Instant) {
        let after = u64::try_from(since.saturating_duration_since(self.opened).as_nanos()).unwrap_or(NONE);
        let origin = u64::from(origin == ChangeOrigin::Commit);
        self.oldest.fetch_min(after & !1 | origin, Ordering::Relaxed);
    }

    /// Records that all data of the connection is written.
    pub fn sent(&self) {
        if let Some((origin, latency)) = self.take() {
            LATENCY[usize::from(origin == ChangeOrigin::Commit)].record(latency);
        }
    }

    fn take(&self) -> Option<(ChangeOrigin, Duration)> {
        // Most writes are not those of watches, and need no more than this.
        if self.oldest.load(Ordering::Relaxed) == NONE {
            return None;
        }
        let oldest = self.oldest.swap(NONE, Ordering::Relaxed);
        let origin = if oldest & 1 == 1 { ChangeOrigin::Commit } else { ChangeOrigin::Cache };
        let latency = self.opened.elapsed().saturating_sub(Duration::from_nanos(oldest & !1));
        (oldest != NONE).then_some((origin, latency))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn oldest_unsent_change_counts() {
        let (before, unsent) = (Instant::now(), UnsentChanges::default());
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
