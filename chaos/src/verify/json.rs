//! The report for programs. These types are its format, so fields are only ever added. All times are in seconds.

use super::gaps::{LISTED_MIN, Longest};
use super::report::{Conclusion, Report, Verdict};
use pintle_guarantees::Gap;
use serde::Serialize;
use std::collections::BTreeMap;
use std::io::{self, Write};

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Run<'a> {
    result: Conclusion,
    started: String,
    seed: u64,
    duration_seconds: f64,
    servers: Vec<Server<'a>>,
    requests: usize,
    failed_requests: usize,
    events: usize,
    relists: usize,
    probes: Vec<Probe<'a>>,
    faults: Vec<Fault<'a>>,
    guarantees: Vec<Guarantee<'a>>,
    errors: &'a [String],
}

#[derive(Serialize)]
struct Server<'a> {
    url: &'a str,
    version: &'a str,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Probe<'a> {
    operation: &'static str,
    server: &'a str,
    longest_gap: Span,
    limit_seconds: Option<f64>,
    exceeded: bool,
    slowest_seconds: f64,
    failed: usize,
    /// Those of at least [`LISTED_MIN`].
    gaps: Vec<Span>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Span {
    at_seconds: f64,
    seconds: f64,
    ended: bool,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Fault<'a> {
    at_seconds: f64,
    text: &'a str,
    /// By the name of the operation.
    longest_gaps: BTreeMap<&'static str, Option<Span>>,
}

#[derive(Serialize)]
struct Guarantee<'a> {
    statement: &'static str,
    verdict: Verdict,
    evidence: Vec<Evidence>,
    violations: Vec<&'a str>,
}

#[derive(Serialize)]
struct Evidence {
    count: usize,
    unit: &'static str,
}

pub(super) fn write(report: &Report, out: &mut dyn Write) -> io::Result<()> {
    let Report { target, summary, .. } = report;
    let run = Run {
        result: report.conclusion(),
        started: target.connected.to_string(),
        seed: report.recording.options.seed,
        duration_seconds: summary.duration.as_secs_f64(),
        servers: target
            .servers
            .iter()
            .map(|server| Server { url: &server.url, version: &server.version })
            .collect(),
        requests: summary.outcomes.total(),
        failed_requests: summary.outcomes.errors(),
        events: summary.events,
        relists: summary.relists,
        probes: report.gaps.iter().map(|longest| probe(longest, report.server_of(longest))).collect(),
        faults: (0..report.faults.len()).map(|index| fault(report, index)).collect(),
        guarantees: report
            .findings()
            .map(|finding| guarantee(report, finding.guarantee, finding.verdict))
            .collect(),
        errors: &report.errors,
    };

    serde_json::to_writer_pretty(&mut *out, &run)?;
    writeln!(out)
}

fn fault(report: &Report, index: usize) -> Fault<'_> {
    let gaps = report.gaps_after(index).map(|(operation, gap)| (operation.name(), gap.map(span)));
    let fault = &report.faults[index];
    Fault { at_seconds: fault.at.as_secs_f64(), text: &fault.text, longest_gaps: gaps.into() }
}

fn span(gap: Gap) -> Span {
    Span { at_seconds: gap.begun.as_secs_f64(), seconds: gap.length.as_secs_f64(), ended: gap.has_ended }
}

fn probe<'a>(longest: &Longest, server: &'a str) -> Probe<'a> {
    Probe {
        operation: longest.series.operation.name(),
        server,
        longest_gap: span(longest.gap),
        limit_seconds: longest.limit.map(|limit| limit.as_secs_f64()),
        exceeded: longest.is_exceeded(),
        slowest_seconds: longest.series.slowest().as_secs_f64(),
        failed: longest.series.failures(),
        gaps: longest.series.gaps_of_at_least(LISTED_MIN).into_iter().map(span).collect(),
    }
}

fn guarantee(report: &Report, guarantee: pintle_guarantees::Guarantee, verdict: Verdict) -> Guarantee<'_> {
    let evidence = report.summary.evidence.iter().filter(|evidence| evidence.guarantee == guarantee);
    Guarantee {
        statement: guarantee.statement(),
        verdict,
        evidence: evidence.map(|evidence| Evidence { count: evidence.count, unit: evidence.unit }).collect(),
        violations: report.violations_of(guarantee).map(|violation| violation.message.as_str()).collect(),
    }
}
