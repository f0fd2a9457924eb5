//! Latencies by kind of request, and Kubernetes' service level objectives for their 99th percentiles.

use crate::failure::Failure;
use crate::measure::{Latencies, Measured, Meter, Percentiles};
use crate::report::Details;
use parking_lot::Mutex;
use serde::Serialize;
use std::collections::BTreeMap;
use std::sync::OnceLock;
use std::time::Duration;
use tokio::time::Instant;

/// Name of the time from the error of a watch until it is open again.
pub(super) const RECOVERY: &str = "recovery of a watch";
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
    /// When a benchmark has killed an API server.
    pub(super) killed: OnceLock<Instant>,
    /// The first failure of a request that the kill does not explain.
    first_error: Mutex<Option<String>>,
    latencies: Mutex<BTreeMap<(Scope, &'static str), Latencies>>,
}

/// The results of one kind of request.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct KindOfRequest {
    count: u64,
    latency_milliseconds: Percentiles,
    meets_objective: Option<bool>,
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
            killed: OnceLock::new(),
            first_error: Mutex::default(),
            latencies: Mutex::default(),
        }
    }

    pub(super) fn record(&self, name: &'static str, scope: Scope, latency: Duration, bytes: usize) {
        if scope == Scope::Object {
            self.meter.took(latency, bytes);
        }

        self.latencies.lock().entry((scope, name)).or_default().record(latency);
    }

    /// Records the wait of a request for a single object that has failed.
    pub(super) fn waited_in_vain(&self, name: &'static str, wait: Duration) {
        self.meter.waited_in_vain(wait, 1);
        self.latencies.lock().entry((Scope::Object, name)).or_default().record(wait);
    }

    /// Forgets the latencies of watches that were resumed while the cluster started.
    pub(super) fn forget_latencies(&self) {
        self.latencies.lock().clear();
    }

    /// Counts a failure. The test goes on, as a real cluster would.
    pub(super) fn note<T>(&self, result: Result<T, Failure>) {
        if let Err(error) = result {
            self.meter.note(&error);

            let follows_kill = self.killed.get().is_some_and(|killed| killed.elapsed() < KILL_NOTICED_WITHIN);
            let is_expected = follows_kill && error.is_lost_connection();
            if !is_expected {
                self.first_error.lock().get_or_insert_with(|| error.to_string());
            }
        }
    }

    /// The 99th percentile of all selected requests for single objects together.
    pub(super) fn common_p99(&self, is_selected: impl Fn(&str) -> bool) -> Duration {
        let mut all = Latencies::default();
        for ((scope, name), histogram) in self.latencies.lock().iter() {
            if *scope == Scope::Object && is_selected(name) {
                all.add(histogram);
            }
        }
        all.quantile(0.99)
    }

    /// Describes an objective that was missed, or else a request that has failed.
    pub(super) fn miss(&self) -> Option<String> {
        let too_slow = self.latencies.lock().iter().find_map(|((scope, name), histogram)| {
            let (p99, objective) = (histogram.quantile(0.99), scope.objective()?);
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

    /// Adds the figures of each kind of request.
    pub(super) fn report(&self, measured: &mut Measured) {
        let mut kinds = BTreeMap::new();
        for ((scope, name), latencies) in self.latencies.lock().iter() {
            let count = latencies.count();
            let percentiles = latencies.percentiles();
            let meets_objective = scope.objective().map(|objective| latencies.quantile(0.99) <= objective);
            let verdict = match scope.objective().zip(meets_objective) {
                Some((objective, true)) => format!("  meets the objective of {objective:?}"),
                Some((objective, false)) => format!("  MISSES the objective of {objective:?}"),
                None => String::new(),
            };

            let Percentiles { p50, p99, .. } = percentiles;
            measured.facts.push((name, format!("{count:>7}  p50 {p50:>7.1} ms  p99 {p99:>7.1} ms{verdict}")));
            kinds.insert(*name, KindOfRequest { count, latency_milliseconds: percentiles, meets_objective });
        }
        measured.details = Some(Details::Cluster(kinds));
    }
}

/// These requests only follow a failure. They are so few that a single one would decide a run.
fn is_rare(name: &str) -> bool {
    name == super::RETRIED || name == super::kubelet::GET_LEASE
}
