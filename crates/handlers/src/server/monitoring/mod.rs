//! Metrics of one server, and the exporter behind them.

mod commits;
mod health;
mod in_flight;

pub(crate) use commits::CommitTimes;
pub(crate) use health::record_health_check;
pub(crate) use in_flight::InFlightGuard;

use in_flight::InFlight;
use pintle_context::RequestMetrics;
use pintle_telemetry::Exporter;
use std::sync::Arc;

/// Metrics of a server that are more than a handle.
#[derive(Debug)]
pub struct ServerMetrics {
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
}

impl ServerMetrics {
    /// Creates the metrics of a server that starts now.
    pub fn new(exporter: Exporter) -> ServerMetrics {
        ServerMetrics {
            exporter,
            scraping: tokio::sync::Mutex::default(),
            requests: RequestMetrics::default(),
            in_flight: InFlight::new(),
            commits: Arc::new(CommitTimes::new()),
        }
    }
}
