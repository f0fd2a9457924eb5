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
const SAME_MAX: Duration = Duration::from_secs(30);

/// Everything that the clients observed.
#[derive(Debug)]
pub(crate) struct Observations {
    pub(crate) calls: Vec<Call>,
    pub(crate) readings: Vec<KeyRead>,
    pub(crate) held: Vec<LeasedKey>,
    pub(crate) gone: Vec<(Bytes, Instant)>,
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
        let mut broken = Vec::new();
        let Some(first) = self.watched.first() else { return broken };
        let events: Vec<(KeyEvent, i64)> =
            first.history.events.iter().cloned().zip(first.at.iter().copied()).collect();
        broken.extend(checks::linearizable(&checks::resolve(&self.calls, &events)));
        for (number, watched) in self.watched.iter().enumerate() {
            let promises = checks::promises(&self.calls, &watched.history, &self.end);
            broken.extend(promises.into_iter().map(|broken| format!("watch {number}: {broken}")));
        }
        for steps in &self.slow {
            checks::gaps(steps, &first.history.events, &mut broken);
        }
        checks::readings(&self.calls, &self.readings, &first.history.events, &mut broken);
        checks::leases(&self.held, &self.gone, &mut broken);
        broken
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
        let at = |percent: usize| delays.get(delays.len() * percent / 100).copied().unwrap_or_default();
        (at(50), at(99))
    }
}

/// A member must not lose log entries that it has acknowledged, unless a fault has removed them. A leader detects
/// and logs this.
pub(crate) fn reversions(cluster: &Cluster, statistics: &mut Statistics) {
    let times = cluster.reversions().saturating_sub(statistics.explained_reversions);
    if times > 0 {
        statistics
            .broken
            .push(format!("leaders logged {times} times that a member lost acknowledged log entries"));
    }
}

/// Checks that all members have the same contents at the last revision.
pub(crate) async fn hashes(
    cluster: &Cluster,
    last: Revision,
    broken: &mut Vec<String>,
) -> Result<(), Failure> {
    let admin = cluster.admin();
    let deadline = Instant::now() + SAME_MAX;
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
            broken.push(format!("members have different contents at {last:?}: {hashes:x?}"));
            return Ok(());
        }
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
}
