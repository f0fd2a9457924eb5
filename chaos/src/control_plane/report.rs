//! Report of a run, printed to the terminal.

use crate::failure::Failure;
use crate::nemesis::Statistics;
use crate::workload::Outages;
use pintle_guarantees::{Evidence, Guarantee, Summary};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

/// Maximum number of violations to print; many may have the same cause.
const PRINTED_MAX: usize = 10;

/// What remains of the histories of all rounds.
#[derive(Debug, Default)]
pub(super) struct Findings {
    pub(super) rounds: u64,
    pub(super) requests: usize,
    acknowledged: usize,
    rejected: usize,
    watches: usize,
    events: usize,
    relists: usize,
    /// Number of observations that could have shown a violation, by guarantee and unit.
    evidence: BTreeMap<(Guarantee, &'static str), usize>,
    /// The keys of `evidence` that a round has observed since the last restore.
    observed: BTreeSet<(Guarantee, &'static str)>,
    pub(super) violations: Vec<String>,
}

impl Findings {
    /// Adds the figures of a round.
    pub(super) fn add(&mut self, summary: &Summary) {
        self.rounds += 1;
        self.requests += summary.outcomes.total();
        self.acknowledged += summary.outcomes.acknowledged;
        self.rejected += summary.outcomes.rejected;
        self.watches += summary.watches;
        self.events += summary.events;
        self.relists += summary.relists;

        for evidence in &summary.evidence {
            self.add_evidence(evidence);
        }
    }

    pub(super) fn add_evidence(&mut self, evidence: &Evidence) {
        let key = (evidence.guarantee, evidence.unit);
        *self.evidence.entry(key).or_default() += evidence.count;

        if evidence.count > 0 {
            self.observed.insert(key);
        }
    }

    /// After a restore, each guarantee must be observed again.
    pub(super) fn forget_observations(&mut self) {
        self.observed.clear();
    }

    /// The guarantees that nothing has put to the test, each with the observations that it lacks.
    pub(super) fn unobserved(&self) -> Vec<String> {
        let unobserved = self.evidence.keys().filter(|key| !self.observed.contains(key));

        unobserved.map(|(guarantee, unit)| format!("{}: no {unit}", guarantee.statement())).collect()
    }
}

impl fmt::Display for Findings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Findings { requests, acknowledged, rejected, watches, events, relists, .. } = self;
        let failed = requests - acknowledged - rejected;
        writeln!(f, "\nrequests: {acknowledged} acknowledged, {rejected} rejected, {failed} failed")?;
        writeln!(f, "watches: {watches}, with {events} events; forced relists: {relists}")?;

        writeln!(f, "\n{:44} guarantee", "checked on")?;
        for ((guarantee, unit), count) in &self.evidence {
            writeln!(f, "{count:7} {unit:36} {}", guarantee.statement())?;
        }
        Ok(())
    }
}

/// Result of a run.
#[derive(Debug)]
pub(super) struct Report {
    pub(super) seed: u64,
    /// Whether the storage cluster has started with one member.
    pub(super) has_grown: bool,
    pub(super) time: Duration,
    pub(super) statistics: Statistics,
    pub(super) outages: Arc<Outages>,
    pub(super) findings: Findings,
    /// The reason if the run has ended early.
    pub(super) failure: Option<Failure>,
    pub(super) skipped: Vec<String>,
}

impl Report {
    pub(super) fn has_passed(&self) -> bool {
        self.has_no_errors() && self.findings.unobserved().is_empty()
    }

    fn has_no_errors(&self) -> bool {
        self.failure.is_none() && self.statistics.violations.is_empty() && self.findings.violations.is_empty()
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.statistics.write_table(f, &self.outages)?;
        self.statistics.write_recoveries(f)?;
        writeln!(f, "{}", self.findings)?;
        for skipped in &self.skipped {
            writeln!(f, "skipped: {skipped}")?;
        }

        writeln!(
            f,
            "{}, {} rounds, {} s, seed {}{}",
            self.statistics.totals(),
            self.findings.rounds,
            self.time.as_secs(),
            self.seed,
            if self.has_grown { "; the storage cluster grew from one member" } else { "" }
        )?;

        write_list(f, "VIOLATIONS", &[&self.statistics.violations[..], &self.findings.violations].concat())?;
        if let Some(failure) = &self.failure {
            writeln!(f, "FAILED: {failure}")?;
        }
        // An error ends a run early, which explains what it has not observed.
        if self.has_no_errors() {
            write_list(f, "NOT CHECKED", &self.findings.unobserved())?;
        }
        if self.has_passed() {
            writeln!(f, "no violations")?;
        }
        Ok(())
    }
}

fn write_list(f: &mut fmt::Formatter<'_>, title: &str, violations: &[String]) -> fmt::Result {
    if !violations.is_empty() {
        writeln!(f, "{} {title}", violations.len())?;
    }
    violations.iter().take(PRINTED_MAX).try_for_each(|violation| writeln!(f, "  {violation}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::nemesis::NO_FAULT;

    #[test]
    fn a_run_passes_only_with_observations_since_its_last_restore() {
        let lists = |count| Evidence { guarantee: Guarantee::ConsistentLists, count, unit: "lists" };
        let mut report = Report {
            seed: 0,
            has_grown: false,
            time: Duration::ZERO,
            statistics: Statistics::default(),
            outages: Arc::new(Outages::new(NO_FAULT)),
            findings: Findings::default(),
            failure: None,
            skipped: Vec::new(),
        };

        report.findings.add_evidence(&lists(0));
        let not_checked = "1 NOT CHECKED\n  a list is the state at its resourceVersion: no lists";
        assert!(!report.has_passed());
        assert!(report.to_string().contains(not_checked));

        report.findings.add_evidence(&lists(3));
        report.findings.add_evidence(&lists(0));
        assert!(report.has_passed());

        report.findings.forget_observations();
        assert!(!report.has_passed());
    }
}
