//! Results as a table, with a row for each flood.
//!
//! The first row is without a flood. `victim` and `flood` count the requests that got 429, and those that
//! failed with 5xx, a timeout or a lost connection. Memory is the API server's resident memory: at its peak,
//! and `--settle-seconds` after the flood.

use super::phase::Measurements;
use super::tally::Counts;

const NAME_WIDTH: usize = 11;
const CELL_WIDTH: usize = 7;

/// Titles of the groups of columns, each with the titles of its columns.
const GROUPS: [(&str, &[&str]); 7] = [
    ("Lease renewal, ms", &["p50", "p99", "max"]),
    ("get of a Pod, ms", &["p50", "p99", "max"]),
    ("victim", &["429", "failed"]),
    ("flood", &["req/s", "MB/s", "429", "failed"]),
    ("/livez", &["max ms", "failed"]),
    ("CPU, cores", &["server", "client"]),
    ("memory, MiB", &["peak", "after"]),
];

pub(super) fn header() -> String {
    let titles =
        GROUPS.map(|(title, columns)| format!("{title:^width$}", width = columns.len() * CELL_WIDTH));
    let columns = GROUPS.map(|(_, columns)| cells(columns));

    format!("{}\n{}", line("", &titles), line("flood", &columns))
}

pub(super) fn row(measured: &Measurements) -> String {
    let Measurements { renewals, gets, probes, flood_requests: flood, .. } = measured;
    let per_second = |count: u64| (count as f64 / measured.seconds).round() as u64;

    let groups = [
        latencies(renewals),
        latencies(gets),
        cells(&[renewals.rejected + gets.rejected, renewals.failed + gets.failed]),
        cells(&[per_second(flood.served), per_second(flood.bytes) / 1_000_000, flood.rejected, flood.failed]),
        cells(&[milliseconds(probes.latency(1.0)), (probes.rejected + probes.failed).to_string()]),
        cells(&[measured.server_cpu, measured.client_cpu].map(|cores| format!("{cores:.2}"))),
        cells(&[measured.peak_memory >> 20, measured.final_memory >> 20]),
    ];

    let name = measured.flood.map_or("none".to_owned(), |flood| flood.to_string());
    line(&name, &groups)
}

fn latencies(counts: &Counts) -> String {
    cells(&[0.5, 0.99, 1.0].map(|quantile| milliseconds(counts.latency(quantile))))
}

fn milliseconds(value: f64) -> String {
    if value < 100.0 { format!("{value:.1}") } else { format!("{value:.0}") }
}

fn cells(values: &[impl std::fmt::Display]) -> String {
    let cells: Vec<String> = values.iter().map(|value| format!("{value:>CELL_WIDTH$}")).collect();
    cells.concat()
}

fn line(name: &str, groups: &[String]) -> String {
    format!("{name:<NAME_WIDTH$} |{}", groups.join(" |")).trim_end().to_owned()
}
