//! The verdicts of a run as a table, and as an exit status.

use crate::{Part, Quantity, Series, Trend, Unknown, Verdict};
use std::fmt;
use std::time::Duration;

/// All series of a run with their trends. It is displayed as a table.
#[derive(Debug)]
pub struct Report {
    /// One for each quantity.
    pub rows: Vec<Row>,
}

/// One quantity.
#[derive(Debug)]
pub struct Row {
    /// Its samples.
    pub series: Series,
    /// Its verdict.
    pub trend: Trend,
    /// Whether the verdict counts for the run.
    pub is_judged: bool,
}

impl Report {
    /// Judges the quantities in `judged`, and shows the others. See [`Series::trend`] for `cycle`.
    pub fn new(series: Vec<Series>, judged: &[Quantity], cycle: impl Fn(Quantity) -> Duration) -> Report {
        let row = |series: Series| Row {
            trend: series.trend(cycle(series.quantity)),
            is_judged: judged.contains(&series.quantity),
            series,
        };
        Report { rows: series.into_iter().map(row).collect() }
    }

    /// Records that the run has ended before its time. What has risen until then still counts.
    pub fn abort(&mut self) {
        for row in self.rows.iter_mut().filter(|row| row.trend.verdict == Verdict::Level) {
            row.trend.verdict = Verdict::Unknown(Unknown::Aborted);
        }
    }

    /// The worst verdict that counts.
    pub fn verdict(&self) -> Verdict {
        let verdicts = self.rows.iter().filter(|row| row.is_judged).map(|row| row.trend.verdict);
        verdicts.max().unwrap_or(Verdict::Unknown(Unknown::NotMeasured))
    }

    /// 0 for level, 3 for rises, and 4 for unknown. 1 and 2 are left for errors and for wrong flags.
    pub fn exit_status(&self) -> u8 {
        match self.verdict() {
            Verdict::Level => 0,
            Verdict::Rises => 3,
            Verdict::Unknown(_) => 4,
        }
    }
}

impl Row {
    /// The name of the quantity, with its unit.
    pub fn title(&self) -> String {
        let quantity = self.series.quantity;
        match quantity.unit() {
            Some((unit, _)) => format!("{}, {unit}", quantity.name()),
            None => quantity.name().to_owned(),
        }
    }

    /// A value in the unit of the title.
    pub fn in_unit(&self, value: f64) -> f64 {
        self.series.quantity.unit().map_or(value, |(_, size)| value / size)
    }

    /// The verdict in words.
    pub fn conclusion(&self) -> String {
        if self.is_judged { self.trend.verdict.to_string() } else { "not judged".to_owned() }
    }

    fn number(&self, value: f64) -> String {
        let decimals = if self.series.quantity.unit().is_some() { 1 } else { 0 };
        format!("{:.decimals$}", self.in_unit(value))
    }

    /// Levels of the parts, growth per hour, and tolerance.
    fn numbers(&self) -> Vec<String> {
        let [first, .., last] = self.trend.parts[..] else { return vec!["-".to_owned(); 6] };
        let hours = last.to.saturating_sub(first.to).as_secs_f64() / 3600.0;
        let level = |part: &Part| self.number(part.level);

        let mut numbers: Vec<String> = self.trend.parts.iter().map(level).collect();
        numbers.push(self.number((last.level - first.level) / hours));
        numbers.push(self.number(self.trend.tolerance));
        numbers
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut line = |title: &str, numbers: &[String], verdict: &str| {
            write!(f, "  {title:<21}")?;
            for number in numbers {
                write!(f, " {number:>9}")?;
            }
            writeln!(f, "  {verdict}")
        };

        let header = ["part 1", "part 2", "part 3", "part 4", "per hour", "tolerance"];
        line("after the warm-up", &header.map(str::to_owned), "verdict")?;
        for row in &self.rows {
            line(&row.title(), &row.numbers(), &row.conclusion())?;
        }
        writeln!(f, "verdict: {}", self.verdict())
    }
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Verdict::Level => "level",
            Verdict::Rises => "RISES",
            Verdict::Unknown(Unknown::NotMeasured) => "unknown: not measured",
            Verdict::Unknown(Unknown::TooShort) => "unknown: the run is too short",
            Verdict::Unknown(Unknown::Unsteady) => "unknown: unsteady growth; run longer",
            Verdict::Unknown(Unknown::Aborted) => "unknown: the run was aborted",
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use Quantity::{Disk, Memory, Tasks};

    /// An hour with level tasks, rising memory, and no values of the disk.
    fn report(judged: &[Quantity]) -> Report {
        let mut series = [Tasks, Memory, Disk].map(Series::new);
        for minute in 1..=60 {
            let at = Duration::from_secs(minute * 60);
            series[0].push(at, Some(40.0));
            series[1].push(at, Some(minute as f64 * 1e6));
            series[2].push(at, None);
        }
        Report::new(series.into(), judged, |_| Duration::from_secs(300))
    }

    #[test]
    fn worst_judged_verdict_is_the_exit_status() {
        assert_eq!(report(&[Tasks]).exit_status(), 0);
        assert_eq!(report(&[Tasks, Memory, Disk]).exit_status(), 3);
        assert_eq!(report(&[Tasks, Disk]).exit_status(), 4);
        assert_eq!(report(&[]).exit_status(), 4);
    }

    #[test]
    fn aborted_run_is_never_level() {
        for (judged, status) in [(Tasks, 4), (Memory, 3)] {
            let mut aborted = report(&[judged]);
            aborted.abort();
            assert_eq!(aborted.exit_status(), status);
        }
    }

    #[test]
    fn table_has_levels_growth_and_verdicts() {
        let table = report(&[Memory, Disk]).to_string();
        let lines: Vec<String> =
            table.lines().map(|line| line.split_whitespace().collect::<Vec<_>>().join(" ")).collect();

        let expected = [
            "tasks 40 40 40 40 0 16 not judged",
            "memory, MB 21.0 31.0 41.0 51.0 60.0 4.0 RISES",
            "disk, MB - - - - - - unknown: not measured",
            "verdict: RISES",
        ];
        assert_eq!(lines[1..], expected);
    }
}
