//! End of watches when the server stops: one after the other, so that their clients do not all reconnect at
//! once.

use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::time::{Instant, timeout};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tokio_util::task::task_tracker::TaskTrackerToken;

/// Maximum time between the ends of two watches: at least 200 end in a second, as in kube-apiserver.
const INTERVAL_MAX: Duration = Duration::from_millis(5);
/// Additional time for the last watches to end. Those of clients that do not read never do.
const SLACK: Duration = Duration::from_secs(1);

/// Open watches of a server.
#[derive(Clone, Debug)]
pub struct WatchTermination(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    /// Time over which the watches end; zero if all end at once.
    grace_period: Duration,
    stopping: CancellationToken,
    open: TaskTracker,
    /// Set by the first watch that ends.
    schedule: OnceLock<Schedule>,
    /// Number of watches that have their end time.
    scheduled: AtomicU32,
}

#[derive(Debug)]
struct Schedule {
    start: Instant,
    /// Time between the ends of two watches.
    interval: Duration,
}

/// Open watch; it ends when this is dropped.
#[derive(Debug)]
pub struct OpenWatch {
    all: WatchTermination,
    _open: TaskTrackerToken,
}

impl WatchTermination {
    /// Lets watches end within `grace_period` after `stopping` is cancelled.
    pub fn new(grace_period: Duration, stopping: CancellationToken) -> WatchTermination {
        WatchTermination(Arc::new(Shared {
            grace_period,
            stopping,
            open: TaskTracker::new(),
            schedule: OnceLock::new(),
            scheduled: AtomicU32::new(0),
        }))
    }

    /// Counts a watch until the result is dropped.
    pub fn open(&self) -> OpenWatch {
        OpenWatch { all: self.clone(), _open: self.0.open.token() }
    }

    /// Waits until all watches have ended, for the grace period at most. Returns the number of those that
    /// have not.
    pub async fn finish(&self) -> usize {
        self.0.open.close();
        // The remaining ones are counted.
        let _ = timeout(self.0.grace_period + SLACK, self.0.open.wait()).await;
        self.0.open.len()
    }
}

impl OpenWatch {
    /// Time at which this watch has to end, after the drain of its connection has begun.
    pub fn end(&self) -> Instant {
        let Shared { grace_period, stopping, open, schedule, scheduled } = &*self.all.0;
        let now = Instant::now();
        // Otherwise only this connection ends, at its maximum age.
        if !stopping.is_cancelled() || grace_period.is_zero() {
            return now;
        }

        let schedule = schedule.get_or_init(|| {
            let count = u32::try_from(open.len()).unwrap_or(u32::MAX).max(1);
            Schedule { start: now, interval: (*grace_period / count).min(INTERVAL_MAX) }
        });

        let position = scheduled.fetch_add(1, Ordering::Relaxed);
        schedule.start + schedule.interval * position
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Times until the first and the last of `count` watches end, in milliseconds.
    fn spread(count: usize, grace_period: u64) -> (u128, u128) {
        let stopping = CancellationToken::new();
        let all = WatchTermination::new(Duration::from_secs(grace_period), stopping.clone());
        let watches: Vec<OpenWatch> = (0..count).map(|_| all.open()).collect();

        stopping.cancel();
        let now = Instant::now();
        let ends: Vec<u128> = watches.iter().map(|watch| (watch.end() - now).as_millis()).collect();
        (ends[0], ends[count - 1])
    }

    #[tokio::test(start_paused = true)]
    async fn watches_end_within_the_grace_period_but_at_least_200_per_second() {
        assert_eq!(spread(201, 60), (0, 1000));
        assert_eq!(spread(10_001, 10), (0, 9999));
        assert_eq!(spread(1000, 0), (0, 0));
    }

    #[tokio::test(start_paused = true)]
    async fn watch_on_an_old_connection_ends_at_once() {
        let all = WatchTermination::new(Duration::from_secs(60), CancellationToken::new());
        let watches = [all.open(), all.open()];
        assert!(watches.iter().all(|watch| watch.end() == Instant::now()));
    }

    #[tokio::test(start_paused = true)]
    async fn stalled_watches_do_not_delay_the_shutdown() {
        let all = WatchTermination::new(Duration::from_secs(10), CancellationToken::new());
        let stalled = all.open();
        let now = Instant::now();
        drop(all.open());

        assert_eq!(all.finish().await, 1);
        assert_eq!(now.elapsed().as_secs(), 11);

        drop(stalled);
        assert_eq!(all.finish().await, 0);
        assert_eq!(now.elapsed().as_secs(), 11);
    }
}
