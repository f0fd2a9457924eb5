//! What operators can see of a server: metrics, health checks, recent requests and traces.

use metrics::{counter, gauge};
use parking_lot::Mutex;
use pintle_context::{OpenWatches, RecentRequests, RequestMetrics, Traces};
use pintle_storage::{ClusterIndex, Revision};
use pintle_telemetry::Exporter;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use tokio::time::Instant;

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

/// Records the run of a check. `path` is `healthz`, `livez` or `readyz`. `/metrics/slis` shows the results.
///
/// Upstream: slis.ObserveHealthcheck
pub(crate) fn record_health_check(name: &str, path: &'static str, passed: bool) {
    let status = if passed { "success" } else { "error" };
    let value = if passed { 1 } else { 0 };

    gauge!("kubernetes_healthcheck", "name" => name.to_owned(), "type" => path).set(value);
    counter!("kubernetes_healthchecks_total", "name" => name.to_owned(), "type" => path, "status" => status)
        .increment(1);
}

/// Width of the count in [`Counts::maximum`].
const COUNT_BITS: u32 = 32;
const COUNT_MAX: u64 = (1 << COUNT_BITS) - 1;

/// Numbers of executed requests that are not long-running.
///
/// Upstream: filters.maxInFlightWatermark
#[derive(Debug)]
pub struct InFlight {
    started: Instant,
    read_only: Arc<Counts>,
    mutating: Arc<Counts>,
}

/// Requests of one kind.
#[derive(Debug, Default)]
struct Counts {
    current: AtomicU64,
    /// A second since the start of the server, in the upper half, and the maximum in this second, in the
    /// lower one.
    maximum: AtomicU64,
}

/// Request that is executed until this is dropped.
#[derive(Debug)]
pub struct InFlightGuard(Arc<Counts>);

impl InFlight {
    pub(crate) fn new() -> InFlight {
        InFlight { started: Instant::now(), read_only: Arc::default(), mutating: Arc::default() }
    }

    /// Counts a request that arrived at `now`.
    pub fn begin(&self, is_read: bool, now: Instant) -> InFlightGuard {
        let counts = if is_read { &self.read_only } else { &self.mutating };
        let count = counts.current.fetch_add(1, Ordering::Relaxed) + 1;

        // A later second is a larger number, whatever the count is.
        let packed = (self.second(now) << COUNT_BITS) | count.min(COUNT_MAX);
        // `fetch_max` takes the cache line from other processors even if it changes nothing.
        if packed > counts.maximum.load(Ordering::Relaxed) {
            counts.maximum.fetch_max(packed, Ordering::Relaxed);
        }

        InFlightGuard(Arc::clone(counts))
    }

    /// Maximum numbers in the last second, by the label `request_kind`.
    pub fn maximums(&self) -> [(&'static str, u64); 2] {
        let last_second = self.second(Instant::now()).saturating_sub(1);
        [
            ("readOnly", self.read_only.maximum_since(last_second)),
            ("mutating", self.mutating.maximum_since(last_second)),
        ]
    }

    fn second(&self, now: Instant) -> u64 {
        now.saturating_duration_since(self.started).as_secs()
    }
}

impl Counts {
    fn maximum_since(&self, second: u64) -> u64 {
        let current = self.current.load(Ordering::Relaxed);
        let packed = self.maximum.load(Ordering::Relaxed);

        let is_recent = packed >> COUNT_BITS >= second;
        if is_recent { current.max(packed & COUNT_MAX) } else { current }
    }
}

impl Drop for InFlightGuard {
    fn drop(&mut self) {
        self.0.current.fetch_sub(1, Ordering::Relaxed);
    }
}

/// Number of revisions that are remembered.
const REMEMBERED: usize = 4096;

/// When this server committed its last revisions. Together with the time at which the watch cache received a
/// change, it shows how long the change took to reach the clients that watch.
#[derive(Debug)]
pub struct CommitTimes {
    started: Instant,
    /// Revision and time of each commit, at the position revision modulo [`REMEMBERED`].
    slots: Box<[Slot]>,
}

#[derive(Debug, Default)]
struct Slot {
    cluster: AtomicUsize,
    revision: AtomicU64,
    /// Nanoseconds since the start.
    time: AtomicU64,
}

impl CommitTimes {
    pub(crate) fn new() -> CommitTimes {
        CommitTimes { started: Instant::now(), slots: (0..REMEMBERED).map(|_| Slot::default()).collect() }
    }

    /// Remembers that `revision` of `cluster` was committed now.
    pub fn committed(&self, cluster: ClusterIndex, revision: Revision) {
        let revision = revision.get();
        let slot = self.slot(revision);
        let time = u64::try_from(self.started.elapsed().as_nanos()).unwrap_or(u64::MAX);

        // A reader that sees the revision sees its time, too.
        slot.revision.store(0, Ordering::Release);
        slot.cluster.store(cluster.get(), Ordering::Release);
        slot.time.store(time, Ordering::Release);
        slot.revision.store(revision, Ordering::Release);
    }

    /// When `revision` of `cluster` was committed; `None` if another server did, or if it is forgotten.
    pub fn get(&self, cluster: ClusterIndex, revision: Revision) -> Option<Instant> {
        let revision = revision.get();
        let slot = self.slot(revision);
        let is_known = || {
            slot.revision.load(Ordering::Acquire) == revision
                && slot.cluster.load(Ordering::Acquire) == cluster.get()
        };

        if !is_known() {
            return None;
        }
        let time = slot.time.load(Ordering::Acquire);

        // A later commit may have taken the slot meanwhile.
        if !is_known() {
            return None;
        }
        Some(self.started + std::time::Duration::from_nanos(time))
    }

    fn slot(&self, revision: u64) -> &Slot {
        #[expect(clippy::cast_possible_truncation, reason = "only the lowest bits are used")]
        &self.slots[revision as usize % REMEMBERED]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_storage::StorageClusters;
    use pintle_storage::memory::Memory;
    use std::time::Duration;

    #[tokio::test(start_paused = true)]
    async fn maximum_of_the_last_second_is_reported() {
        let in_flight = InFlight::new();
        let reads: Vec<_> = [true; 3].map(|is_read| in_flight.begin(is_read, Instant::now())).into();
        let write = in_flight.begin(false, Instant::now());
        assert_eq!(in_flight.maximums(), [("readOnly", 3), ("mutating", 1)]);

        drop(reads);
        assert_eq!(in_flight.maximums(), [("readOnly", 3), ("mutating", 1)]);

        tokio::time::advance(Duration::from_secs(5)).await;
        assert_eq!(in_flight.maximums(), [("readOnly", 0), ("mutating", 1)]);

        drop(in_flight.begin(true, Instant::now()));
        drop(write);
        assert_eq!(in_flight.maximums(), [("readOnly", 1), ("mutating", 0)]);
    }

    #[tokio::test(start_paused = true)]
    async fn last_commits_are_remembered() {
        let commits = CommitTimes::new();
        for revision in 1..=2 * REMEMBERED as u64 {
            commits.committed(ClusterIndex::MAIN, revision.into());
            tokio::time::advance(Duration::from_millis(1)).await;
        }

        let get = |revision: u64| commits.get(ClusterIndex::MAIN, revision.into());
        assert_eq!(get(REMEMBERED as u64), None);
        let last = get(2 * REMEMBERED as u64).unwrap();
        assert_eq!(last.elapsed(), Duration::from_millis(1));
        assert_eq!(last - get(REMEMBERED as u64 + 1).unwrap(), Duration::from_millis(4095));
    }

    #[tokio::test]
    async fn same_revision_of_another_cluster_is_unknown() {
        let clusters = StorageClusters::from(Arc::new(Memory::new()));
        let other = clusters.with_override(Arc::new(Memory::new()), &["leases"]).index_of("leases");
        let commits = CommitTimes::new();

        commits.committed(other, Revision::new(7));
        assert!(commits.get(other, Revision::new(7)).is_some());
        assert_eq!(commits.get(ClusterIndex::MAIN, Revision::new(7)), None);
    }
}
