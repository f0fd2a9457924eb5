//! Figures and texts for the report of a run. They follow from the recording alone.

#[cfg(test)]
mod tests;
mod text;

use crate::history::{Call, Outcome, Recording, Watch};
use crate::violation::{Evidence, Guarantee};
use serde_json::Value;
use std::time::Duration;

/// What happened in a run, apart from violations.
#[derive(Clone, Debug)]
pub struct Summary {
    /// Time from the start of the workload to the end of its last request.
    pub duration: Duration,
    /// Outcomes of all requests.
    pub outcomes: Outcomes,
    /// The requests by the second in which they began.
    pub seconds: Vec<Second>,
    /// Number of watches that have started.
    pub watches: usize,
    /// Number of their events, including bookmarks and errors.
    pub events: usize,
    /// Number of watches that were rejected or ended with 410 Gone, so that the client had to list again.
    pub relists: usize,
    /// One entry for each guarantee of the scenarios that ran, and each unit in which it is counted.
    pub evidence: Vec<Evidence>,
}

/// Numbers of requests.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Outcomes {
    /// With a 2xx.
    pub acknowledged: usize,
    /// With any code below 500 but 2xx and 429. The workload provokes most of them.
    pub rejected: usize,
    /// With a 429.
    pub throttled: usize,
    /// With a 5xx.
    pub server_errors: usize,
    /// Perhaps received, but without a whole response in time.
    pub no_response: usize,
    /// Not received by a server.
    pub not_sent: usize,
}

/// The requests that began in one second.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Second {
    /// Their outcomes.
    pub outcomes: Outcomes,
    /// Median latency of those that were sent, including timeouts.
    pub p50: Option<Duration>,
    /// 99th percentile of the same.
    pub p99: Option<Duration>,
}

impl Summary {
    /// Summarizes a recording.
    pub fn of(recording: &Recording) -> Summary {
        let calls = &recording.calls;
        let rejected_watches =
            calls.iter().filter(|call| call.code() == Some(410) && call.parameter("watch").is_some());
        let expired_watches = recording.watches.iter().filter(|watch| has_expired(watch));

        Summary {
            duration: calls.iter().map(|call| call.ended.elapsed).max().unwrap_or_default(),
            outcomes: Outcomes::of(calls),
            seconds: seconds(calls),
            watches: recording.watches.len(),
            events: recording.watches.iter().map(|watch| watch.events.len()).sum(),
            relists: rejected_watches.count() + expired_watches.count(),
            evidence: evidence(recording),
        }
    }

    /// The guarantees whose scenario ran, but never put them to the test. A run with one of them is no
    /// success.
    pub fn unchecked(&self) -> Vec<Guarantee> {
        let of_guarantees = self.evidence.chunk_by(|one, other| one.guarantee == other.guarantee);

        of_guarantees
            .filter(|entries| entries.iter().all(|evidence| evidence.count == 0))
            .map(|entries| entries[0].guarantee)
            .collect()
    }
}

impl Outcomes {
    fn of(calls: &[Call]) -> Outcomes {
        let mut outcomes = Outcomes::default();

        for call in calls {
            match call.outcome {
                Outcome::Response { code: 200..300, .. } => outcomes.acknowledged += 1,
                Outcome::Response { code: 429, .. } => outcomes.throttled += 1,
                Outcome::Response { code: 500.., .. } => outcomes.server_errors += 1,
                Outcome::Response { .. } => outcomes.rejected += 1,
                Outcome::NoResponse(_) => outcomes.no_response += 1,
                Outcome::NotSent(_) => outcomes.not_sent += 1,
            }
        }
        outcomes
    }

    /// Number of all requests.
    pub fn total(&self) -> usize {
        self.acknowledged + self.rejected + self.errors()
    }

    /// Number of requests that the cluster has not served.
    pub fn errors(&self) -> usize {
        self.throttled + self.server_errors + self.no_response + self.not_sent
    }
}

/// The sums of all scenarios, in the order of the guarantees.
fn evidence(recording: &Recording) -> Vec<Evidence> {
    let mut sums: Vec<Evidence> = Vec::new();

    for evidence in recording.options.selected().flat_map(|scenario| scenario.evidence(recording)) {
        match sums.iter_mut().find(|sum| sum.guarantee == evidence.guarantee && sum.unit == evidence.unit) {
            Some(sum) => sum.count += evidence.count,
            None => sums.push(evidence),
        }
    }

    sums.sort_by_key(|sum| sum.guarantee);
    sums
}

fn seconds(calls: &[Call]) -> Vec<Second> {
    let second_of = |call: &Call| call.begun.elapsed.as_secs() as usize;
    let mut seconds = Vec::new();

    for calls in calls.chunk_by(|earlier, later| second_of(earlier) == second_of(later)) {
        let sent = calls.iter().filter(|call| !matches!(call.outcome, Outcome::NotSent(_)));
        let mut latencies: Vec<Duration> = sent.map(Call::latency).collect();
        latencies.sort();

        seconds.resize(second_of(&calls[0]), Second::default());
        seconds.push(Second {
            outcomes: Outcomes::of(calls),
            p50: percentile(&latencies, 50),
            p99: percentile(&latencies, 99),
        });
    }
    seconds
}

/// By the nearest rank.
fn percentile(sorted: &[Duration], percent: usize) -> Option<Duration> {
    let rank = (sorted.len() * percent).div_ceil(100);

    sorted.get(rank.checked_sub(1)?).copied()
}

fn has_expired(watch: &Watch) -> bool {
    let Some(last) = watch.events.last() else { return false };
    let event: Value = serde_json::from_slice(&last.line).unwrap_or_default();

    event["type"] == "ERROR" && event["object"]["code"] == 410
}
