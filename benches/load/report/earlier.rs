//! The comparison with the JSON file of an earlier run.

use super::{Details, Verdict};
use crate::failure::Failure;
use crate::measure::{Measured, Percentiles};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::path::Path;

/// The part of the file that is compared.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Earlier {
    pub(super) title: String,
    pub(super) verdict: Verdict,
    per_second: f64,
    latency_milliseconds: Percentiles,
    cpu_microseconds_each: Option<f64>,
}

/// One figure of both runs.
#[derive(Clone, Copy, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Change {
    pub(super) figure: Figure,
    earlier: f64,
    now: f64,
    /// By how much it is worse than before; negative if it is better.
    pub(super) regression_percent: f64,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) enum Figure {
    PerSecond,
    P50,
    P99,
    CpuMicrosecondsEach,
}

impl Earlier {
    pub(super) fn read(path: &Path) -> Result<Earlier, Failure> {
        let text = pintle_input::file::read(path).map_err(|error| Failure::file(path, error))?;
        serde_json::from_str(&text).map_err(|error| {
            Failure::file(
                path,
                format!("{error}\nhelp: --compare-with takes a file that --json-file has written"),
            )
        })
    }

    /// The figures that both runs have.
    pub(super) fn changes(&self, measured: &Measured) -> Vec<Change> {
        let earlier = self.latency_milliseconds;
        let now = measured.latencies.percentiles();
        let figures = [
            (Figure::PerSecond, Some((self.per_second, measured.per_second()))),
            (Figure::P50, Some((earlier.p50, now.p50))),
            (Figure::P99, Some((earlier.p99, now.p99))),
            (Figure::CpuMicrosecondsEach, self.cpu_microseconds_each.zip(measured.cpu_each())),
        ];
        // A search ends where the latency is about to rise steeply, so its latencies differ by chance.
        let is_search = matches!(&measured.details, Some(Details::Watch(watch)) if watch.search.is_some());
        let figures = figures
            .into_iter()
            .filter(|(figure, _)| !is_search || !matches!(figure, Figure::P50 | Figure::P99));
        figures.filter_map(|(figure, values)| Change::of(figure, values?)).collect()
    }
}

impl Change {
    fn of(figure: Figure, (earlier, now): (f64, f64)) -> Option<Change> {
        let growth = (now / earlier - 1.0) * 100.0;
        let regression_percent = if figure == Figure::PerSecond { -growth } else { growth };
        growth.is_finite().then_some(Change { figure, earlier, now, regression_percent })
    }
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Change { figure, earlier, now, regression_percent } = self;
        let (name, unit) = match figure {
            Figure::PerSecond => ("throughput", "per second"),
            Figure::P50 => ("p50", "ms"),
            Figure::P99 => ("p99", "ms"),
            Figure::CpuMicrosecondsEach => ("CPU time", "µs each"),
        };
        let direction = if *regression_percent > 0.0 { "worse" } else { "better" };
        write!(f, "{name} {earlier:.2} → {now:.2} {unit}, {:.1} % {direction}", regression_percent.abs())
    }
}
