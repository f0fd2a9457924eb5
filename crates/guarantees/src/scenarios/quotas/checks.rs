//! A list is one state of the namespace, so its objects must fit into the quota.
//!
//! An excess that ends before the next list is missed.

use super::Limit;
use crate::history::{Call, Recording};
use crate::metadata::name_of;
use crate::scenarios::Scenario;
use crate::scenarios::support::{Findings, listed, target_name};
use crate::violation::Guarantee;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

pub(super) fn examine(recording: &Recording) -> Findings {
    let mut findings = Findings::default().counting(Guarantee::ExactQuotas, "creates that a quota rejected");
    let mut creates: BTreeMap<String, &Call> = BTreeMap::new();
    let mut exceeded = BTreeSet::new();

    for call in recording.calls_of(Scenario::Quotas) {
        if call.method == http::Method::POST {
            creates.insert(target_name(call), call);
            if is_rejected_by_quota(call) {
                findings.count(Guarantee::ExactQuotas);
            }
        }

        let Some(objects) = listed(call) else { continue };
        let limit = if call.path().ends_with("/leases") { Limit::Leases } else { Limit::Storage };
        let used: u64 = objects.iter().map(|object| usage(limit, object)).sum();
        if used <= limit.hard() {
            exceeded.remove(&limit);
            continue;
        }

        // The next lists show the same excess.
        if exceeded.insert(limit) {
            let mut proof = vec![call];
            proof.extend(objects.iter().filter_map(|object| creates.get(name_of(object))));

            let message = format!(
                "The quota allows {} of {}, but a list has objects that use {}.",
                limit.quantity(limit.hard()),
                limit.name(),
                limit.quantity(used),
            );
            findings.report(Guarantee::ExactQuotas, message, &proof);
        }
    }
    findings
}

fn is_rejected_by_quota(call: &Call) -> bool {
    call.code() == Some(403)
        && call.response()["message"].as_str().is_some_and(|message| message.contains("exceeded quota"))
}

/// A size that a webhook has changed to another unit counts as nothing.
fn usage(limit: Limit, object: &Value) -> u64 {
    if limit == Limit::Leases {
        return 1;
    }

    let size = object["spec"]["resources"]["requests"]["storage"].as_str().unwrap_or_default();
    let mebibytes = size.strip_suffix("Mi").and_then(|number| number.parse::<u32>().ok());
    mebibytes.unwrap_or_default().into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scenarios::support::Recorder;
    use serde_json::json;

    fn object(name: &str, size: &str) -> Value {
        json!({"metadata": {"name": name}, "spec": {"resources": {"requests": {"storage": size}}}})
    }

    #[test]
    fn too_many_objects_are_reported_once() {
        let leases = Limit::Leases.collection("n");
        let objects = ["a", "b", "c"].map(|name| object(name, ""));
        let mut recorder = Recorder::new(Scenario::Quotas);

        let a = recorder.respond(leases.create("a", json!({})), 201, json!({}));
        let b = recorder.respond(leases.create("b", json!({})), 201, json!({}));
        let c = recorder.lose(leases.create("c", json!({})));
        let list = recorder.list(leases.list(), &objects);
        recorder.list(leases.list(), &objects);

        assert_eq!(recorder.violations(), [(Guarantee::ExactQuotas, vec![a, b, c, list])]);
    }

    #[test]
    fn sizes_of_claims_are_added() {
        let claims = Limit::Storage.collection("n");
        let mut recorder = Recorder::new(Scenario::Quotas);

        recorder.list(claims.list(), &[object("a", "2Mi"), object("b", "3Mi")]);
        let list = recorder.list(claims.list(), &[object("b", "3Mi"), object("c", "3Mi")]);

        assert_eq!(recorder.violations(), [(Guarantee::ExactQuotas, vec![list])]);
    }

    #[test]
    fn unknown_writes_count_only_as_lists_show_them() {
        let leases = Limit::Leases.collection("n");
        let mut recorder = Recorder::new(Scenario::Quotas);

        for name in ["a", "b", "c"] {
            recorder.lose(leases.create(name, json!({})));
        }
        recorder.list(leases.list(), &[object("a", ""), object("b", "")]);
        recorder.respond(leases.create("d", json!({})), 403, json!({"message": "exceeded quota: limits"}));
        recorder.lose(leases.delete(&object("a", ""), "Background"));
        recorder.list(leases.list(), &[object("b", ""), object("c", "")]);

        assert_eq!(recorder.violations(), []);
        assert_eq!(examine(&recorder.recording).evidence[0].count, 1);
    }
}
