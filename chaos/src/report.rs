//! Report of a run, printed to the terminal.

use crate::nemesis::Statistics;
use crate::workload::Outages;
use pintle_chaos::checks::FinalState;
use pintle_chaos::history::{CallOutcome, KeyRequest};
use pintle_chaos::records::Records;
use std::collections::HashMap;
use std::fmt;
use std::sync::Arc;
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
    pub(crate) records: Arc<Records>,
    pub(crate) outages: Arc<Outages>,
    pub(crate) end: FinalState,
    pub(crate) violations: Vec<String>,
    pub(crate) skipped: Vec<String>,
}

impl Report {
    pub(crate) fn has_passed(&self) -> bool {
        self.violations.is_empty() && self.statistics.violations.is_empty()
    }

    fn write_calls(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let calls = self.records.history.calls();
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

        let [_, rejected, _] = self.records.counts.all();
        let no_space = self.records.counts.no_space();
        writeln!(f, "transactions of other keys: {}", self.records.written.lock().len())?;
        writeln!(f, "rejected without effect: {rejected}, of which {no_space} because disks were full")
    }

    fn write_reads_and_watches(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let reads = self.records.reads.lock();
        let linearizable = reads.iter().filter(|read| read.floor.is_some()).count();
        writeln!(f, "\nreads: {linearizable} linearizable, {} serializable", reads.len() - linearizable)?;

        let [median, p99] = self.delays([50, 99]);
        let watches = self.records.watches.lock();
        let (complete, slow): (Vec<_>, Vec<_>) = watches.iter().partition(|watch| watch.is_complete);
        let events = complete.first().map_or(0, |watch| watch.events.len());
        let begun: u64 = complete.iter().map(|watch| watch.begun).sum();
        writeln!(
            f,
            "watches: {}, started {begun} times, {events} events each; latency after the acknowledgement: \
             median {median:.1} ms, 99th percentile {p99:.1} ms",
            complete.len()
        )?;

        let events: usize = slow.iter().map(|watch| watch.events.len()).sum();
        let overtaken: usize = slow.iter().map(|watch| watch.covered.len() - 1).sum();
        writeln!(
            f,
            "slow watches: {}, {events} events, canceled by compaction {overtaken} times",
            slow.len()
        )?;

        let leases = self.records.leases.lock().len();
        writeln!(
            f,
            "leases: {leases} granted, and abandoned or revoked; keys at the end: {}",
            self.end.keys.len()
        )
    }

    /// Percentiles of the time between the acknowledgement of a write and its event on the first watch, in
    /// milliseconds. Only reported, not checked.
    fn delays(&self, percents: [usize; 2]) -> [f64; 2] {
        let watches = self.records.watches.lock();
        let events = watches.iter().take(1).flat_map(|first| &first.events);
        let delivered: HashMap<u64, u64> =
            events.map(|(delivery, event)| (event.revision, delivery.time)).collect();

        let delay = |(revision, at): &(u64, u64)| Some(delivered.get(revision)?.saturating_sub(*at));
        let mut delays: Vec<u64> = self.records.acknowledgements.lock().iter().filter_map(delay).collect();
        delays.sort_unstable();

        percents.map(|percent| {
            delays.get(delays.len() * percent / 100).map_or(0.0, |micros| *micros as f64 / 1e3)
        })
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.statistics.write_table(f, &self.outages)?;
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
