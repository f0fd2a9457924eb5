//! Statistics of injected faults, and their table in reports.

use super::NO_FAULT;
use crate::workload::Outages;
use pintle_chaos::bounds::Bound;
use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

/// Lowest relative frequency of a fault that has not occurred yet.
const NEW_FAULT_WEIGHT: u32 = 20;

/// Statistics by the name of a fault.
#[derive(Clone, Debug, Default)]
pub(crate) struct Statistics {
    pub(crate) faults: BTreeMap<&'static str, Count>,
    /// Violations that were detected during faults.
    pub(crate) violations: Vec<String>,
    /// For each `kill-leader`, the time until a write was acknowledged that was sent after the kill.
    pub(crate) failovers: Vec<Duration>,
    /// Number of times that a leader has rightly logged the loss of entries, because a fault removed them.
    pub(crate) explained_reversions: usize,
    recoveries: BTreeMap<Bound, Recoveries>,
}

/// The recoveries that were compared with one bound.
#[derive(Clone, Debug, Default)]
struct Recoveries {
    times: usize,
    /// Duration of the slowest one, and its fault.
    slowest: (Duration, &'static str),
}

/// Statistics of one kind of fault.
#[derive(Clone, Debug, Default)]
pub(crate) struct Count {
    pub(crate) times: usize,
    /// Number of killed processes.
    pub(crate) kills: usize,
    /// Number of occurrences by outcome.
    pub(crate) outcomes: BTreeMap<String, usize>,
}

impl Statistics {
    pub(crate) fn kills(&self) -> usize {
        self.faults.values().map(|count| count.kills).sum()
    }

    /// Numbers of faults and kills, as reports and progress bars show them.
    pub(crate) fn totals(&self) -> String {
        format!("{} faults, {} kills", self.times(), self.kills())
    }

    fn times(&self) -> usize {
        self.faults.values().map(|count| count.times).sum()
    }

    /// Current relative frequency of a fault. A rare one is frequent until it has occurred, so that a run of some
    /// minutes has all of them.
    pub(crate) fn weight(&self, name: &str, usual: u32) -> u32 {
        if self.faults.contains_key(name) { usual } else { usual.max(NEW_FAULT_WEIGHT) }
    }

    /// Counts a recovery. It is a violation if it has exceeded its bound.
    pub(super) fn add_recovery(&mut self, bound: Bound, fault: &'static str, took: Duration) {
        let recoveries = self.recoveries.entry(bound).or_default();
        recoveries.times += 1;
        recoveries.slowest = recoveries.slowest.max((took, fault));

        if took > bound.real() {
            let violation = format!("{took:.1?} exceed the bound `{}` of {:?}", bound.name, bound.real());
            self.violations.push(format!("{fault}: {violation}"));
        }
    }

    /// Writes the slowest recovery for each bound.
    pub(crate) fn write_recoveries(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "\n{:20} {:>5} {:>8} {:>10}  after", "bound", "times", "limit, s", "slowest, s")?;

        for (bound, Recoveries { times, slowest: (took, fault) }) in &self.recoveries {
            let limit = bound.real().as_secs();
            writeln!(f, "{:20} {times:5} {limit:8} {:10.1}  {fault}", bound.name, took.as_secs_f64())?;
        }
        Ok(())
    }

    /// Writes the table of faults, and the times of failovers.
    pub(crate) fn write_table(&self, f: &mut fmt::Formatter<'_>, outages: &Outages) -> fmt::Result {
        let seconds = |fault| {
            let (write, read) = outages.longest(fault);
            format!("{:8.1} {:8.1}", write.as_secs_f64(), read.as_secs_f64())
        };

        writeln!(f, "\n{:20} {:>5} {:>5} {:>17}  outcome", "fault", "times", "kills", "longest outage, s")?;
        writeln!(f, "{:20} {:5} {:5} {:>8} {:>8}", "", "", "", "writes", "reads")?;
        for (name, count) in &self.faults {
            let outcomes = count.outcomes.iter().map(|(what, times)| format!("{what} {times}"));
            let outcomes = outcomes.collect::<Vec<_>>().join(", ");
            writeln!(f, "{name:20} {:5} {:5} {}  {outcomes}", count.times, count.kills, seconds(name))?;
        }
        writeln!(f, "{NO_FAULT:20} {:5} {:5} {}", "", "", seconds(NO_FAULT))?;
        writeln!(f, "{:20} {:5} {:5}", "all", self.times(), self.kills())?;

        let [Some(median), Some(p99), Some(max)] = [50, 99, 100].map(|percent| self.failover(percent)) else {
            return Ok(());
        };
        writeln!(
            f,
            "\nfrom the kill of the storage leader to the next acknowledged write: p50 {:.2} s, p99 {:.2} s, \
             max {:.2} s ({} kills)",
            median.as_secs_f64(),
            p99.as_secs_f64(),
            max.as_secs_f64(),
            self.failovers.len()
        )
    }

    /// The shortest time within which this percentage of the failovers has ended.
    fn failover(&self, percent: usize) -> Option<Duration> {
        let mut sorted = self.failovers.clone();
        sorted.sort_unstable();

        let rank = (sorted.len() * percent).div_ceil(100);
        sorted.get(rank.checked_sub(1)?).copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_recovery_above_its_bound_is_a_violation() {
        let mut statistics = Statistics::default();
        statistics.add_recovery(Bound::RECOVERY, "kill", Duration::from_secs(120));
        assert!(statistics.violations.is_empty());

        statistics.add_recovery(Bound::RECOVERY, "hold", Duration::from_secs(121));
        assert_eq!(statistics.violations, ["hold: 121.0s exceed the bound `recovery` of 120s"]);
    }

    #[test]
    fn percentiles_of_failovers_use_the_nearest_rank() {
        let percentiles = |count: u64| {
            let failovers = (1..=count).rev().map(Duration::from_secs).collect();
            let statistics = Statistics { failovers, ..Statistics::default() };
            [50, 99, 100].map(|percent| statistics.failover(percent).map(|time| time.as_secs()))
        };

        assert_eq!(percentiles(0), [None; 3]);
        assert_eq!(percentiles(3), [2, 3, 3].map(Some));
        assert_eq!(percentiles(200), [100, 198, 200].map(Some));
    }
}
