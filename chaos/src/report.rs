//! Report of a run, printed to the terminal.

use crate::nemesis::Statistics;
use crate::observations::Observations;
use pintle_chaos::checks::Step;
use pintle_chaos::history::{CallOutcome, KeyRequest};
use std::fmt;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// Maximum number of violations to print; many may have the same cause.
const SHOWN: usize = 20;

/// Result of a run.
#[derive(Debug)]
pub(crate) struct Report {
    pub(crate) seed: u64,
    pub(crate) nodes: u8,
    pub(crate) time: Duration,
    pub(crate) statistics: Statistics,
    pub(crate) evidence: Observations,
    pub(crate) violations: Vec<String>,
    pub(crate) left_out: Vec<String>,
}

impl Report {
    pub(crate) fn is_good(&self) -> bool {
        self.violations.is_empty() && self.statistics.broken.is_empty()
    }

    fn calls(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let calls = &self.evidence.calls;
        writeln!(f, "\n{:10} {:>8} {:>8} {:>8}", "calls", "ok", "rejected", "unknown")?;
        type IsKind = fn(KeyRequest) -> bool;
        let kinds: [(&str, IsKind); 4] = [
            ("get", |request| request == KeyRequest::Get),
            ("put", |request| matches!(request, KeyRequest::Put(_))),
            ("swap", |request| matches!(request, KeyRequest::Swap { .. })),
            ("delete", |request| request == KeyRequest::Delete),
        ];
        for (name, is_kind) in kinds {
            let count = |wanted: fn(CallOutcome) -> bool| {
                calls.iter().filter(|call| is_kind(call.request) && wanted(call.outcome)).count()
            };
            let succeeded =
                count(|outcome| matches!(outcome, CallOutcome::Found(_) | CallOutcome::Written(_)));
            let rejected = count(|outcome| outcome == CallOutcome::Rejected);
            let unknown = count(|outcome| outcome == CallOutcome::Unknown);
            writeln!(f, "{name:10} {succeeded:8} {rejected:8} {unknown:8}")?;
        }
        let rejections = &self.evidence.rejections;
        let no_space = rejections.no_space.load(Ordering::Relaxed);
        let others = rejections.others.load(Ordering::Relaxed);
        writeln!(
            f,
            "rejected without effect: {no_space} because disks were full, {others} without a leader or connection"
        )
    }

    fn others(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Observations { readings, held, watched, slow, end, .. } = &self.evidence;
        let linearizable = readings.iter().filter(|reading| reading.linearizable).count();
        let serializable = readings.len() - linearizable;
        writeln!(f, "\nreads of each member: {linearizable} linearizable, {serializable} serializable")?;
        let events = watched.first().map_or(0, |watched| watched.history.events.len());
        let begun: usize = watched.iter().map(|watched| watched.history.begun).sum();
        let (half, most) = self.evidence.delays();
        let watches = watched.len();
        writeln!(
            f,
            "watches: {watches}, started {begun} times, {events} events each; latency after the acknowledgement: median {:.1} ms, \
             99th percentile {:.1} ms",
            half.as_secs_f64() * 1e3,
            most.as_secs_f64() * 1e3
        )?;
        let steps = || slow.iter().flatten();
        let events = steps().filter(|step| matches!(step, Step::Event(_))).count();
        let overtaken = steps().count() - events;
        writeln!(
            f,
            "slow watches: {}, {events} events, canceled by compaction {overtaken} times",
            slow.len()
        )?;
        writeln!(
            f,
            "leases: {} kept alive and then abandoned; keys at the end: {}",
            held.len(),
            end.values.len()
        )
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.statistics.write_table(f, &self.evidence.outages)?;
        self.calls(f)?;
        self.others(f)?;
        for left_out in &self.left_out {
            writeln!(f, "skipped: {left_out}")?;
        }
        let times = self.statistics.times();
        let kills = self.statistics.kills();
        let seconds = self.time.as_secs();
        let nodes = self.nodes;
        writeln!(f, "\n{times} faults, {kills} kills, {seconds} s, {nodes} members, seed {}", self.seed)?;
        let broken: Vec<&String> = self.statistics.broken.iter().chain(&self.violations).collect();
        if broken.is_empty() {
            return writeln!(
                f,
                "no violations: no acknowledged write was lost, the history is linearizable, and watches are complete and in order"
            );
        }
        writeln!(f, "{} VIOLATIONS", broken.len())?;
        for broken in broken.into_iter().take(SHOWN) {
            writeln!(f, "  {broken}")?;
        }
        Ok(())
    }
}
