//! Values of series. Histograms have fixed buckets: recording takes two atomic operations, and stores no sample.

use metrics::{CounterFn, GaugeFn, HistogramFn, Key};
use metrics_util::registry::Storage;
use parking_lot::Mutex;
use std::collections::HashMap;
use std::iter::once;
use std::sync::atomic::{AtomicU32, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};

/// Number of copies. More threads than this share them.
const SHARDS: usize = 16;
/// Updates within one period after which a series gets its copies, for good. Those of a histogram take about 4 KB.
const BUSY_AFTER: u32 = 256;
/// Unused numbers between two copies: a cache line.
const GAP: usize = 8;

/// Name of a histogram, and the upper bounds of its buckets in ascending order.
pub type Buckets = (&'static str, &'static [f64]);

/// Buckets of histograms that have no others: those of Prometheus' client libraries, for seconds.
const DEFAULT_BOUNDS: &[f64] = &[0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0];

/// Creates the values of new series. It has the bounds of each histogram by name.
#[derive(Debug)]
pub(crate) struct BucketStorage(pub(crate) SharedBuckets);

/// Bounds of each histogram by name.
pub(crate) type SharedBuckets = Arc<Mutex<HashMap<&'static str, &'static [f64]>>>;

impl Storage<Key> for BucketStorage {
    type Counter = Arc<ShardedCounter>;
    /// Bits of a floating-point number.
    type Gauge = Arc<AtomicU64>;
    type Histogram = Arc<BucketHistogram>;

    fn counter(&self, _: &Key) -> Self::Counter {
        Arc::new(ShardedCounter::new())
    }

    fn gauge(&self, _: &Key) -> Self::Gauge {
        Arc::default()
    }

    fn histogram(&self, key: &Key) -> Self::Histogram {
        let bounds = self.0.lock().get(key.name()).copied().unwrap_or(DEFAULT_BOUNDS);
        Arc::new(BucketHistogram::new(bounds))
    }
}

/// Counter of one series.
#[derive(Debug)]
pub(crate) struct ShardedCounter(Sharded);

impl ShardedCounter {
    fn new() -> ShardedCounter {
        ShardedCounter(Sharded::new(1))
    }

    pub(crate) fn value(&self) -> u64 {
        self.0.total(0)
    }

    pub(crate) fn reset(&self) {
        self.0.reset();
    }

    pub(crate) fn begin_period(&self) {
        self.0.begin_period();
    }
}

impl CounterFn for ShardedCounter {
    fn increment(&self, value: u64) {
        self.0.of_thread()[0].fetch_add(value, Ordering::Relaxed);
    }

    fn absolute(&self, value: u64) {
        let mut copies = self.0.copies(0);
        let first = copies.next().expect("the first copy always exists");
        let in_others: u64 = copies.map(|count| count.load(Ordering::Relaxed)).sum();
        first.fetch_max(value.saturating_sub(in_others), Ordering::Relaxed);
    }
}

/// Position of the sum of a histogram among its numbers, and that of its first bucket.
const SUM: usize = 0;
const FIRST_BUCKET: usize = 1;

/// Histogram of one series.
#[derive(Debug)]
pub(crate) struct BucketHistogram {
    /// Upper bounds, ascending.
    pub(crate) bounds: &'static [f64],
    /// Bits of the sum of all values. Then the count of the values at or below each bound and above the one before
    /// it; the last is for values above all bounds.
    numbers: Sharded,
}

impl BucketHistogram {
    fn new(bounds: &'static [f64]) -> BucketHistogram {
        BucketHistogram { bounds, numbers: Sharded::new(FIRST_BUCKET + bounds.len() + 1) }
    }

    /// Counts of all buckets; not cumulative.
    pub(crate) fn counts(&self) -> impl Iterator<Item = u64> {
        (0..=self.bounds.len()).map(|bucket| self.numbers.total(FIRST_BUCKET + bucket))
    }

    pub(crate) fn sum(&self) -> f64 {
        self.numbers.copies(SUM).map(|bits| f64::from_bits(bits.load(Ordering::Relaxed))).sum()
    }

    pub(crate) fn reset(&self) {
        self.numbers.reset();
    }

    pub(crate) fn begin_period(&self) {
        self.numbers.begin_period();
    }
}

impl HistogramFn for BucketHistogram {
    fn record(&self, value: f64) {
        self.record_many(value, 1);
    }

    fn record_many(&self, value: f64, count: usize) {
        let bucket = self.bounds.partition_point(|bound| *bound < value);
        let numbers = self.numbers.of_thread();
        numbers[FIRST_BUCKET + bucket].fetch_add(count as u64, Ordering::Relaxed);
        GaugeFn::increment(&numbers[SUM], value * count as f64);
    }
}

/// Numbers of a series that many threads add to. A busy series has a copy of them for each thread, so that
/// processors don't take a cache line from each other for each request. A scrape adds up the copies.
///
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
    fn value_is_counted_in_the_first_bucket_whose_bound_it_does_not_exceed() {
        let histogram = BucketHistogram::new(&[0.5, 1.0, 2.0]);
        for value in [0.0, 0.5, 0.75, 2.0, 2.5, 100.0] {
            histogram.record(value);
        }
        histogram.record_many(1.0, 10);

        assert_eq!(histogram.counts().collect::<Vec<_>>(), [2, 11, 1, 2]);
        assert_eq!(histogram.sum(), 115.75);

        histogram.reset();
        assert_eq!((histogram.counts().sum::<u64>(), histogram.sum()), (0, 0.0));
    }

    #[test]
    fn concurrent_records_are_all_counted() {
        let histogram = BucketHistogram::new(&[1.0]);
        std::thread::scope(|scope| {
            for _ in 0..4 {
                scope.spawn(|| (0..10_000).for_each(|_| histogram.record(0.5)));
            }
        });
        assert_eq!((histogram.counts().sum::<u64>(), histogram.sum()), (40_000, 20_000.0));

        histogram.reset();
        assert_eq!((histogram.counts().sum::<u64>(), histogram.sum()), (0, 0.0));
    }

    #[test]
    fn busy_counter_can_be_raised_to_a_value_but_not_lowered() {
        let counter = ShardedCounter::new();
        (0..1000).for_each(|_| counter.increment(1));

        for (value, expected) in [(10, 1000), (1500, 1500), (1200, 1500)] {
            counter.absolute(value);
            assert_eq!(counter.value(), expected);
        }
    }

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
