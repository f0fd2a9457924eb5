//! What operators can see of a server: metrics, health checks, recent requests and traces.

mod commits;
mod health;
mod in_flight;

pub(crate) use commits::CommitTimes;
pub(crate) use health::record_health_check;
pub(crate) use in_flight::InFlightGuard;

use in_flight::InFlight;
use parking_lot::Mutex;
use pintle_context::{OpenWatches, RecentRequests, RequestMetrics, Traces};
use pintle_telemetry::Exporter;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Metrics that are more than a handle, and the records behind `/ui` and `pintle trace`.
pub struct Monitoring {
    /// Source of the text at `/metrics`.
    pub exporter: Exporter,
    /// One scrape at a time: several would only delay each other.
    pub scraping: tokio::sync::Mutex<()>,
    /// Handles for each resource and verb that was requested.
    pub requests: RequestMetrics,
    /// Source of `apiserver_current_inflight_requests`.
    pub in_flight: InFlight,
    /// Times of recent commits, for the latency of their watch events.
    pub commits: Arc<CommitTimes>,
    /// Health checks whose failure is logged already.
    pub(crate) failing_checks: FailingChecks,
    /// The last requests, while somebody looks at them.
    pub recent_requests: RecentRequests,
    /// Requested and sampled traces, for `/debug/trace`.
    pub traces: Traces,
    /// Clients and selectors of the open watches, for traces.
    pub open_watches: OpenWatches,
}

/// Health checks that failed when they last ran, by path and name.
pub(crate) type FailingChecks = Mutex<BTreeSet<(&'static str, String)>>;

impl Monitoring {
    /// Monitoring of a server that starts now.
    pub fn new(exporter: Exporter) -> Monitoring {
        Monitoring {
            exporter,
            scraping: tokio::sync::Mutex::default(),
            requests: RequestMetrics::default(),
            in_flight: InFlight::new(),
            commits: Arc::new(CommitTimes::new()),
            failing_checks: FailingChecks::default(),
            recent_requests: RecentRequests::default(),
            traces: Traces::default(),
            open_watches: OpenWatches::default(),
        }
    }
}
