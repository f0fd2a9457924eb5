//! Whether requests keep the threads busy: a leaky bucket in one atomic. Times are nanoseconds since the start.

use super::nanos;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

/// The load is high if polls take more than this fraction (1/n) of the time of all threads. Each also causes
/// work in connections and storage, which is not measured.
const HIGH_FRACTION: u64 = 4;
/// Level of the bucket from which the load is high.
const BURST: Duration = Duration::from_millis(1);
/// Highest level of the bucket: the load stays high for about this long after the last work.
const LEVEL_MAX: Duration = Duration::from_millis(10);

#[derive(Debug)]
pub(super) struct Load {
    threads: u64,
    /// Time at which the bucket is empty.
    empty_at: AtomicU64,
}

impl Load {
    pub(super) fn new(threads: usize) -> Load {
        Load { threads: threads as u64, empty_at: AtomicU64::new(0) }
    }

    /// Adds work that ends `now`.
    pub(super) fn add(&self, cost: Duration, now: u64) {
        let cost = nanos(cost).min(now);
        let added = cost.saturating_mul(HIGH_FRACTION) / self.threads;

        // An empty bucket saves no credit: it begins to fill when the work began.
        let fill = |empty_at: u64| (empty_at.max(now - cost) + added).min(now + nanos(LEVEL_MAX));
        self.empty_at.update(Relaxed, Relaxed, fill);
    }

    pub(super) fn is_high(&self, now: u64) -> bool {
        self.empty_at.load(Relaxed) > now + nanos(BURST)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Whether the load gets high if each millisecond has polls of this many microseconds.
    fn gets_high(threads: usize, micros: u64) -> bool {
        let load = Load::new(threads);
        (1..1000).map(|millis| millis * 1_000_000).any(|now| {
            load.add(Duration::from_micros(micros), now);
            load.is_high(now)
        })
    }

    #[test]
    fn load_is_high_above_a_quarter_of_all_threads() {
        assert!(!gets_high(2, 490));
        assert!(gets_high(2, 510));
        assert!(!gets_high(8, 1000));
    }

    #[test]
    fn load_is_low_soon_after_the_last_work() {
        let load = Load::new(2);
        let now = nanos(Duration::from_secs(100));
        load.add(Duration::from_secs(60), now);
        assert!(load.is_high(now));
        assert!(!load.is_high(now + nanos(LEVEL_MAX)));
    }
}
