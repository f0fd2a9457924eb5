//! The JSON file. Each figure is a number, and its key names the unit.

use super::earlier::Change;
use super::{Report, Verdict};
use crate::cluster::KindOfRequest;
use crate::crds::CrdDetails;
use crate::fanout::{IdleDetails, WatchDetails};
use crate::machine::Machine;
use crate::measure::{Generator, Incident, Limit, MachineUsage, Percentiles, ProcessUsage, Resident, Sample};
use crate::requests::RequestDetails;
use serde::Serialize;
use std::collections::BTreeMap;

/// The results that only one kind of load has.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) enum Details {
    Requests(RequestDetails),
    Watch(Box<WatchDetails>),
    Idle(IdleDetails),
    Cluster(BTreeMap<&'static str, KindOfRequest>),
    Definitions(CrdDetails),
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct File<'a> {
    title: &'a str,
    verdict: Verdict,
    reasons: &'a [String],
    counted: &'a str,
    count: u64,
    seconds: f64,
    per_second: f64,
    bytes: u64,
    latency_milliseconds: Percentiles,
    failures: &'a BTreeMap<String, u64>,
    generator: Generator,
    limit: &'a Option<Limit>,
    #[serde(flatten)]
    details: &'a Option<Details>,
    comparison: &'a [Change],
    incidents: &'a [Incident],
    servers: &'a [String],
    processes: &'a [ProcessUsage],
    cpu_seconds: Option<f64>,
    cpu_microseconds_each: Option<f64>,
    resident_bytes: Option<Resident>,
    machine: &'a Machine,
    machine_usage: Option<MachineUsage>,
    samples: &'a [Sample],
}

pub(super) fn json(Report { measured, servers, machine, changes, judgement }: &Report<'_>) -> Vec<u8> {
    let file = File {
        title: &measured.title,
        verdict: judgement.verdict,
        reasons: &judgement.reasons,
        counted: measured.what,
        count: measured.count(),
        seconds: measured.seconds,
        per_second: measured.per_second(),
        bytes: measured.bytes,
        latency_milliseconds: measured.latencies.percentiles(),
        failures: &measured.failures,
        generator: measured.generator,
        limit: &measured.limit,
        details: &measured.details,
        comparison: changes,
        incidents: &measured.incidents,
        servers,
        processes: &measured.processes,
        cpu_seconds: measured.cpu().map(|cpu| cpu.as_secs_f64()),
        cpu_microseconds_each: measured.cpu_each(),
        resident_bytes: measured.resident,
        machine,
        machine_usage: measured.machine,
        samples: &measured.samples,
    };

    let mut json = serde_json::to_vec_pretty(&file).expect("all keys are strings");
    json.push(b'\n');
    json
}
