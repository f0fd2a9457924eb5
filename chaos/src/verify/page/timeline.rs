//! The timeline: latency, requests and errors, with outages and violations, as SVG on one time axis.

use super::{span, violations};
use crate::verify::report::Report;
use crate::verify::terminal::clock;
use pintle_guarantees::Second;
use std::fmt::{self, Formatter};
use std::time::Duration;

// Coordinates in the picture.
const LEFT: f64 = 70.0;
const WIDTH: f64 = 910.0;
const PANEL_HEIGHT: f64 = 130.0;
const LATENCY_TOP: f64 = 30.0;
const REQUESTS_TOP: f64 = 200.0;
const AXIS_TOP: f64 = REQUESTS_TOP + PANEL_HEIGHT;
const LANES_TOP: f64 = AXIS_TOP + 30.0;
const LANE_HEIGHT: f64 = 18.0;

/// Maximum number of columns. In a longer run, each stands for several seconds.
const COLUMNS_MAX: usize = 450;
/// Labels of the logarithmic axis of latencies, from the bottom.
const LATENCY_LABELS: [&str; 5] = ["1 ms", "10 ms", "100 ms", "1 s", "10 s"];
/// Distances between the labels of the time axis, in seconds.
const TIME_STEPS: [usize; 11] = [1, 2, 5, 10, 30, 60, 120, 300, 600, 1800, 3600];

/// One or more seconds.
struct Column {
    start: Duration,
    /// Per second.
    requests: f64,
    /// Per second.
    errors: f64,
    /// Of the worst second.
    p50: Option<Duration>,
    /// Of the worst second.
    p99: Option<Duration>,
}

struct Timeline<'a> {
    report: &'a Report,
    columns: Vec<Column>,
    /// Length of the time axis.
    seconds: usize,
    column_width: f64,
}

pub(super) fn write(f: &mut Formatter<'_>, report: &Report) -> fmt::Result {
    let timeline = Timeline::new(report);
    let height = LANES_TOP + LANE_HEIGHT * (report.target.servers.len() + 1) as f64;

    writeln!(
        f,
        "<h2>Timeline</h2>\n<p class=legend><i class=p50></i>median <i class=p99></i>99th percentile \
         <i class=served></i>served <i class=failed></i>errors (429, 5xx, no response) \
         <i class=outage></i>outage</p>\n\
         <svg viewBox='0 0 1000 {height}' role=img aria-label='Latency, requests and outages over time'>"
    )?;
    timeline.cluster_outages(f)?;
    timeline.latency(f)?;
    timeline.requests(f)?;
    timeline.time_axis(f)?;
    timeline.lanes(f)?;
    timeline.tooltips(f)?;
    writeln!(f, "</svg>")
}

impl Column {
    fn of(start: usize, seconds: &[Second]) -> Column {
        let mean = |count: fn(&Second) -> usize| {
            seconds.iter().map(count).sum::<usize>() as f64 / seconds.len() as f64
        };
        Column {
            start: Duration::from_secs(start as u64),
            requests: mean(|second| second.outcomes.total()),
            errors: mean(|second| second.outcomes.errors()),
            p50: seconds.iter().filter_map(|second| second.p50).max(),
            p99: seconds.iter().filter_map(|second| second.p99).max(),
        }
    }
}

impl Timeline<'_> {
    fn new(report: &Report) -> Timeline<'_> {
        let step = report.summary.seconds.len().div_ceil(COLUMNS_MAX).max(1);
        let chunks = report.summary.seconds.chunks(step).enumerate();
        let columns: Vec<Column> = chunks.map(|(index, seconds)| Column::of(index * step, seconds)).collect();

        let count = columns.len().max(1);
        Timeline { report, columns, seconds: count * step, column_width: WIDTH / count as f64 }
    }

    fn x(&self, time: Duration) -> f64 {
        LEFT + WIDTH * (time.as_secs_f64() / self.seconds as f64).min(1.0)
    }

    fn cluster_outages(&self, f: &mut Formatter<'_>) -> fmt::Result {
        for outage in self.report.cluster_outages() {
            let x = self.x(outage.begun);
            let width = (self.x(outage.ended) - x).max(1.0);
            rectangle(f, "outage", [x, LATENCY_TOP, width, AXIS_TOP - LATENCY_TOP])?;

            // A narrower label could overlap its neighbor.
            if width > 28.0 {
                let length = span(outage.duration());
                writeln!(
                    f,
                    "<text class=middle x={:.1} y={}>{length}</text>",
                    x + width / 2.0,
                    LATENCY_TOP - 4.0
                )?;
            }
        }
        Ok(())
    }

    fn latency(&self, f: &mut Formatter<'_>) -> fmt::Result {
        panel(f, "Latency", LATENCY_TOP, &LATENCY_LABELS)?;
        self.latency_line(f, "p99", |column| column.p99)?;
        self.latency_line(f, "p50", |column| column.p50)
    }

    /// The line has gaps where no request was served.
    fn latency_line(
        &self,
        f: &mut Formatter<'_>,
        class: &str,
        latency: fn(&Column) -> Option<Duration>,
    ) -> fmt::Result {
        let decades = (LATENCY_LABELS.len() - 1) as f64;

        write!(f, "<path class={class} d='")?;
        for stretch in self.columns.split(|column| latency(column).is_none()) {
            for (index, column) in stretch.iter().enumerate() {
                let milliseconds = latency(column).unwrap_or_default().as_secs_f64() * 1000.0;
                let share = (milliseconds.log10() / decades).clamp(0.0, 1.0);
                let x = self.x(column.start) + self.column_width / 2.0;
                let y = LATENCY_TOP + PANEL_HEIGHT * (1.0 - share);

                // A single point is drawn as a line of no length.
                if index == 0 {
                    write!(f, "M{x:.1} {y:.1}")?;
                }
                write!(f, "L{x:.1} {y:.1}")?;
            }
        }
        writeln!(f, "'/>")
    }

    fn requests(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let highest = self.columns.iter().map(|column| column.requests).fold(1.0, f64::max);
        let limit = (highest / 20.0).ceil() * 20.0;
        panel(f, "Requests per second", REQUESTS_TOP, &[0.0, limit / 2.0, limit])?;

        for column in &self.columns {
            let x = self.x(column.start);
            let all = PANEL_HEIGHT * column.requests / limit;
            rectangle(f, "served", [x, AXIS_TOP - all, self.column_width, all])?;

            if column.errors > 0.0 {
                let failed = (PANEL_HEIGHT * column.errors / limit).max(1.5);
                rectangle(f, "failed", [x, AXIS_TOP - failed, self.column_width, failed])?;
            }
        }
        Ok(())
    }

    fn time_axis(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let least = self.seconds.div_ceil(12);
        let step = TIME_STEPS.into_iter().find(|step| *step >= least).unwrap_or(least.next_multiple_of(3600));

        for second in (0..=self.seconds).step_by(step) {
            let time = Duration::from_secs(second as u64);
            let x = self.x(time);
            writeln!(f, "<path class=grid d='M{x:.1} {AXIS_TOP}v5'/>")?;
            writeln!(f, "<text class=middle x={x:.1} y={}>{}</text>", AXIS_TOP + 18.0, clock(time))?;
        }
        Ok(())
    }

    /// One row with the violations, and one with the outages of each of several servers.
    fn lanes(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let Report { target, recording, summary, .. } = self.report;
        let mut top = LANES_TOP;

        if target.servers.len() > 1 {
            for server in 0..target.servers.len() {
                lane(f, &format!("server {server}"), top)?;
                for outage in summary.outages.iter().filter(|outage| outage.server == Some(server)) {
                    let x = self.x(outage.begun);
                    rectangle(f, "failed", [x, top, (self.x(outage.ended) - x).max(1.0), 10.0])?;
                }
                top += LANE_HEIGHT;
            }
        }

        if !self.report.violations.is_empty() {
            lane(f, "violations", top)?;
        }
        for violation in &self.report.violations {
            let Some(time) = violations::time(violation, recording) else { continue };
            let guarantee = violation.guarantee;
            write!(f, "<a href='#{guarantee:?}'><title>{}</title>", guarantee.statement())?;
            let class = if self.report.is_promised(guarantee) { "failed" } else { "unpromised" };
            writeln!(f, "<circle class={class} cx={:.1} cy={} r=5 /></a>", self.x(time), top + 5.0)?;
        }
        Ok(())
    }

    fn tooltips(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let format_latency = |latency: Option<Duration>| latency.map_or_else(|| "-".to_owned(), span);

        for Column { start, requests, errors, p50, p99 } in &self.columns {
            write!(f, "<g><title>{}: {requests:.0} requests/s, {errors:.0} errors/s, ", clock(*start))?;
            write!(f, "median {}, 99th percentile {}</title>", format_latency(*p50), format_latency(*p99))?;
            rectangle(f, "hover", [self.x(*start), LATENCY_TOP, self.column_width, AXIS_TOP - LATENCY_TOP])?;
            writeln!(f, "</g>")?;
        }
        Ok(())
    }
}

/// Title and grid of a chart. The labels are evenly spaced, from the bottom.
fn panel(f: &mut Formatter<'_>, title: &str, top: f64, labels: &[impl fmt::Display]) -> fmt::Result {
    writeln!(f, "<text class=title x=0 y={}>{title}</text>", top - 14.0)?;

    for (index, label) in labels.iter().enumerate() {
        let y = top + PANEL_HEIGHT * (1.0 - index as f64 / (labels.len() - 1) as f64);
        writeln!(f, "<path class=grid d='M{LEFT} {y}h{WIDTH}'/>")?;
        writeln!(f, "<text class=end x={} y={}>{label}</text>", LEFT - 8.0, y + 4.0)?;
    }
    Ok(())
}

fn lane(f: &mut Formatter<'_>, label: &str, top: f64) -> fmt::Result {
    writeln!(f, "<text class=end x={} y={}>{label}</text>", LEFT - 8.0, top + 9.0)?;
    writeln!(f, "<path class=grid d='M{LEFT} {}h{WIDTH}'/>", top + 5.0)
}

fn rectangle(f: &mut Formatter<'_>, class: &str, [x, y, width, height]: [f64; 4]) -> fmt::Result {
    writeln!(f, "<rect class={class} x={x:.1} y={y:.1} width={width:.2} height={height:.1} />")
}
