//! No list may have two Services with one address or port, and no kind of trial may leak time after time.

use super::{LEAKS_IN_A_ROW, PROBE, is_already_allocated};
use crate::history::{Call, Recording};
use crate::metadata::name_of;
use crate::options::Scenario;
use crate::scenarios::collection::{listed, target_name};
use crate::violation::{Findings, Guarantee};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

const CLUSTER_IP: &str = "cluster IP";

/// The writes of each race or trial, by the start of the names of its Services.
type Writes<'a> = BTreeMap<String, Vec<&'a Call>>;

/// Probes in a row that were rejected after the same kind of release.
#[derive(Default)]
struct Leaks<'a> {
    release: String,
    probes: Vec<&'a Call>,
    reported: BTreeSet<String>,
}

pub(in crate::scenarios) fn examine(recording: &Recording) -> Findings {
    let mut findings = Findings::default()
        .counting(Guarantee::UniqueAllocations, "rejected rivals")
        .counting(Guarantee::AllocationsAfterFailures, "rejected rivals")
        .counting(Guarantee::NoLostAllocations, "creates after a release");
    let mut writes = Writes::new();
    let mut leaks = Leaks::default();

    for call in recording.calls_of(Scenario::Services) {
        if call.code().is_none_or(|code| code >= 500 || code == 429) {
            // While requests fail, releases may fail too.
            leaks.probes.clear();
        }
        if let Some(services) = listed(call) {
            check_list(call, &services, &writes, &mut findings);
        }
        if !call.is_write() {
            continue;
        }

        let name = target_name(call);
        let own = writes.entry(group_of(&name).to_owned()).or_default();
        own.push(call);

        match name.split_once(PROBE) {
            Some((_, release)) if call.method == http::Method::POST => {
                leaks.add_probe(call, release, own, &mut findings);
            }
            None if is_already_allocated(call) => {
                findings.count(Guarantee::UniqueAllocations);
                findings.count(Guarantee::AllocationsAfterFailures);
            }
            _ => {}
        }
    }
    findings
}

fn group_of(name: &str) -> &str {
    name.split_once('-').map_or(name, |(group, _)| group)
}

fn check_list(list: &Call, services: &[Value], writes: &Writes<'_>, findings: &mut Findings) {
    let mut holders: BTreeMap<String, &str> = BTreeMap::new();

    for service in services {
        let name = name_of(service);

        for allocation in allocations(service) {
            let Some(other) = holders.insert(allocation.clone(), name) else { continue };

            let groups = [other, name].map(|name| writes.get(group_of(name)));
            let mut proof: Vec<&Call> = groups.into_iter().flatten().flatten().copied().collect();
            proof.retain(|write| !is_already_allocated(write));

            // kube-apiserver releases what a write has allocated even if the write may be stored.
            let has_failed = proof.iter().any(|write| write.is_unknown());
            // Its repair controller, with a cache that has the previous holder, deletes the record of the next one.
            let is_reused = allocation.starts_with(CLUSTER_IP) && proof.iter().copied().any(may_release);

            let guarantee = if has_failed || is_reused {
                Guarantee::AllocationsAfterFailures
            } else {
                Guarantee::UniqueAllocations
            };
            proof.push(list);
            findings.report(
                guarantee,
                format!("The Services {other} and {name} have the {allocation}."),
                &proof,
            );
            return;
        }
    }
}

/// Whether it is a delete or a patch that was applied.
fn may_release(write: &Call) -> bool {
    write.method != http::Method::POST && write.is_acknowledged() && write.request()["dryRun"].is_null()
}

/// The addresses and ports of a Service, in the words of a report.
fn allocations(service: &Value) -> BTreeSet<String> {
    let addresses = service["spec"]["clusterIPs"].as_array().into_iter().flatten().filter_map(Value::as_str);
    let ports = service["spec"]["ports"].as_array().into_iter().flatten();
    let ports = ports.filter_map(|port| port["nodePort"].as_u64());

    let mut allocations: BTreeSet<String> =
        addresses.map(|address| format!("{CLUSTER_IP} {address}")).collect();
    allocations.extend(ports.map(|port| format!("node port {port}")));
    allocations
}

impl<'a> Leaks<'a> {
    /// `trial` are the writes that end with the probe.
    fn add_probe(&mut self, probe: &'a Call, release: &str, trial: &[&'a Call], findings: &mut Findings) {
        let has_leaked = is_already_allocated(probe);
        if has_leaked || probe.is_acknowledged() {
            findings.count(Guarantee::NoLostAllocations);
        }

        if !has_leaked || release != self.release {
            self.probes.clear();
            self.release = release.to_owned();
        }
        if has_leaked {
            self.probes.push(probe);
        }

        if self.probes.len() == LEAKS_IN_A_ROW && self.reported.insert(release.to_owned()) {
            let message = format!(
                "A cluster IP or node port stayed allocated after a {}, {LEAKS_IN_A_ROW} times in a row.",
                release.replace('-', " ")
            );
            findings.report(Guarantee::NoLostAllocations, message, &[&self.probes, trial].concat());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::CallId;
    use crate::scenarios::collection::Collection;
    use crate::scenarios::recorder::Recorder;
    use serde_json::json;

    fn services() -> Collection {
        Collection::core("n", "services")
    }

    fn service(name: &str, address: &str, port: u16) -> Value {
        json!({"metadata": {"name": name}, "spec": {"clusterIPs": [address], "ports": [{"nodePort": port}]}})
    }

    fn create(recorder: &mut Recorder, name: &str, code: u16) -> CallId {
        let status = json!({"message": "provided IP is already allocated"});

        recorder.respond(services().create(name, json!({})), code, status)
    }

    /// Records a trial whose probe gets this status code.
    fn trial(recorder: &mut Recorder, release: &str, code: u16) -> [CallId; 3] {
        let trial = format!("t{}", recorder.recording.calls.len());
        let holder = format!("{trial}-holder");

        [
            create(recorder, &holder, 201),
            recorder.respond(services().delete_selected(&holder), 200, json!({})),
            create(recorder, &format!("{trial}{PROBE}{release}"), code),
        ]
    }

    #[test]
    fn shared_address_or_port_is_reported() {
        for rival in [service("r1-rival", "10.0.0.1", 30_002), service("r1-rival", "10.0.0.2", 30_001)] {
            let mut recorder = Recorder::new(Scenario::Services);

            recorder.lose(services().create("r0-holder", json!({})));
            let first = create(&mut recorder, "r1-holder", 201);
            create(&mut recorder, "r1-loser", 422);
            let second = create(&mut recorder, "r1-rival", 201);
            let list = recorder.list(services().list(), &[service("r1-holder", "10.0.0.1", 30_001), rival]);

            assert_eq!(recorder.violations(), [(Guarantee::UniqueAllocations, vec![first, second, list])]);
        }
    }

    #[test]
    fn shared_address_after_an_unknown_write_is_reported_apart() {
        let listed = [service("r1-holder", "10.0.0.1", 30_001), service("r1-rival", "10.0.0.1", 30_002)];
        let mut recorder = Recorder::new(Scenario::Services);

        let first = create(&mut recorder, "r1-holder", 500);
        let second = create(&mut recorder, "r1-rival", 201);
        let list = recorder.list(services().list(), &listed);

        assert_eq!(recorder.violations(), [(Guarantee::AllocationsAfterFailures, vec![first, second, list])]);
    }

    #[test]
    fn shared_address_after_a_release_is_reported_apart() {
        let cases = [
            ("10.0.0.1", 30_002, Guarantee::AllocationsAfterFailures),
            ("10.0.0.2", 30_001, Guarantee::UniqueAllocations),
        ];

        for (address, port, guarantee) in cases {
            let listed = [service("r1-early", "10.0.0.1", 30_001), service("r1-rival", address, port)];
            let mut recorder = Recorder::new(Scenario::Services);

            recorder.respond(services().delete_selected("r1-holder"), 200, json!({}));
            recorder.list(services().list(), &listed);

            assert_eq!(recorder.violations()[0].0, guarantee);
        }
    }

    #[test]
    fn leaks_in_a_row_are_reported() {
        let mut recorder = Recorder::new(Scenario::Services);

        let mut proof = Vec::new();
        for _ in 1..LEAKS_IN_A_ROW {
            proof.push(trial(&mut recorder, "delete", 422)[2]);
        }
        proof.extend(trial(&mut recorder, "delete", 422));

        assert_eq!(recorder.violations(), [(Guarantee::NoLostAllocations, proof)]);
    }

    #[test]
    fn leaks_are_allowed_now_and_then_and_during_failures() {
        let interruptions: [fn(&mut Recorder) -> CallId; 3] = [
            |recorder| trial(recorder, "delete", 201)[2],
            |recorder| trial(recorder, "dry-run", 422)[2],
            |recorder| recorder.lose(services().list()),
        ];
        let mut recorder = Recorder::new(Scenario::Services);

        for interrupt in interruptions {
            for _ in 1..LEAKS_IN_A_ROW {
                trial(&mut recorder, "delete", 422);
            }
            interrupt(&mut recorder);
        }
        trial(&mut recorder, "delete", 422);

        // An unknown delete may have freed the address.
        recorder.list(services().list(), &[service("r1-holder", "10.0.0.1", 30_001)]);
        recorder.lose(services().delete_selected("r1-holder"));
        recorder.list(services().list(), &[service("r1-rival", "10.0.0.1", 30_001)]);

        assert_eq!(recorder.violations(), []);
    }
}
