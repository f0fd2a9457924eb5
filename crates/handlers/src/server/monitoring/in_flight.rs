//! Requests that are executed now.
//!
//! Upstream: filters.maxInFlightWatermark

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use tokio::time::Instant;

/// Width of the count in [`Counts::maximum`].
const COUNT_BITS: u32 = 32;
const COUNT_MAX: u64 = (1 << COUNT_BITS) - 1;

/// Numbers of executed requests that are not long-running.
#[derive(Debug)]
pub struct InFlight {
    started: Instant,
    read_only: Arc<Counts>,
    mutating: Arc<Counts>,
}

/// Requests of one kind.
#[derive(Debug, Default)]
struct Counts {
    current: AtomicU64,
    /// A second since the start of the server, in the upper half, and the maximum in this second, in the
    /// lower one.
    maximum: AtomicU64,
}

/// Request that is executed until this is dropped.
#[derive(Debug)]
pub struct InFlightGuard(Arc<Counts>);

impl InFlight {
    pub(crate) fn new() -> InFlight {
        InFlight { started: Instant::now(), read_only: Arc::default(), mutating: Arc::default() }
    }

    /// Counts a request that arrived at `now`.
    pub fn begin(&self, is_read: bool, now: Instant) -> InFlightGuard {
        let counts = if is_read { &self.read_only } else { &self.mutating };
        let count = counts.current.fetch_add(1, Ordering::Relaxed) + 1;

        // A later second is a larger number, whatever the count is.
        let packed = (self.second(now) << COUNT_BITS) | count.min(COUNT_MAX);
        // `fetch_max` takes the cache line from other processors even if it changes nothing.
        if packed > counts.maximum.load(Ordering::Relaxed) {
            counts.maximum.fetch_max(packed, Ordering::Relaxed);
        }

        InFlightGuard(Arc::clone(counts))
    }

    /// Maximum numbers in the last second, by the label `request_kind`.
    pub fn maximums(&self) -> [(&'static str, u64); 2] {
        let last_second = self.second(Instant::now()).saturating_sub(1);
        [
            ("readOnly", self.read_only.maximum_since(last_second)),
            ("mutating", self.mutating.maximum_since(last_second)),
        ]
    }

    fn second(&self, now: Instant) -> u64 {
        now.saturating_duration_since(self.started).as_secs()
    }
}

impl Counts {
    fn maximum_since(&self, second: u64) -> u64 {
        let current = self.current.load(Ordering::Relaxed);
        let packed = self.maximum.load(Ordering::Relaxed);

        let is_recent = packed >> COUNT_BITS >= second;
        if is_recent { current.max(packed & COUNT_MAX) } else { current }
    }
}

impl Drop for InFlightGuard {
    fn drop(&mut self) {
        self.0.current.fetch_sub(1, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[tokio::test(start_paused = true)]
    async fn maximum_of_the_last_second_is_reported() {
        let in_flight = InFlight::new();
        let reads: Vec<_> = [true; 3].map(|is_read| in_flight.begin(is_read, Instant::now())).into();
        let write = in_flight.begin(false, Instant::now());
        assert_eq!(in_flight.maximums(), [("readOnly", 3), ("mutating", 1)]);

        drop(reads);
        assert_eq!(in_flight.maximums(), [("readOnly", 3), ("mutating", 1)]);

        tokio::time::advance(Duration::from_secs(5)).await;
        assert_eq!(in_flight.maximums(), [("readOnly", 0), ("mutating", 1)]);

        drop(in_flight.begin(true, Instant::now()));
        drop(write);
        assert_eq!(in_flight.maximums(), [("readOnly", 1), ("mutating", 0)]);
    }
}
