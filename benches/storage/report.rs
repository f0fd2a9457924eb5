//! Results as Markdown tables.

use crate::cluster::Kind;
use crate::load::Measured;
use crate::rows::{DiskUsage, Phase};

/// Measurements of both servers; `None` for the one that `--only` leaves out.
#[derive(Debug)]
pub(crate) struct Pair<T> {
    title: &'static str,
    etcd: Option<T>,
    pintle: Option<T>,
}

impl<T> Pair<T> {
    pub(crate) fn new(title: &'static str) -> Pair<T> {
        Pair { title, etcd: None, pintle: None }
    }

    pub(crate) fn of(&mut self, kind: Kind) -> &mut Option<T> {
        match kind {
            Kind::Etcd => &mut self.etcd,
            Kind::Pintle => &mut self.pintle,
        }
    }

    /// The cells of etcd and of Pintle.
    fn cells(&self, text: impl Fn(&T) -> String) -> String {
        let cell = |side: &Option<T>| side.as_ref().map_or("-".to_owned(), &text);
        format!("{} | {}", cell(&self.etcd), cell(&self.pintle))
    }

    /// The cell with etcd's cost, divided by Pintle's.
    fn ratio(&self, cost: impl Fn(&T) -> f64) -> String {
        match (&self.etcd, &self.pintle) {
            (Some(etcd), Some(pintle)) => format!("{:.2}", cost(etcd) / cost(pintle)),
            _ => "-".to_owned(),
        }
    }
}

/// Table of throughput, latency and resources.
pub(crate) fn load(rows: &[Pair<Measured>]) -> String {
    let mut text = String::from(
        "| operation | operations/s: etcd | pintle | ratio | p50 / p99 ms: etcd | pintle | \
         CPU s per 1,000: etcd | pintle | ratio | fsyncs per 1,000: etcd | pintle | resident MB: etcd | pintle |\n\
         |---|---|---|---|---|---|---|---|---|---|---|---|---|\n",
    );

    for pair in rows {
        let cells = [
            pair.cells(|measured| format!("{:.0}", measured.rate())),
            pair.ratio(|measured| 1.0 / measured.rate()),
            pair.cells(|measured| format!("{:.2} / {:.2}", measured.latency(0.5), measured.latency(0.99))),
            pair.cells(|measured| format!("{:.4}", measured.cpu_per_thousand())),
            pair.ratio(Measured::cpu_per_thousand),
            pair.cells(|measured| format!("{:.0}", measured.syncs_per_thousand())),
            pair.cells(|measured| megabytes(measured.memory.peak).to_string()),
        ];
        text.push_str(&format!("| {} | {} |\n", pair.title, cells.join(" | ")));
    }
    text
}

/// Table of the benchmark `state`.
pub(crate) fn state(phases: &[Pair<Phase>]) -> String {
    let mut text = String::from(
        "| phase | seconds: etcd | pintle | ratio | CPU s: etcd | pintle | ratio | resident MB: etcd | pintle | \
         peak MB: etcd | pintle | disk MB: etcd | pintle |\n|---|---|---|---|---|---|---|---|---|---|---|---|---|\n",
    );

    let elapsed = |phase: &Phase| phase.elapsed.as_secs_f64().max(0.001);
    let cpu = |phase: &Phase| phase.cpu.as_secs_f64().max(0.01);
    for pair in phases {
        let cells = [
            pair.cells(|phase| format!("{:.2}", elapsed(phase))),
            pair.ratio(elapsed),
            pair.cells(|phase| format!("{:.2}", cpu(phase))),
            pair.ratio(cpu),
            pair.cells(|phase| megabytes(phase.memory.resident).to_string()),
            pair.cells(|phase| megabytes(phase.memory.peak).to_string()),
            pair.cells(|phase| megabytes(phase.disk).to_string()),
        ];
        text.push_str(&format!("| {} | {} |\n", pair.title, cells.join(" | ")));
    }
    text
}

/// Head of the table of the benchmark `disk`.
pub(crate) const DISK_HEAD: &str = "| workload | server | peak disk MB | bytes written per byte | \
    anonymous MB at the end | CPU µs per put | idle CPU ms/s |\n|---|---|---|---|---|---|---|";

/// Row of the table of the benchmark `disk`.
pub(crate) fn disk(workload: &str, server: Kind, usage: &DiskUsage) -> String {
    format!(
        "| {workload} | {server} | {} | {:.2} | {} | {} | {:.1} |",
        megabytes(usage.peak_bytes),
        usage.written_per_byte,
        megabytes(usage.anonymous_bytes),
        usage.cpu_per_put.as_micros(),
        usage.idle_cpu_per_second.as_secs_f64() * 1e3,
    )
}

fn megabytes(bytes: u64) -> u64 {
    bytes / 1_000_000
}
