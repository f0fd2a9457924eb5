//! Report of a run, printed to the terminal.

use crate::nemesis::Statistics;
use crate::observations::Observations;
use pintle_chaos::checks::Step;
use pintle_chaos::history::{CallOutcome, KeyRequest};
use std::fmt;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// Maximum number of violations to print; many may have the same cause.
const PRINTED_MAX: usize = 20;

/// Result of a run.
#[derive(Debug)]
pub(crate) struct Report {
    pub(crate) seed: u64,
    pub(crate) nodes: u8,
    pub(crate) time: Duration,
    pub(crate) statistics: Statistics,
    pub(crate) observations: Observations,
    pub(crate) violations: Vec<String>,
    pub(crate) skipped: Vec<String>,
}

impl Report {
    pub(crate) fn has_passed(&self) -> bool {
        self.violations.is_empty() && self.statistics.violations.is_empty()
    }

    fn write_calls(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let calls = &self.observations.calls;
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

        let rejections = &self.observations.rejections;
        let no_space = rejections.no_space.load(Ordering::Relaxed);
        let others = rejections.others.load(Ordering::Relaxed);
        writeln!(
            f,
            "rejected without effect: {no_space} because disks were full, {others} without a leader or connection"
        )
    }

    fn write_reads_and_watches(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Observations { reads, leases, watched, slow, end, .. } = &self.observations;
        let linearizable = reads.iter().filter(|read| read.linearizable).count();
        let serializable = reads.len() - linearizable;
        writeln!(f, "\nreads of each member: {linearizable} linearizable, {serializable} serializable")?;

        let events = watched.first().map_or(0, |watched| watched.history.events.len());
        let begun: usize = watched.iter().map(|watched| watched.history.begun).sum();
        let (median, p99) = self.observations.delays();
        let watches = watched.len();
        writeln!(
            f,
            "watches: {watches}, started {begun} times, {events} events each; latency after the acknowledgement: \
             median {:.1} ms, 99th percentile {:.1} ms",
            median.as_secs_f64() * 1e3,
            p99.as_secs_f64() * 1e3
        )?;

        let steps = || slow.iter().flatten();
        let events = steps().filter(|step| matches!(step, Step::Event(_))).count();
        let overtaken = steps().count() - events;
        let watches = slow.len();
        writeln!(f, "slow watches: {watches}, {events} events, canceled by compaction {overtaken} times")?;

        let keys = end.values.len();
        writeln!(f, "leases: {} kept alive and then abandoned; keys at the end: {keys}", leases.len())
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.statistics.write_table(f, &self.observations.outages)?;
        self.write_calls(f)?;
        self.write_reads_and_watches(f)?;
        for skipped in &self.skipped {
            writeln!(f, "skipped: {skipped}")?;
        }

        let totals = self.statistics.totals();
        let seconds = self.time.as_secs();
        writeln!(f, "\n{totals}, {seconds} s, {} members, seed {}", self.nodes, self.seed)?;

        let violations: Vec<&String> = self.statistics.violations.iter().chain(&self.violations).collect();
        if violations.is_empty() {
            return writeln!(
                f,
                "no violations: no acknowledged write was lost, the history is linearizable, and watches are \
                 complete and in order"
            );
        }

        writeln!(f, "{} VIOLATIONS", violations.len())?;
        for violation in violations.into_iter().take(PRINTED_MAX) {
            writeln!(f, "  {violation}")?;
        }
        Ok(())
    }
}
