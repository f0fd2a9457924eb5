//! Observations of all clients, and the checks on them.

use crate::clients::{Outages, Rejections, Watched};
use crate::cluster::Cluster;
use crate::failure::Failure;
use crate::nemesis::Statistics;
use bytes::Bytes;
use pintle_chaos::checks::{self, FinalState, KeyRead, LeasedKey, Step};
use pintle_chaos::history::Call;
use pintle_chaos::watch_history::KeyEvent;
use pintle_storage::Revision;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// Timeout for members to converge after the last write.
const CONVERGENCE_TIMEOUT: Duration = Duration::from_secs(30);

/// Everything that the clients observed.
#[derive(Debug)]
pub(crate) struct Observations {
    pub(crate) calls: Vec<Call>,
    pub(crate) reads: Vec<KeyRead>,
    pub(crate) leases: Vec<LeasedKey>,
    pub(crate) deletions: Vec<(Bytes, Instant)>,
    pub(crate) end: FinalState,
    /// Events of regular watchers; the others are compared with the first.
    pub(crate) watched: Vec<Watched>,
    pub(crate) slow: Vec<Vec<Step>>,
    pub(crate) rejections: Arc<Rejections>,
    /// Real time of each acknowledged write.
    pub(crate) acknowledged: Vec<(Revision, Instant)>,
    pub(crate) outages: Arc<Outages>,
}

impl Observations {
    /// Checks all guarantees, and returns the violations.
    pub(crate) fn violations(&self) -> Vec<String> {
        let mut violations = Vec::new();
        let Some(first) = self.watched.first() else { return violations };

        let events = &first.history.events;
        let timed_events: Vec<(KeyEvent, i64)> =
            events.iter().cloned().zip(first.at.iter().copied()).collect();
        violations.extend(checks::check_linearizable(&checks::resolve(&self.calls, &timed_events)));

        for (number, watched) in self.watched.iter().enumerate() {
            let of_watch = checks::check_watch(&self.calls, &watched.history, &self.end);
            violations.extend(of_watch.into_iter().map(|violation| format!("watch {number}: {violation}")));
        }
        for steps in &self.slow {
            checks::check_gaps(steps, events, &mut violations);
        }

        checks::check_reads(&self.calls, &self.reads, events, &mut violations);
        checks::check_leases(&self.leases, &self.deletions, &mut violations);
        violations
    }

    /// Latency between the acknowledgement of a write and its event on the first watch: median and 99th percentile.
    /// Only reported, not checked.
    pub(crate) fn delays(&self) -> (Duration, Duration) {
        let Some(first) = self.watched.first() else { return Default::default() };
        let revisions = first.history.events.iter().map(|event| event.revision);
        let delivered: HashMap<Revision, Instant> = revisions.zip(first.when.iter().copied()).collect();

        let mut delays: Vec<Duration> = self
            .acknowledged
            .iter()
            .filter_map(|(revision, at)| Some(delivered.get(revision)?.saturating_duration_since(*at)))
            .collect();
        delays.sort_unstable();

        let percentile =
            |percent: usize| delays.get(delays.len() * percent / 100).copied().unwrap_or_default();
        (percentile(50), percentile(99))
    }
}

/// A member must not lose log entries that it has acknowledged, unless a fault has removed them. A leader detects
/// and logs this.
pub(crate) fn check_reversions(cluster: &Cluster, statistics: &mut Statistics) {
    let times = cluster.reversions().saturating_sub(statistics.explained_reversions);
    if times > 0 {
        let violation = format!("leaders logged {times} times that a member lost acknowledged log entries");
        statistics.violations.push(violation);
    }
}

/// Checks that all members have the same contents at the last revision.
pub(crate) async fn check_hashes(
    cluster: &Cluster,
    last: Revision,
    violations: &mut Vec<String>,
) -> Result<(), Failure> {
    let admin = cluster.admin();
    let deadline = Instant::now() + CONVERGENCE_TIMEOUT;

    loop {
        let mut hashes = Vec::new();
        for index in 0..cluster.len() {
            hashes.push(admin.hash(index, last.get()).await?);
        }

        if hashes.windows(2).all(|pair| pair[0] == pair[1]) {
            return Ok(());
        }

        // A member that has not finished a compaction has another hash.
        if Instant::now() > deadline {
            violations.push(format!("members have different contents at {last:?}: {hashes:x?}"));
            return Ok(());
        }
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
}
