//! The recorder of a load test: latencies, failures and incidents, from any thread.

use super::Latencies;
use crate::failure::Failure;
use parking_lot::{Mutex, MutexGuard};
use serde::Serialize;
use std::collections::BTreeMap;
use std::mem;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::time::Instant;

/// Up to this number of threads record without waiting for each other.
const SHARDS: usize = 32;
/// Maximum number of kinds of failures; further ones are counted together.
const FAILURES_MAX: usize = 20;
/// Thousands of clients notice the same incident. It is another one after this time without a report.
const INCIDENT_QUIET: Duration = Duration::from_secs(5);

#[derive(Debug)]
pub(crate) struct Meter {
    pub(crate) started: Instant,
    shards: Vec<Shard>,
    totals: Mutex<Totals>,
}

/// What one thread has recorded since the totals were last read. It has a cache line of its own.
#[derive(Debug, Default)]
#[repr(align(128))]
struct Shard(Mutex<(Latencies, u64)>);

#[derive(Debug, Default)]
pub(super) struct Totals {
    pub(super) all: Latencies,
    /// The waits of requests that have failed.
    failed: Latencies,
    pub(super) bytes: u64,
    /// Since the last sample.
    recent: Latencies,
    recent_failures: u64,
    /// By their kind: the text of the first one, and their number.
    failures: BTreeMap<String, (String, u64)>,
    /// The times of the first and the last report, and the text.
    incidents: Vec<(Instant, Instant, String)>,
}

/// Something that has happened to a server.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Incident {
    /// Seconds since the start.
    pub(crate) at: f64,
    pub(crate) what: String,
}

impl Meter {
    pub(crate) fn new() -> Meter {
        let shards = (0..SHARDS).map(|_| Shard::default()).collect();
        Meter { started: Instant::now(), shards, totals: Mutex::default() }
    }

    /// Nanoseconds since the start.
    pub(crate) fn now(&self) -> u64 {
        u64::try_from(self.started.elapsed().as_nanos()).unwrap_or(u64::MAX)
    }

    /// Records a successful request with its latency and response size.
    pub(crate) fn took(&self, latency: Duration, bytes: usize) {
        static THREADS: AtomicUsize = AtomicUsize::new(0);
        thread_local!(static SHARD: usize = THREADS.fetch_add(1, Ordering::Relaxed) % SHARDS);

        let (latencies, total_bytes) = &mut *self.shards[SHARD.with(|index| *index)].0.lock();
        latencies.record(latency);
        *total_bytes += bytes as u64;
    }

    /// Records a request that has returned this number of bytes, or that has failed.
    pub(crate) fn record(&self, start: Instant, bytes: Result<usize, Failure>) {
        match bytes {
            Ok(bytes) => self.took(start.elapsed(), bytes),
            Err(failure) => {
                self.waited_in_vain(start.elapsed(), 1);
                self.note(&failure);
            }
        }
    }

    /// Records the wait for this number of responses or events that have not come. Otherwise a shorter timeout would
    /// improve the latency.
    pub(crate) fn waited_in_vain(&self, wait: Duration, count: u64) {
        self.totals.lock().failed.record_many(wait, count);
    }

    /// Counts a failure together with the others of its kind, which differ in their objects.
    pub(crate) fn note(&self, failure: &Failure) {
        let kind = match failure {
            Failure::Rejected { method, status, .. } => format!("{method} {status}"),
            Failure::Unreachable { server, .. } | Failure::NoResponse { server, .. } => {
                self.lost(server);
                format!("{:?} {server}", mem::discriminant(failure))
            }
            other => other.to_string(),
        };
        // The lines after the first one are advice for a run that can't go on.
        self.count_failure(kind, || failure.to_string().lines().take(1).collect());
    }

    pub(crate) fn failed(&self, message: impl Into<String>) {
        let message = message.into();
        self.count_failure(message.clone(), || message);
    }

    fn count_failure(&self, kind: String, example: impl FnOnce() -> String) {
        let totals = &mut *self.totals.lock();
        let (_, count) = if totals.failures.len() < FAILURES_MAX || totals.failures.contains_key(&kind) {
            totals.failures.entry(kind).or_insert_with(|| (example(), 0))
        } else {
            totals.failures.entry(String::new()).or_insert_with(|| ("other failures".to_owned(), 0))
        };
        *count += 1;
        totals.recent_failures += 1;
    }

    /// Records that a connection to this server has failed.
    pub(crate) fn lost(&self, server: &str) {
        self.incident(format!("lost the connection to {server}"));
    }

    pub(crate) fn incident(&self, what: String) {
        let now = Instant::now();
        let incidents = &mut self.totals.lock().incidents;
        match incidents.iter_mut().rfind(|(_, _, known)| *known == what) {
            Some((_, last, _)) if now - *last < INCIDENT_QUIET => *last = now,
            _ => incidents.push((now, now, what)),
        }
    }

    pub(crate) fn count(&self) -> u64 {
        self.totals().all.count()
    }

    /// Of all requests, also those that have failed.
    pub(crate) fn latencies(&self) -> Latencies {
        let totals = self.totals();
        let mut latencies = totals.all.clone();
        latencies.add(&totals.failed);
        latencies
    }

    /// The number of failures of each kind, by the text of the first one.
    pub(crate) fn failures(&self) -> BTreeMap<String, u64> {
        self.totals.lock().failures.values().cloned().collect()
    }

    pub(super) fn incidents(&self, start: Instant) -> Vec<Incident> {
        let incident = |(at, _, what): &(Instant, Instant, String)| Incident {
            at: (*at - start).as_secs_f64(),
            what: what.clone(),
        };
        self.totals.lock().incidents.iter().map(incident).collect()
    }

    /// The latencies and the number of failures since the last call.
    pub(crate) fn take_recent(&self) -> (Latencies, u64) {
        let totals = &mut *self.totals();
        (mem::take(&mut totals.recent), mem::take(&mut totals.recent_failures))
    }

    /// Forgets all that was recorded.
    pub(crate) fn reset(&self) {
        *self.totals() = Totals::default();
    }

    pub(super) fn totals(&self) -> MutexGuard<'_, Totals> {
        let mut totals = self.totals.lock();
        for shard in self.shards.iter().filter(|shard| shard.0.lock().0.count() > 0) {
            let (latencies, bytes) = mem::take(&mut *shard.0.lock());
            totals.all.add(&latencies);
            totals.recent.add(&latencies);
            totals.bytes += bytes;
        }
        totals
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use http::{Method, StatusCode};
    use tokio::time::advance;

    #[test]
    fn failures_of_one_kind_are_counted_together() {
        let meter = Meter::new();
        for (path, status) in
            [("/a", StatusCode::CONFLICT), ("/b", StatusCode::CONFLICT), ("/c", StatusCode::GONE)]
        {
            meter.note(&Failure::Rejected {
                method: Method::PUT,
                path: path.into(),
                status,
                message: "no".into(),
            });
        }

        let expected = [("PUT /a: 409 Conflict: no".to_owned(), 2), ("PUT /c: 410 Gone: no".to_owned(), 1)];
        assert_eq!(meter.failures(), expected.into());
    }

    #[tokio::test(start_paused = true)]
    async fn wait_of_a_failed_request_is_a_latency() {
        let meter = Meter::new();
        let start = Instant::now();
        meter.record(start, Ok(0));
        advance(Duration::from_secs(3)).await;
        meter.record(start, Err(Failure::Timeout(Duration::from_secs(3))));

        assert_eq!(meter.count(), 1);
        assert!(meter.latencies().quantile(0.99) >= Duration::from_secs(3));
    }

    #[tokio::test(start_paused = true)]
    async fn reports_of_one_incident_are_merged() {
        let meter = Meter::new();
        for (seconds, server) in [(0, "a"), (4, "a"), (0, "b"), (4, "a"), (6, "a")] {
            advance(Duration::from_secs(seconds)).await;
            meter.lost(server);
        }

        let times: Vec<f64> = meter.incidents(meter.started).iter().map(|incident| incident.at).collect();
        assert_eq!(times, [0.0, 4.0, 14.0]);
    }
}
