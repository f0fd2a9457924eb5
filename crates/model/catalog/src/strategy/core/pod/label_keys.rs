//! `matchLabelKeys` and `mismatchLabelKeys`: a create adds requirements for the pod's own label values to the selectors
//! of pod affinity and topology spread constraints.

use crate::cells::is_set;
use crate::fields::{at_mut, definition, items_mut, set};
use pintle_meta::{List, Map, Object, Value};

const AFFINITIES: [&str; 2] = ["podAffinity", "podAntiAffinity"];
const REQUIRED: &str = "requiredDuringSchedulingIgnoredDuringExecution";
const PREFERRED: &str = "preferredDuringSchedulingIgnoredDuringExecution";
const SPREAD: [&str; 2] = ["spec", "topologySpreadConstraints"];

/// Fields with keys, and the operator of their requirements.
const KEYS: [(&str, &str); 2] = [("matchLabelKeys", "In"), ("mismatchLabelKeys", "NotIn")];

/// Adds the requirements to pod affinity.
pub(super) fn apply_to_affinity(pod: &mut Value) {
    if !is_set(pod, &["spec", "affinity"]) {
        return;
    }

    let Some(labels) = pod.labels().cloned() else { return };
    for affinity in AFFINITIES {
        let path = ["spec", "affinity", affinity];
        if !is_set(pod, &path) {
            continue;
        }

        let Some(affinity) = at_mut(pod, &path) else { continue };
        for preferred in items_mut(affinity, &[PREFERRED]) {
            if let Some(term) = at_mut(preferred, &["podAffinityTerm"]) {
                apply_label_keys(term, &labels);
            }
        }
        for term in items_mut(affinity, &[REQUIRED]) {
            apply_label_keys(term, &labels);
        }
    }
}

/// Adds the requirements to topology spread constraints.
pub(super) fn apply_to_spread(pod: &mut Value) {
    if pod.items_at(&SPREAD).iter().any(|constraint| is_set(constraint, &["matchLabelKeys"]))
        && let Some(labels) = pod.labels().cloned()
    {
        for constraint in items_mut(pod, &SPREAD) {
            apply_label_keys(constraint, &labels);
        }
    }
}

/// A term without a selector selects nothing, so nothing is added.
fn apply_label_keys(term: &mut Value, labels: &Map) {
    if !is_set(term, &["labelSelector"]) {
        return;
    }

    let mut added = Vec::new();
    for (member, operator) in KEYS {
        for key in term.items_at(&[member]).iter().filter_map(Value::as_str) {
            let Some(value) = labels.get(key) else { continue };
            let values: Value = [value.clone()].into_iter().collect();
            added.push(Value::from([("key", key.into()), ("operator", operator.into()), ("values", values)]));
        }
    }
    if added.is_empty() {
        return;
    }

    let Some(selector) = at_mut(term, &["labelSelector"]) else { return };
    let requirements: List = selector.items_at(&["matchExpressions"]).iter().cloned().chain(added).collect();
    set(
        definition("io.k8s.apimachinery.pkg.apis.meta.v1.LabelSelector"),
        selector,
        "matchExpressions",
        requirements,
    );
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::{parse, to_json};
    use pintle_testkit::{json_text, quoted};

    #[test]
    fn adds_requirements_for_label_keys() {
        for (term, expected) in [
            (r#"{"matchLabelKeys":["a"]}"#, r#"{"matchLabelKeys":["a"]}"#),
            (
                r#"{"labelSelector":{},"matchLabelKeys":["z"]}"#,
                r#"{"labelSelector":{},"matchLabelKeys":["z"]}"#,
            ),
            (
                r#"{"labelSelector":{},"matchLabelKeys":["a"],"mismatchLabelKeys":["b"]}"#,
                r#"{"labelSelector":{"matchExpressions":[{"key":"a","operator":"In","values":["1"]},{"key":"b","operator":"NotIn","values":["2"]}]},"matchLabelKeys":["a"],"mismatchLabelKeys":["b"]}"#,
            ),
        ] {
            let text = json_text!({
                "metadata": {"labels": {"a": "1", "b": "2"}},
                "spec": {
                    "affinity": {"podAffinity": {(quoted!("{REQUIRED}")): [term]}},
                    "topologySpreadConstraints": [term]
                }
            });
            let mut pod = parse(text.as_bytes()).unwrap();

            apply_to_affinity(&mut pod);
            apply_to_spread(&mut pod);

            let affinity_term = &pod.items_at(&["spec", "affinity", "podAffinity", REQUIRED])[0];
            let constraint = &pod.items_at(&SPREAD)[0];
            for actual in [affinity_term, constraint] {
                assert_eq!(String::from_utf8(to_json(actual)).unwrap(), expected);
            }
        }
    }
}
