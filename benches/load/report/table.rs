//! The report for the terminal.

use super::{Report, Verdict};
use crate::measure::{Measured, ProcessUsage, Resident};

/// Names and values. A name is shown once for the rows that follow each other.
type Rows = Vec<(&'static str, String)>;

pub(super) fn table(Report { measured, servers, machine, changes, judgement }: &Report<'_>) -> String {
    let mut rows = speed(measured);
    rows.extend(measured.facts.iter().cloned());
    rows.push(("generator", measured.generator.to_string()));
    let no_limit = || "none found: no measured process has run out of CPU time".to_owned();
    rows.push(("limit", measured.limit.as_ref().map_or_else(no_limit, ToString::to_string)));
    rows.extend(resources(measured));
    rows.push(("servers", servers.join(", ")));
    rows.push(("machine", machine.to_string()));

    rows.extend(measured.incidents.iter().map(|it| ("incidents", format!("at {:.1} s: {}", it.at, it.what))));
    rows.extend(measured.failures.iter().map(|(example, count)| ("FAILED", format!("{count} x {example}"))));
    rows.extend(changes.iter().map(|change| ("since the earlier run", change.to_string())));

    let verdict = match judgement.verdict {
        Verdict::Passed => "passed",
        Verdict::Inconclusive => "INCONCLUSIVE: a threshold was missed, but the generator has not kept up",
        Verdict::Missed => "MISSED a threshold",
        Verdict::Failed => "FAILED",
        Verdict::Interrupted => "INCOMPLETE",
    };
    let reasons = judgement.reasons.iter().flat_map(|reason| reason.lines());
    rows.extend([verdict].into_iter().chain(reasons).map(|line| ("result", line.to_owned())));

    let width = rows.iter().map(|(name, _)| name.chars().count()).max().unwrap_or_default();
    let mut table = format!("{}\n", measured.title);
    for (index, (name, value)) in rows.iter().enumerate() {
        let name = if index > 0 && rows[index - 1].0 == *name { "" } else { name };
        table += &format!("  {name:<width$}  {value}\n");
    }
    table
}

fn speed(measured: &Measured) -> Rows {
    let megabytes = megabytes(measured.bytes) / measured.seconds;
    let mut rows = vec![
        (measured.what, format!("{} in {:.1} s", measured.count(), measured.seconds)),
        ("throughput", format!("{:.0} per second, {megabytes:.1} MB/s", measured.per_second())),
    ];
    if measured.count() > 0 {
        rows.push(("latency, ms", measured.latencies.percentiles().to_string()));
    }
    rows
}

fn resources(measured: &Measured) -> Rows {
    let mut rows = Vec::new();
    if let Some(cpu) = measured.cpu() {
        let each =
            measured.cpu_each().map(|each| format!(", {each:.1} µs for each of the {}", measured.what));
        rows.push(("CPU time", format!("{:.2} s{}", cpu.as_secs_f64(), each.unwrap_or_default())));
    }
    if let Some(Resident { before, most, after }) = measured.resident {
        let [before, most, after] = [before, most, after].map(megabytes);
        rows.push((
            "resident memory",
            format!("{before:.1} MB at the start, {most:.1} peak, {after:.1} at the end"),
        ));
    }

    let width =
        measured.processes.iter().map(|process| process.name.chars().count()).max().unwrap_or_default();
    for ProcessUsage { name, pid, cores, peak_resident_bytes, .. } in &measured.processes {
        let peak = megabytes(*peak_resident_bytes);
        rows.push(("processes", format!("{name:<width$}  {cores:5.2} cores  {peak:5.0} MB  PID {pid}")));
    }
    rows
}

fn megabytes(bytes: u64) -> f64 {
    bytes as f64 / 1e6
}
