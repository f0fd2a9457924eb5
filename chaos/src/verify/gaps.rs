//! The gaps that the probes have measured, compared with their limits.

use super::args::duration;
use super::terminal::{clock, span};
use pintle_guarantees::{Gap, Operation, Series};
use std::ops::Range;
use std::time::Duration;

/// Shorter gaps are not listed one by one: they look like a slow request.
pub(super) const LISTED_MIN: Duration = Duration::from_millis(500);

/// Titles of [`Longest::cells`].
pub(super) const COLUMNS: [&str; 7] = ["probe", "server", "longest gap", "at", "limit", "slowest", "failed"];

/// Longest gaps with which a run passes.
#[derive(Clone, Copy, Debug, Default, clap::Args)]
#[command(next_help_heading = "Limits, for each server")]
pub(super) struct Limits {
    /// Fail if no write succeeds for longer than this, such as 2s
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    max_write_gap: Option<Duration>,
    /// Fail if no get, or no list, succeeds for longer than this
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    max_read_gap: Option<Duration>,
    /// Fail if a watch delivers no new write for longer than this, or is as late
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    max_event_gap: Option<Duration>,
}

impl Limits {
    fn of(&self, operation: Operation) -> Option<Duration> {
        match operation {
            Operation::Write => self.max_write_gap,
            Operation::Get | Operation::List => self.max_read_gap,
            Operation::Event => self.max_event_gap,
        }
    }

    /// The time for which the probes wait for a gap to end. A gap that outlasts it exceeds each limit.
    pub(super) fn patience(&self, request_timeout: Duration) -> Duration {
        Operation::ALL
            .into_iter()
            .filter_map(|operation| self.of(operation))
            .fold(request_timeout, Duration::max)
    }
}

/// A series of the probes, with its longest gap.
#[derive(Debug)]
pub(super) struct Longest {
    pub(super) series: Series,
    /// The gap of each round, in the order of time.
    all: Vec<Gap>,
    pub(super) gap: Gap,
    pub(super) limit: Option<Duration>,
}

impl Longest {
    /// By operation, and then by server.
    pub(super) fn of(mut series: Vec<Series>, limits: &Limits) -> Vec<Longest> {
        series.sort_by_key(|series| (series.operation, series.server));
        let longest = |series: Series| Longest {
            all: series.gaps(),
            gap: series.longest_gap(),
            limit: limits.of(series.operation),
            series,
        };
        series.into_iter().map(longest).collect()
    }

    pub(super) fn is_exceeded(&self) -> bool {
        self.limit.is_some_and(|limit| self.gap.length > limit)
    }

    /// Its row in the terminal and on the page. `server` is the URL.
    pub(super) fn cells(&self, server: &str) -> [String; COLUMNS.len()] {
        let limit = match self.limit {
            Some(limit) if self.is_exceeded() => format!("{} EXCEEDED", span(limit)),
            Some(limit) => span(limit),
            None => "-".to_owned(),
        };
        let failures = match self.series.operation {
            Operation::Event => "-".to_owned(),
            Operation::Write | Operation::Get | Operation::List => self.series.failures().to_string(),
        };
        let name = self.series.operation.name().to_owned();
        [
            name,
            server.to_owned(),
            length(&self.gap),
            clock(self.gap.begun),
            limit,
            span(self.series.slowest()),
            failures,
        ]
    }
}

/// The longest gap of an operation, on any server, that has begun within a period.
pub(super) fn longest_within(
    probes: &[Longest],
    operation: Operation,
    period: Range<Duration>,
) -> Option<Gap> {
    let of_operation = probes.iter().filter(|probe| probe.series.operation == operation);
    let within = of_operation.flat_map(|probe| {
        let position = |time| probe.all.partition_point(|gap| gap.begun < time);
        &probe.all[position(period.start)..position(period.end)]
    });
    within.max_by_key(|gap| gap.length).copied()
}

/// The length of a gap, such as `1.2 s`, or `over 5.0 s` if it has not ended.
pub(super) fn length(gap: &Gap) -> String {
    format!("{}{}", if gap.has_ended { "" } else { "over " }, span(gap.length))
}
