//! Automatic compaction, as configured by etcd's `--auto-compaction-mode` and `--auto-compaction-retention`.
//!
//! All members sample the revision, but only the leader compacts, so that a new leader continues where the previous one
//! stopped.

use pintle_command::go_syntax;
use pintle_raftstore::node::{Node, NodeError};
use pintle_storage::Error;
use pintle_wire::etcdserverpb::CompactionRequest;
use std::collections::VecDeque;
use std::time::Duration;

const HOUR: Duration = Duration::from_secs(3600);
/// Samples of the revision per compaction interval.
const SAMPLES: u32 = 10;
/// Interval of compactions in mode `revision`.
const REVISION_INTERVAL: Duration = Duration::from_secs(300);
/// Retention without the flags, once there are users who may not compact. It is the default of kube-apiserver.
const PERIOD_WITH_USERS: Duration = Duration::from_secs(300);

/// History that is kept.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Retention {
    /// All, as long as every client may compact.
    All,
    /// Revisions of this period.
    Period(Duration),
    /// This number of revisions.
    Revisions(u64),
}

impl Retention {
    /// Parses etcd's values: a plain number means hours or revisions, depending on the mode.
    ///
    /// # Errors
    /// A description of the error.
    pub(super) fn parse(mode: &str, value: &str) -> Result<Retention, String> {
        let is_by_revision = mode == "revision";
        let period = match value.parse::<u64>() {
            Ok(0) => return Ok(Retention::All),
            Ok(count) if is_by_revision => return Ok(Retention::Revisions(count)),
            Ok(hours) => HOUR.checked_mul(u32::try_from(hours).unwrap_or(u32::MAX)),
            Err(_) if is_by_revision => return Err("expected a number of revisions".to_owned()),
            Err(_) => Some(go_syntax::duration(value)?),
        };

        match period {
            Some(Duration::ZERO) => Ok(Retention::All),
            Some(period) if period >= Duration::from_secs(1) => Ok(Retention::Period(period)),
            _ => Err("expected at least a second".to_owned()),
        }
    }
}

/// Compacts the history of `node` until it is dropped.
pub(super) async fn run(node: &Node, retention: Retention) {
    match retention {
        Retention::All => keep_period(node, PERIOD_WITH_USERS, || node.rights().has_restricted_users()).await,
        Retention::Period(period) => keep_period(node, period, || true).await,
        Retention::Revisions(count) => loop {
            tokio::time::sleep(REVISION_INTERVAL).await;
            let revision = node.revision().saturating_sub(count);
            if revision > node.compacted() {
                compact(node, revision).await;
            }
        },
    }
}

/// Compacts the revisions that are older than `period`, whenever `is_enabled` returns true.
async fn keep_period(node: &Node, period: Duration, is_enabled: impl Fn() -> bool) {
    let interval = period.min(HOUR) / SAMPLES;
    let mut history = History::new(period, interval);
    loop {
        let due = history.sample(node.revision());
        if let Some(revision) = due
            && is_enabled()
            && compact(node, revision).await
        {
            history.compacted(revision);
        }
        tokio::time::sleep(interval).await;
    }
}

/// Compacts if this member is the leader. Returns whether the history is compacted.
async fn compact(node: &Node, revision: u64) -> bool {
    if !node.leadership().is_leader {
        return false;
    }

    let request =
        CompactionRequest { revision: i64::try_from(revision).unwrap_or(i64::MAX), physical: false };
    match node.compact(request).await {
        Ok(_) => {
            tracing::info!(revision, "automatic compaction completed");
            true
        }
        // The previous leader has compacted already.
        Err(NodeError::Storage(Error::Compacted { .. })) => true,
        Err(error) => {
            tracing::warn!(revision, %error, "automatic compaction failed; it will be retried");
            false
        }
    }
}

/// Periodic samples of the revision; the oldest one is compacted.
#[derive(Debug)]
struct History {
    samples: VecDeque<u64>,
    /// Number of samples that cover the period.
    length: usize,
    /// Samples since the last compaction or the start.
    since: usize,
    /// Samples between two compactions; before the first one, those of the whole period.
    wait: usize,
    /// Revision of the last compaction.
    last: u64,
}

impl History {
    fn new(period: Duration, interval: Duration) -> History {
        let count = usize::try_from(period.as_nanos() / interval.as_nanos().max(1)).unwrap_or(usize::MAX - 1);
        History { samples: VecDeque::new(), length: count + 1, since: 0, wait: count, last: 0 }
    }

    /// Adds a sample. Returns the revision to compact now, if any.
    fn sample(&mut self, revision: u64) -> Option<u64> {
        self.samples.push_back(revision);
        if self.samples.len() > self.length {
            self.samples.pop_front();
        }

        self.since = self.since.saturating_add(1);
        if self.since <= self.wait {
            return None;
        }
        self.samples.front().copied().filter(|oldest| *oldest > self.last)
    }

    fn compacted(&mut self, revision: u64) {
        self.last = revision;
        self.since = 0;
        self.wait = SAMPLES as usize - 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retention_is_parsed_as_by_etcd() {
        let cases = [
            ("periodic", "0", Retention::All),
            ("periodic", "8", Retention::Period(8 * HOUR)),
            ("periodic", "5m", Retention::Period(Duration::from_secs(300))),
            ("revision", "1000", Retention::Revisions(1000)),
            ("revision", "0", Retention::All),
        ];
        for (mode, value, expected) in cases {
            assert_eq!(Retention::parse(mode, value), Ok(expected), "{mode} {value}");
        }

        for (mode, value) in
            [("periodic", "soon"), ("periodic", "1ms"), ("periodic", "-1h"), ("revision", "5m")]
        {
            assert!(Retention::parse(mode, value).is_err(), "{mode} {value}");
        }
    }

    /// Period of two hours: sampled every six minutes, compacted every hour after the first two.
    #[test]
    fn history_older_than_the_period_is_compacted() {
        let mut history = History::new(2 * HOUR, HOUR / SAMPLES);
        let mut compacted = Vec::new();
        for minute in (0..=300).step_by(6) {
            if let Some(revision) = history.sample(1000 + minute) {
                history.compacted(revision);
                compacted.push((minute, revision - 1000));
            }
        }
        assert_eq!(compacted, [(120, 0), (180, 60), (240, 120), (300, 180)]);
    }

    #[test]
    fn compaction_is_not_repeated_and_failures_are_retried() {
        let mut history = History::new(HOUR, HOUR / SAMPLES);
        for _ in 0..10 {
            assert_eq!(history.sample(7), None);
        }
        assert_eq!(history.sample(7), Some(7));
        assert_eq!(history.sample(8), Some(7), "retried after a failure");
        history.compacted(7);
        for _ in 0..9 {
            assert_eq!(history.sample(8), None);
        }
    }
}
