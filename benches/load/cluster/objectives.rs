//! Latencies by kind of request, and Kubernetes' service level objectives for their 99th percentiles.

use crate::failure::Failure;
use crate::measure::{Measured, Meter};
use hdrhistogram::Histogram;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::time::Duration;

/// What a latency is of.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Scope {
    /// A request for a single object.
    Object,
    List,
    /// From the create until a watch shows that the Pod runs.
    PodStartup,
    /// Has no objective.
    Other,
}

#[derive(Debug)]
pub(super) struct Recorder {
    /// The requests for single objects, and all failures.
    pub(super) meter: Meter,
    /// In microseconds.
    latencies: Mutex<BTreeMap<(Scope, &'static str), Histogram<u64>>>,
}

impl Scope {
    fn objective(self) -> Option<Duration> {
        match self {
            Scope::Object => Some(Duration::from_secs(1)),
            Scope::List => Some(Duration::from_secs(30)),
            Scope::PodStartup => Some(Duration::from_secs(5)),
            Scope::Other => None,
        }
    }
}

impl Recorder {
    pub(super) fn new() -> Recorder {
        Recorder { meter: Meter::new(), latencies: Mutex::default() }
    }

    pub(super) fn record(&self, name: &'static str, scope: Scope, latency: Duration, bytes: usize) {
        if scope == Scope::Object {
            self.meter.took(latency, bytes);
        }

        let mut latencies = self.latencies.lock();
        let histogram = latencies.entry((scope, name)).or_insert_with(Meter::histogram);
        histogram.saturating_record(u64::try_from(latency.as_micros()).unwrap_or(u64::MAX));
    }

    /// Forgets the latencies of watches that were resumed while the cluster started.
    pub(super) fn forget_latencies(&self) {
        self.latencies.lock().clear();
    }

    /// Counts a failure. The test goes on, as a real cluster would.
    pub(super) fn note<T>(&self, result: Result<T, Failure>) {
        if let Err(error) = result {
            self.meter.failed(error.to_string());
        }
    }

    /// Adds a line for each kind of request.
    pub(super) fn report(&self, measured: &mut Measured) {
        for ((scope, name), histogram) in self.latencies.lock().iter() {
            let percentile = |part| Duration::from_micros(histogram.value_at_quantile(part));
            let milliseconds = |part| percentile(part).as_secs_f64() * 1e3;

            let verdict = match scope.objective() {
                Some(objective) if percentile(0.99) <= objective => {
                    format!("  meets the objective of {objective:?}")
                }
                Some(objective) => format!("  MISSES the objective of {objective:?}"),
                None => String::new(),
            };

            let count = histogram.len();
            let line = format!(
                "{count:>7}  p50 {:>7.1} ms  p99 {:>7.1} ms{verdict}",
                milliseconds(0.5),
                milliseconds(0.99)
            );
            measured.facts.push((name, line));
        }
    }
}
