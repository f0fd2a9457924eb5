//! A distribution of times, with three significant digits.

use hdrhistogram::Histogram;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::time::Duration;

/// Longer times are recorded as this one.
const LONGEST: Duration = Duration::from_secs(86_400);

/// In microseconds. It grows with the longest time, so an unused one is small.
#[derive(Clone, Debug)]
pub(crate) struct Latencies(Histogram<u64>);

/// In milliseconds. All are 0 if nothing was recorded.
#[derive(Clone, Copy, Debug, Default, Deserialize, Serialize)]
pub(crate) struct Percentiles {
    pub(crate) p50: f64,
    pub(crate) p90: f64,
    pub(crate) p99: f64,
    #[serde(rename = "p99.9")]
    pub(crate) p999: f64,
    pub(crate) max: f64,
}

impl Default for Latencies {
    fn default() -> Latencies {
        Latencies(Histogram::new(3).expect("three digits are allowed"))
    }
}

impl Latencies {
    pub(crate) fn record(&mut self, time: Duration) {
        self.record_many(time, 1);
    }

    pub(crate) fn record_many(&mut self, time: Duration, count: u64) {
        self.0.record_n(time.min(LONGEST).as_micros() as u64, count).expect("the histogram grows");
    }

    pub(crate) fn add(&mut self, other: &Latencies) {
        self.0.add(&other.0).expect("the histogram grows");
    }

    pub(crate) fn count(&self) -> u64 {
        self.0.len()
    }

    pub(crate) fn mean(&self) -> Duration {
        Duration::from_secs_f64(self.0.mean() / 1e6)
    }

    pub(crate) fn quantile(&self, quantile: f64) -> Duration {
        Duration::from_micros(self.0.value_at_quantile(quantile))
    }

    pub(crate) fn percentiles(&self) -> Percentiles {
        let at = |quantile| self.0.value_at_quantile(quantile) as f64 / 1e3;
        Percentiles { p50: at(0.5), p90: at(0.9), p99: at(0.99), p999: at(0.999), max: at(1.0) }
    }

    /// A client that waits for each response sends nothing during a stall, so the stall is only one of its latencies. This
    /// adds those of the requests that it would have sent meanwhile at its mean pace.
    pub(crate) fn without_coordinated_omission(&self) -> Latencies {
        Latencies(self.0.clone_correct((self.0.mean() as u64).max(1)))
    }
}

impl fmt::Display for Percentiles {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Percentiles { p50, p90, p99, p999, max } = self;
        write!(f, "p50 {p50:.2}  p90 {p90:.2}  p99 {p99:.2}  p99.9 {p999:.2}  max {max:.2}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stall_of_a_fifth_of_the_time_shows_in_the_p99() {
        let mut latencies = Latencies::default();
        (0..8000).for_each(|_| latencies.record(Duration::from_millis(1)));
        latencies.record(Duration::from_secs(2));

        assert!(latencies.percentiles().p999 < 2.0);
        let corrected = latencies.without_coordinated_omission().percentiles();
        assert!(corrected.p50 < 2.0 && corrected.p99 > 1800.0, "{corrected}");
    }
}
