//! Numbers of a series that many threads add to. A busy series has a copy of them for each thread, so that
//! processors don't take a cache line from each other for each request. A scrape adds up the copies.

use std::iter::once;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU32, AtomicU64, AtomicUsize, Ordering};

/// Number of copies. More threads than this share them.
const SHARDS: usize = 16;
/// Updates within one period after which a series gets its copies, for good. Those of a histogram take about 4 KB.
const BUSY_AFTER: u32 = 256;
/// Unused numbers between two copies: a cache line.
const GAP: usize = 8;

/// Row of numbers, and its copies.
#[derive(Debug)]
pub(crate) struct Sharded {
    first: Box<[AtomicU64]>,
    /// Updates of `first` in this period.
    updates: AtomicU32,
    shards: OnceLock<Box<[AtomicU64]>>,
}

impl Sharded {
    /// Creates `length` numbers that are 0.
    pub(crate) fn new(length: usize) -> Sharded {
        Sharded { first: zeros(length), updates: AtomicU32::new(0), shards: OnceLock::new() }
    }

    /// The copy for one update by the calling thread.
    pub(crate) fn of_thread(&self) -> &[AtomicU64] {
        if self.shards.get().is_none() && self.updates.fetch_add(1, Ordering::Relaxed) < BUSY_AFTER {
            return &self.first;
        }

        let shards = self.shards.get_or_init(|| zeros(SHARDS * self.stride()));
        let start = (thread_number() % SHARDS) * self.stride();
        &shards[start..start + self.first.len()]
    }

    /// Resets the count of updates. Otherwise a series with a few updates an hour would get its copies within days.
    pub(crate) fn begin_period(&self) {
        self.updates.store(0, Ordering::Relaxed);
    }

    /// The number at `index` in each copy. The first one always exists.
    pub(crate) fn copies(&self, index: usize) -> impl Iterator<Item = &AtomicU64> {
        let shards = self.shards.get().map(|shards| &shards[..]).unwrap_or_default();
        once(&self.first[index]).chain(shards.iter().skip(index).step_by(self.stride()))
    }

    /// Sum of the copies of an integer.
    pub(crate) fn total(&self, index: usize) -> u64 {
        self.copies(index).map(|number| number.load(Ordering::Relaxed)).fold(0, u64::wrapping_add)
    }

    /// Sets all numbers to 0.
    pub(crate) fn reset(&self) {
        for number in (0..self.first.len()).flat_map(|index| self.copies(index)) {
            number.store(0, Ordering::Relaxed);
        }
    }

    fn stride(&self) -> usize {
        self.first.len() + GAP
    }
}

fn zeros(length: usize) -> Box<[AtomicU64]> {
    (0..length).map(|_| AtomicU64::new(0)).collect()
}

/// Number of the calling thread. It only spreads threads over shards, and changes no result.
fn thread_number() -> usize {
    static NEXT: AtomicUsize = AtomicUsize::new(0);
    thread_local! {
        static NUMBER: usize = NEXT.fetch_add(1, Ordering::Relaxed);
    }
    NUMBER.with(|number| *number)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_updates_of_one_period_make_a_series_busy() {
        let series = Sharded::new(1);
        let add = |updates: u32| {
            for _ in 0..updates {
                series.of_thread()[0].fetch_add(1, Ordering::Relaxed);
            }
        };

        add(BUSY_AFTER);
        series.begin_period();
        add(BUSY_AFTER);
        assert_eq!(series.copies(0).count(), 1);

        add(1);
        assert_eq!(series.copies(0).count(), 1 + SHARDS);
        assert_eq!(series.total(0), u64::from(2 * BUSY_AFTER + 1));
    }
}
