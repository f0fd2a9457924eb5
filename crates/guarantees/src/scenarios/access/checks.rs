//! A probe must not be allowed between two successes of `/readyz` on its server, if its binding was deleted
//! long enough before the first of them.
//!
//! Behind a load balancer, the three requests may reach different servers.

use super::READYZ;
use crate::history::{Call, Recording};
use crate::scenarios::Scenario;
use crate::scenarios::support::{Findings, target_name};
use crate::violation::Guarantee;
use http::Method;
use std::collections::{BTreeMap, BTreeSet};

pub(super) fn examine(recording: &Recording) -> Findings {
    let mut findings = Findings::default().counting(Guarantee::Revocation, "denials after a grant");
    // For each binding, the first delete after which it was certainly gone.
    let mut deletes: BTreeMap<String, &Call> = BTreeMap::new();
    // The probes and health checks of each server.
    let mut servers: BTreeMap<usize, Vec<&Call>> = BTreeMap::new();

    for call in recording.calls_of(Scenario::Access) {
        if call.method == Method::DELETE && matches!(call.code(), Some(200 | 404)) {
            deletes.entry(target_name(call)).or_insert(call);
        } else if call.path() == READYZ || is_probe(call) {
            servers.entry(call.server).or_default().push(call);
        }
    }

    for calls in servers.values() {
        count_denials(calls, &mut findings);

        for window in calls.windows(3) {
            let &[before, probe, after] = window else { continue };
            if !(is_ready(before) && is_probe(probe) && probe.is_acknowledged() && is_ready(after)) {
                continue;
            }

            let name = target_name(probe);
            let Some(delete) = deletes.get(&name) else { continue };
            let age = before.begun.elapsed.saturating_sub(delete.ended.elapsed);
            if age > recording.options.revocation_bound {
                let message = format!(
                    "A server that is ready grants by the RoleBinding {name}, {age:.1?} after its delete."
                );
                findings.report(Guarantee::Revocation, message, &[delete, before, probe, after]);
            }
        }
    }
    findings
}

fn count_denials(calls: &[&Call], findings: &mut Findings) {
    let mut granted = BTreeSet::new();

    for probe in calls.iter().filter(|call| is_probe(call)) {
        if probe.is_acknowledged() {
            granted.insert(target_name(probe));
        } else if probe.code() == Some(403) && granted.remove(&target_name(probe)) {
            findings.count(Guarantee::Revocation);
        }
    }
}

fn is_probe(call: &Call) -> bool {
    call.path().ends_with("/configmaps")
}

fn is_ready(call: &Call) -> bool {
    call.path() == READYZ && call.is_acknowledged()
}

#[cfg(test)]
mod tests {
    use super::super::Access;
    use super::*;
    use crate::client::Request;
    use crate::history::CallId;
    use crate::scenarios::support::Recorder;
    use serde_json::{Value, json};

    fn delete() -> Request {
        Access::new("n".to_owned()).bindings.delete(&json!({"metadata": {"name": "a"}}), "Background")
    }

    /// Records `/readyz`, a probe and `/readyz` with these status codes.
    fn probe(recorder: &mut Recorder, codes: [u16; 3]) -> Vec<CallId> {
        let requests = [Request::get(READYZ), Access::new("n".to_owned()).probe("a"), Request::get(READYZ)];
        let calls = requests.into_iter().zip(codes);

        calls.map(|(request, code)| recorder.respond(request.to_server(1), code, Value::Null)).collect()
    }

    #[test]
    fn late_grant_of_a_ready_server_is_reported() {
        let mut recorder = Recorder::new(Scenario::Access);

        recorder.lose(delete());
        let mut proof = vec![recorder.respond(delete(), 404, Value::Null)];
        recorder.sleep(recorder.recording.options.revocation_bound.as_secs());
        proof.extend(probe(&mut recorder, [200, 200, 200]));

        assert_eq!(recorder.violations(), [(Guarantee::Revocation, proof)]);
    }

    #[test]
    fn grants_are_allowed_within_the_bound_and_while_not_ready() {
        let mut recorder = Recorder::new(Scenario::Access);
        let bound = recorder.recording.options.revocation_bound.as_secs();

        recorder.lose(delete());
        recorder.sleep(2 * bound);
        probe(&mut recorder, [200, 200, 200]);

        recorder.respond(delete(), 200, Value::Null);
        recorder.sleep(bound - 1);
        probe(&mut recorder, [200, 200, 200]);

        recorder.sleep(2);
        for codes in [[500, 200, 200], [200, 200, 500], [200, 403, 200]] {
            probe(&mut recorder, codes);
        }

        assert_eq!(recorder.violations(), []);
        assert_eq!(examine(&recorder.recording).evidence[0].count, 1);
    }
}
