//! The histogram of openraft's internal statistics, without lookup tables. It has the part of base2histogram's
//! API that openraft uses, and one bucket for each power of two.
//!
//! The published crate builds 27 MB of tables for its first histogram, and openraft can't turn its statistics off. Remove
//! this patch when that crate builds its tables on demand. Cargo applies a patch only in its own workspace, so projects
//! that use `pintle-testing` get the published crate.

use std::fmt;
use std::marker::PhantomData;

/// Values have 0 to 64 significant bits.
const BUCKETS: usize = u64::BITS as usize + 1;

/// Counts values by their number of significant bits. openraft names the type parameter, but stores no `T`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Histogram<T = ()> {
    counts: Box<[u64; BUCKETS]>,
    data: PhantomData<T>,
}

/// Upper bounds of percentiles.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PercentileStats {
    /// Number of values.
    pub samples: u64,
    /// Median.
    pub p50: u64,
    /// 90th percentile.
    pub p90: u64,
    /// 99th percentile.
    pub p99: u64,
    /// 99.9th percentile.
    pub p99_9: u64,
}

/// Named histograms, which are printed one per line.
#[derive(Clone, Debug, Default)]
pub struct AsciiChart {
    rows: Vec<(&'static str, Histogram)>,
}

impl<T> Default for Histogram<T> {
    fn default() -> Histogram<T> {
        Histogram::new()
    }
}

impl<T> Histogram<T> {
    /// Creates an empty histogram.
    pub fn new() -> Histogram<T> {
        Histogram { counts: Box::new([0; BUCKETS]), data: PhantomData }
    }

    /// Counts a value.
    pub fn record(&mut self, value: u64) {
        self.record_n(value, 1);
    }

    /// Counts a value `count` times.
    pub fn record_n(&mut self, value: u64, count: u64) {
        let bits = u64::BITS - value.leading_zeros();
        self.counts[bits as usize] += count;
    }

    /// Percentiles of all values so far.
    pub fn percentile_stats(&self) -> PercentileStats {
        let samples: u64 = self.counts.iter().sum();
        let quantile = |per_mille: u64| self.upper_bound(samples.saturating_mul(per_mille).div_ceil(1000));

        PercentileStats {
            samples,
            p50: quantile(500),
            p90: quantile(900),
            p99: quantile(990),
            p99_9: quantile(999),
        }
    }

    /// Largest value of the bucket that has the value of this rank.
    fn upper_bound(&self, rank: u64) -> u64 {
        let mut counted = 0;
        let mut bound = 0;
        for count in self.counts.iter() {
            counted += count;
            if counted >= rank {
                break;
            }
            bound = (bound << 1) | 1;
        }
        bound
    }
}

impl fmt::Display for PercentileStats {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let PercentileStats { samples, p50, p90, p99, p99_9 } = self;
        write!(f, "n={samples} p50={p50} p90={p90} p99={p99} p99.9={p99_9}")
    }
}

impl AsciiChart {
    /// Creates an empty chart.
    pub fn new() -> AsciiChart {
        AsciiChart::default()
    }

    /// Adds a histogram.
    #[must_use]
    pub fn add(mut self, name: &'static str, histogram: Histogram) -> AsciiChart {
        self.rows.push((name, histogram));
        self
    }
}

impl fmt::Display for AsciiChart {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (name, histogram) in &self.rows {
            writeln!(f, "{name}: {}", histogram.percentile_stats())?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn percentiles_are_the_upper_bounds_of_their_buckets() {
        let mut histogram = Histogram::<()>::new();
        histogram.record_n(0, 500);
        histogram.record_n(5, 400);
        histogram.record_n(8, 98);
        histogram.record(u64::MAX);
        histogram.record(u64::MAX);

        let expected = PercentileStats { samples: 1000, p50: 0, p90: 7, p99: 15, p99_9: u64::MAX };
        assert_eq!(histogram.percentile_stats(), expected);
    }
}
