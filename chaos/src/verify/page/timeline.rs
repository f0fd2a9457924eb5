//! The timeline: gaps, latency and requests, with the known faults across them, and violations below.

use super::violations;
use crate::verify::gaps::{self, LISTED_MIN};
use crate::verify::report::Report;
use crate::verify::terminal::{clock, span};
use pintle_guarantees::{Operation, Second};
use pintle_plot::{Color, Lane, Mark, Panel, Scale, Series, Timeline, Tooltip};
use std::collections::BTreeMap;
use std::fmt::{self, Formatter};
use std::time::Duration;

/// Maximum number of columns. In a longer run, each stands for several seconds.
const COLUMNS_MAX: usize = 450;

/// One or more seconds.
struct Column {
    start: f64,
    /// Per second.
    requests: f64,
    /// Per second.
    errors: f64,
    /// Of the worst second.
    p50: Option<Duration>,
    /// Of the worst second.
    p99: Option<Duration>,
}

impl Column {
    fn of(start: usize, seconds: &[Second]) -> Column {
        let mean = |count: fn(&Second) -> usize| {
            seconds.iter().map(count).sum::<usize>() as f64 / seconds.len() as f64
        };
        Column {
            start: start as f64,
            requests: mean(|second| second.outcomes.total()),
            errors: mean(|second| second.outcomes.errors()),
            p50: seconds.iter().filter_map(|second| second.p50).max(),
            p99: seconds.iter().filter_map(|second| second.p99).max(),
        }
    }

    fn tooltip(&self, width: f64) -> Tooltip {
        let Column { start, requests, errors, .. } = *self;
        let [p50, p99] = [self.p50, self.p99].map(|latency| latency.map_or_else(|| "-".to_owned(), span));
        let time = clock(Duration::from_secs_f64(start));
        let text = format!(
            "{time}: {requests:.0} requests/s, {errors:.0} errors/s, median {p50}, 99th percentile {p99}"
        );
        Tooltip { from: start, to: start + width, text }
    }
}

pub(super) fn write(f: &mut Formatter<'_>, report: &Report) -> fmt::Result {
    let step = report.summary.seconds.len().div_ceil(COLUMNS_MAX).max(1);
    let chunks = report.summary.seconds.chunks(step).enumerate();
    let columns: Vec<Column> = chunks.map(|(index, seconds)| Column::of(index * step, seconds)).collect();
    let width = step as f64;

    let faults =
        report.faults.iter().map(|fault| Mark::event(fault.at.as_secs_f64(), &fault.text, Color::Orange));
    let mut lanes: Vec<Lane> = gap_lanes(report).chain([violation_lane(report)]).collect();
    lanes.retain(|lane| !lane.marks.is_empty());

    let timeline = Timeline {
        panels: vec![gap_panel(report), latency_panel(&columns, width), request_panel(&columns, width)],
        marks: faults.collect(),
        lanes,
        tooltips: columns.iter().map(|column| column.tooltip(width)).collect(),
    };
    write!(f, "<h2>Timeline</h2>\n{timeline}")
}

fn milliseconds(duration: Duration) -> f64 {
    duration.as_secs_f64() * 1000.0
}

/// It has the finest time of all panels, because a failover may take less than a second.
fn gap_panel(report: &Report) -> Panel {
    let width = report.summary.duration.as_secs_f64().max(1.0) / COLUMNS_MAX as f64;

    let line = |(operation, color): (Operation, Color)| {
        let of_operation = report.gaps.iter().filter(|longest| longest.series.operation == operation);
        let mut columns: BTreeMap<u64, Duration> = BTreeMap::new();
        for gap in of_operation.flat_map(|longest| longest.series.gaps()) {
            let longest = columns.entry((gap.begun.as_secs_f64() / width) as u64).or_default();
            *longest = gap.length.max(*longest);
        }
        let points =
            columns.into_iter().map(|(column, length)| (column as f64 * width, milliseconds(length)));
        Series::line(operation.name(), color, points)
    };
    Panel::new(
        "Gap, on the worst server",
        Scale::Milliseconds,
        Operation::ALL.into_iter().zip(Color::cycle()).map(line),
    )
}

fn latency_panel(columns: &[Column], width: f64) -> Panel {
    let line = |name, color, latency: fn(&Column) -> Option<Duration>| {
        let points =
            columns.iter().map(|column| (column.start + width / 2.0, latency(column).map(milliseconds)));
        Series::line(name, color, points)
    };
    let lines = [
        line("99th percentile", Color::Purple, |column| column.p99),
        line("median", Color::Blue, |column| column.p50),
    ];
    Panel::new("Latency of the workload", Scale::Milliseconds, lines)
}

fn request_panel(columns: &[Column], width: f64) -> Panel {
    let bars = |name, color, rate: fn(&Column) -> f64| {
        Series::columns(name, color, width, columns.iter().map(|column| (column.start, rate(column))))
    };
    let all = bars("served", Color::Gray, |column| column.requests);
    let errors = bars("errors (429, 5xx, no response)", Color::Red, |column| column.errors);
    Panel::new("Requests per second", Scale::Linear, [all, errors])
}

fn gap_lanes(report: &Report) -> impl Iterator<Item = Lane> {
    report.gaps.iter().map(|longest| {
        let marks = longest.series.gaps_of_at_least(LISTED_MIN).into_iter().map(|gap| {
            let ended = gap.begun + gap.length;
            Mark::span(gap.begun.as_secs_f64(), ended.as_secs_f64(), gaps::length(&gap), Color::Red)
        });
        let name = format!("{}, server {}", longest.series.operation.name(), longest.series.server);
        Lane { name, marks: marks.collect() }
    })
}

fn violation_lane(report: &Report) -> Lane {
    let marks = report.violations.iter().filter_map(|violation| {
        let guarantee = violation.guarantee;
        let at = violations::time(violation, &report.recording)?.as_secs_f64();
        let color = if report.is_promised(guarantee) { Color::Red } else { Color::Orange };
        Some(Mark { link: Some(format!("#{guarantee:?}")), ..Mark::event(at, guarantee.statement(), color) })
    });
    Lane { name: "violations".to_owned(), marks: marks.collect() }
}
