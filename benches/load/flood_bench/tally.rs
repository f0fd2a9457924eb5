//! Outcomes and latencies of requests.

use crate::failure::Failure;
use hdrhistogram::Histogram;
use http::StatusCode;
use parking_lot::Mutex;
use std::time::Duration;
use tokio::time::{Instant, timeout};

/// Longer than an API server takes for any request but a watch.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(90);

/// Recorder for one kind of request, which clients share.
pub(super) struct Tally(Mutex<Counts>);

#[derive(Clone)]
pub(super) struct Counts {
    pub(super) served: u64,
    pub(super) rejected: u64,
    pub(super) failed: u64,
    /// Of response bodies, also of those that are incomplete at the end.
    pub(super) bytes: u64,
    /// Of all requests, whatever their outcome, in microseconds.
    latencies: Histogram<u64>,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Outcome {
    Served,
    /// Status 429.
    Rejected,
    /// Status 5xx, a timeout, or a lost connection or stream.
    Failed,
}

impl Tally {
    pub(super) fn new() -> Tally {
        let latencies = Histogram::new_with_max(u64::MAX, 3).expect("valid bounds");
        Tally(Mutex::new(Counts { served: 0, rejected: 0, failed: 0, bytes: 0, latencies }))
    }

    /// Runs a request, and records it.
    ///
    /// # Errors
    /// For a status that overload does not explain, such as 403: the benchmark would measure nothing.
    pub(super) async fn record(
        &self,
        name: &str,
        request: impl Future<Output = Result<StatusCode, Failure>>,
    ) -> Result<Outcome, Failure> {
        let started = Instant::now();
        let outcome = match timeout(REQUEST_TIMEOUT, request).await {
            Ok(Ok(status)) if status.is_success() => Outcome::Served,
            Ok(Ok(StatusCode::TOO_MANY_REQUESTS)) => Outcome::Rejected,
            // An earlier write that has failed may still be stored, and cause a conflict.
            Ok(Ok(status)) if status.is_client_error() && status != StatusCode::CONFLICT => {
                return Err(Failure::Server(format!("{name}: unexpected status {status}")));
            }
            _ => Outcome::Failed,
        };
        let micros = u64::try_from(started.elapsed().as_micros()).unwrap_or(u64::MAX);

        let mut counts = self.0.lock();
        counts.latencies.saturating_record(micros);
        match outcome {
            Outcome::Served => counts.served += 1,
            Outcome::Rejected => counts.rejected += 1,
            Outcome::Failed => counts.failed += 1,
        }
        Ok(outcome)
    }

    pub(super) fn add_bytes(&self, bytes: usize) {
        self.0.lock().bytes += bytes as u64;
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.lock().latencies.is_empty()
    }

    pub(super) fn counts(&self) -> Counts {
        self.0.lock().clone()
    }
}

impl Counts {
    /// Quantile of the latency, in milliseconds.
    pub(super) fn latency(&self, quantile: f64) -> f64 {
        self.latencies.value_at_quantile(quantile) as f64 / 1000.0
    }
}
