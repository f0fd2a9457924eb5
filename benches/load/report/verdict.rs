//! Thresholds, and the exit status that follows from them.

use super::Details;
use super::earlier::{Change, Figure};
use crate::args::{duration, positive};
use crate::failure::Failure;
use crate::measure::Measured;
use serde::{Deserialize, Serialize};
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

#[derive(clap::Args, Clone, Debug, Default)]
#[command(next_help_heading = "Thresholds")]
pub(crate) struct Thresholds {
    /// Highest 99th percentile of the latency, such as 100ms
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    pub(crate) max_p99: Option<Duration>,
    /// Lowest number of requests or delivered events per second
    #[arg(long, value_name = "RATE", value_parser = positive)]
    min_rate: Option<f64>,
    /// Highest number of failed requests
    #[arg(long, value_name = "COUNT", default_value_t = 0)]
    max_errors: u64,
    /// Show the changes since the run that wrote this --json-file
    #[arg(long, value_name = "FILE")]
    pub(super) compare_with: Option<PathBuf>,
    /// Most that the throughput or the p99 may be worse than in that run
    #[arg(long, value_name = "PERCENT", value_parser = positive, requires = "compare_with")]
    max_regression: Option<f64>,
}

/// From the best to the worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) enum Verdict {
    Passed,
    /// A threshold was missed, and the generator has not kept up.
    Inconclusive,
    /// A threshold was missed.
    Missed,
    Failed,
    Interrupted,
}

#[derive(Debug)]
pub(super) struct Judgement {
    pub(super) verdict: Verdict,
    /// All that speaks against the run.
    pub(super) reasons: Vec<String>,
}

impl From<Verdict> for ExitCode {
    /// 2 is the status of a wrong command line, and 130 that of a process that Ctrl-C has ended.
    fn from(verdict: Verdict) -> ExitCode {
        ExitCode::from(match verdict {
            Verdict::Passed => 0,
            Verdict::Failed => 1,
            Verdict::Missed => 3,
            Verdict::Inconclusive => 4,
            Verdict::Interrupted => 130,
        })
    }
}

impl Judgement {
    pub(super) fn of(
        measured: &Measured,
        changes: &[Change],
        thresholds: &Thresholds,
        allow_errors: bool,
    ) -> Judgement {
        let mut findings = Vec::new();
        let failed: u64 = measured.failures.values().sum();
        match &measured.aborted {
            Some(Failure::Interrupted) => findings.push((Verdict::Interrupted, "interrupted".to_owned())),
            Some(failure) => findings.push((Verdict::Failed, failure.to_string())),
            None if failed > thresholds.max_errors && !allow_errors => {
                findings.push((
                    Verdict::Failed,
                    format!("{failed} failures; --max-errors or --allow-errors accepts them"),
                ));
            }
            None => {}
        }

        let missed = if measured.generator.kept_up { Verdict::Missed } else { Verdict::Inconclusive };
        findings.extend(thresholds.misses(measured, changes).into_iter().map(|miss| (missed, miss)));

        if let Some(Details::Watch(watch)) = &measured.details {
            // A fault of a server excuses failed requests, but never this.
            if watch.violations.any() {
                findings.push((Verdict::Failed, "events were missed, repeated or out of order".to_owned()));
            }
            if watch.search.as_ref().is_some_and(|search| search.events_per_second.is_none()) {
                findings.push((missed, "no rate has passed".to_owned()));
            }
        }

        let verdict = findings.iter().map(|(verdict, _)| *verdict).max().unwrap_or(Verdict::Passed);
        Judgement { verdict, reasons: findings.into_iter().map(|(_, reason)| reason).collect() }
    }
}

impl Thresholds {
    fn misses(&self, measured: &Measured, changes: &[Change]) -> Vec<String> {
        let mut misses = Vec::new();
        let (p99, rate) = (measured.latencies.quantile(0.99), measured.per_second());
        match self.max_p99 {
            Some(_) if measured.count() == 0 => {
                misses.push("there is no p99, as nothing has succeeded".to_owned())
            }
            Some(max) if p99 > max => misses.push(format!("the p99 of {p99:.1?} is above --max-p99 {max:?}")),
            _ => {}
        }
        if let Some(min) = self.min_rate.filter(|min| rate < *min) {
            misses.push(format!("{rate:.1} per second are below --min-rate {min}"));
        }

        for change in changes.iter().filter(|change| matches!(change.figure, Figure::PerSecond | Figure::P99))
        {
            if let Some(max) = self.max_regression.filter(|max| change.regression_percent > *max) {
                misses.push(format!("{change}, beyond --max-regression {max}"));
            }
        }
        misses
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fanout::WatchDetails;

    #[test]
    fn missed_threshold_says_nothing_if_the_generator_has_not_kept_up() {
        let thresholds = Thresholds { min_rate: Some(1.0), ..Thresholds::default() };
        for (kept_up, expected) in [(true, Verdict::Missed), (false, Verdict::Inconclusive)] {
            let mut measured = Measured::default();
            (measured.seconds, measured.generator.kept_up) = (1.0, kept_up);
            assert_eq!(Judgement::of(&measured, &[], &thresholds, false).verdict, expected);
        }
    }

    #[test]
    fn allowed_errors_do_not_cover_events_out_of_order() {
        for (out_of_order, expected) in [(0, Verdict::Passed), (1, Verdict::Failed)] {
            let mut measured = Measured::default();
            let mut watch = WatchDetails::default();
            watch.violations.out_of_order = out_of_order;
            measured.details = Some(Details::Watch(Box::new(watch)));
            measured.failures.insert("500".to_owned(), 1);
            assert_eq!(Judgement::of(&measured, &[], &Thresholds::default(), true).verdict, expected);
        }
    }
}
