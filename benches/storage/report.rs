//! Results as Markdown tables.

use crate::cluster::Kind;
use crate::load::Measured;
use crate::rows::{DiskUsage, Phase, State};
use std::fmt::Write;

/// Measurements of both servers.
#[derive(Debug)]
pub(crate) struct Pair<T> {
    pub(crate) title: &'static str,
    pub(crate) etcd: T,
    pub(crate) pintle: T,
}

/// Table of throughput, latency and resources.
pub(crate) fn load(rows: &[Pair<Measured>]) -> String {
    let mut text = String::from(
        "| operation | operations/s: etcd | pintle | ratio | p50 / p99 ms: etcd | pintle | \
         CPU s per 1,000: etcd | pintle | ratio | fsyncs per 1,000: etcd | pintle | resident MB: etcd | pintle |\n\
         |---|---|---|---|---|---|---|---|---|---|---|---|---|\n",
    );

    for Pair { title, etcd, pintle } in rows {
        let latencies =
            |measured: &Measured| format!("{:.2} / {:.2}", measured.latency(0.5), measured.latency(0.99));
        // Writing to a `String` never fails.
        let _ = writeln!(
            text,
            "| {title} | {:.0} | {:.0} | {:.2} | {} | {} | {:.4} | {:.4} | **{:.2}** | {:.0} | {:.0} | {} | {} |",
            etcd.rate(),
            pintle.rate(),
            pintle.rate() / etcd.rate(),
            latencies(etcd),
            latencies(pintle),
            etcd.cpu_per_thousand(),
            pintle.cpu_per_thousand(),
            etcd.cpu_per_thousand() / pintle.cpu_per_thousand(),
            etcd.syncs_per_thousand(),
            pintle.syncs_per_thousand(),
            megabytes(etcd.memory.peak),
            megabytes(pintle.memory.peak),
        );
    }
    text
}

/// Table of the benchmark `state`.
pub(crate) fn state(pair: &Pair<State>) -> String {
    let mut text = String::from(
        "| phase | seconds: etcd | pintle | ratio | CPU s: etcd | pintle | ratio | resident MB: etcd | pintle | \
         peak MB: etcd | pintle | disk MB: etcd | pintle |\n|---|---|---|---|---|---|---|---|---|---|---|---|---|\n",
    );

    for (etcd, pintle) in pair.etcd.iter().zip(&pair.pintle) {
        let elapsed = |phase: &Phase| phase.elapsed.as_secs_f64().max(0.001);
        let cpu = |phase: &Phase| phase.cpu.as_secs_f64().max(0.01);
        let _ = writeln!(
            text,
            "| {} | {:.2} | {:.2} | {:.2} | {:.2} | {:.2} | **{:.2}** | {} | {} | {} | {} | {} | {} |",
            etcd.title,
            elapsed(etcd),
            elapsed(pintle),
            elapsed(etcd) / elapsed(pintle),
            cpu(etcd),
            cpu(pintle),
            cpu(etcd) / cpu(pintle),
            megabytes(etcd.memory.resident),
            megabytes(pintle.memory.resident),
            megabytes(etcd.memory.peak),
            megabytes(pintle.memory.peak),
            megabytes(etcd.disk),
            megabytes(pintle.disk),
        );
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
