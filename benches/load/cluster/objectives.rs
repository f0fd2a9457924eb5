//! Latencies by kind of request, and Kubernetes' service level objectives for their 99th percentiles.

use crate::failure::Failure;
use crate::measure::{Measured, Meter};
use hdrhistogram::Histogram;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::OnceLock;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::Instant;

/// Name of the time from the error of a watch until it has listed and is open again.
pub(super) const RECOVERY: &str = "recovery of a watch";
/// Names of the times by which the load generator is late.
pub(super) const OWN_DELAY: &str = "delay of this program";
pub(super) const OWN_LIST_DELAY: &str = "delay of this program's lists";
/// Time in which the clients of a killed server notice that they have lost their connections.
const KILL_NOTICED_WITHIN: Duration = Duration::from_secs(5);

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
    /// Number of watches that are not open at the moment.
    pub(super) closed_watches: watch::Sender<usize>,
    /// When a trial has killed an API server.
    pub(super) killed: OnceLock<Instant>,
    /// The first failure of a request that the kill does not explain.
    first_error: Mutex<Option<String>>,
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
        Recorder {
            meter: Meter::new(),
            closed_watches: watch::Sender::new(0),
            killed: OnceLock::new(),
            first_error: Mutex::default(),
            latencies: Mutex::default(),
        }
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

            let follows_kill = self.killed.get().is_some_and(|killed| killed.elapsed() < KILL_NOTICED_WITHIN);
            let is_expected = follows_kill && error.is_lost_connection();
            if !is_expected {
                self.first_error.lock().get_or_insert_with(|| error.to_string());
            }
        }
    }

    /// The 99th percentile of all selected requests for single objects together.
    pub(super) fn common_p99(&self, is_selected: impl Fn(&str) -> bool) -> Duration {
        let mut all = Meter::histogram();
        for ((scope, name), histogram) in self.latencies.lock().iter() {
            if *scope == Scope::Object && is_selected(name) {
                all += histogram;
            }
        }
        p99(&all)
    }

    /// Describes an objective that was missed, or else a request that has failed.
    pub(super) fn miss(&self) -> Option<String> {
        let too_slow = self.latencies.lock().iter().find_map(|((scope, name), histogram)| {
            let (p99, objective) = (p99(histogram), scope.objective()?);
            (p99 > objective && !is_rare(name))
                .then(|| format!("{name}: p99 is {p99:.1?}, above {objective:?}"))
        });
        too_slow.or_else(|| self.first_error.lock().clone())
    }

    /// Returns the first failure of a request that the kill does not explain.
    pub(super) fn check(&self) -> Result<(), Failure> {
        match &*self.first_error.lock() {
            Some(error) => Err(Failure::Wrong(error.clone())),
            None => Ok(()),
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

/// These requests only follow a failure. They are so few that a single one would decide a trial.
fn is_rare(name: &str) -> bool {
    name == super::RETRIED || name == super::kubelet::GET_LEASE
}

fn p99(histogram: &Histogram<u64>) -> Duration {
    Duration::from_micros(histogram.value_at_quantile(0.99))
}
