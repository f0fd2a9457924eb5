//! Requests that are executed now.
//!
//! Upstream: filters.maxInFlightWatermark

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use tokio::time::Instant;

/// Numbers of executed requests that are not long-running.
#[derive(Debug)]
pub struct InFlight {
    started: Instant,
    read_only: Arc<Kind>,
    mutating: Arc<Kind>,
}

#[derive(Debug, Default)]
struct Kind {
    now: AtomicU64,
    /// A second since the start of the server, in the upper half, and the maximum in this second, in the lower one.
    maximum: AtomicU64,
}

/// Request that is executed until this is dropped.
#[derive(Debug)]
pub struct InFlightGuard(Arc<Kind>);

impl InFlight {
    /// Creates the counters.
    pub(crate) fn new() -> InFlight {
        InFlight { started: Instant::now(), read_only: Arc::default(), mutating: Arc::default() }
    }

    /// Counts a request that arrived at `now`.
    pub fn begin(&self, is_read: bool, now: Instant) -> InFlightGuard {
        let kind = if is_read { &self.read_only } else { &self.mutating };
        let count = kind.now.fetch_add(1, Ordering::Relaxed) + 1;
        let this_second = self.second(now) << 32 | count.min(u64::from(u32::MAX));
        // A later second is a larger number, whatever the count is.
        kind.maximum.fetch_max(this_second, Ordering::Relaxed);
        InFlightGuard(Arc::clone(kind))
    }

    /// Maximum numbers in the last second, by the label `request_kind`.
    pub fn maximums(&self) -> [(&'static str, u64); 2] {
        let second = self.second(Instant::now());
        let maximum = |kind: &Kind| {
            let (now, latest) = (kind.now.load(Ordering::Relaxed), kind.maximum.load(Ordering::Relaxed));
            let is_recent = latest >> 32 >= second.saturating_sub(1);
            if is_recent { now.max(latest & u64::from(u32::MAX)) } else { now }
        };
        [("readOnly", maximum(&self.read_only)), ("mutating", maximum(&self.mutating))]
    }

    fn second(&self, now: Instant) -> u64 {
        now.saturating_duration_since(self.started).as_secs()
    }
}

impl Drop for InFlightGuard {
    fn drop(&mut self) {
        self.0.now.fetch_sub(1, Ordering::Relaxed);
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
        drop((write, in_flight.begin(true, Instant::now())));
        assert_eq!(in_flight.maximums(), [("readOnly", 1), ("mutating", 0)]);
    }
}
