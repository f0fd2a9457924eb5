//! Report of a run, printed to the terminal.

use crate::clients::Outages;
use crate::failure::Failure;
use crate::nemesis::Statistics;
use pintle_guarantees::{Guarantee, Summary};
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

/// Maximum number of violations to print; many may have the same cause.
const SHOWN: usize = 10;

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
    pub(super) violations: Vec<String>,
    /// Violations while processes of the old program were running.
    pub(super) during_upgrade: Vec<String>,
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
            *self.evidence.entry((evidence.guarantee, evidence.unit)).or_default() += evidence.count;
        }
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
    pub(super) left_out: Vec<String>,
}

impl Report {
    pub(super) fn is_good(&self) -> bool {
        self.failure.is_none() && self.statistics.broken.is_empty() && self.findings.violations.is_empty()
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.statistics.write_table(f, &self.outages)?;
        writeln!(f, "{}", self.findings)?;
        for left_out in &self.left_out {
            writeln!(f, "skipped: {left_out}")?;
        }

        writeln!(
            f,
            "{} faults, {} kills, {} rounds, {} s, seed {}{}",
            self.statistics.times(),
            self.statistics.kills(),
            self.findings.rounds,
            self.time.as_secs(),
            self.seed,
            if self.has_grown { "; the storage cluster grew from one member" } else { "" }
        )?;

        let excused =
            "violations during the upgrade, not counted because the old program may have caused them";
        write_list(f, excused, &self.findings.during_upgrade)?;
        write_list(f, "VIOLATIONS", &[&self.statistics.broken[..], &self.findings.violations].concat())?;
        if let Some(failure) = &self.failure {
            writeln!(f, "FAILED: {failure}")?;
        }
        if self.is_good() {
            writeln!(f, "no violations")?;
        }
        Ok(())
    }
}

fn write_list(f: &mut fmt::Formatter<'_>, title: &str, violations: &[String]) -> fmt::Result {
    if !violations.is_empty() {
        writeln!(f, "{} {title}", violations.len())?;
    }
    violations.iter().take(SHOWN).try_for_each(|violation| writeln!(f, "  {violation}"))
}
