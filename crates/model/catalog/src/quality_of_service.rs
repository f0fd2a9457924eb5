//! Quality of service class of a pod.

use crate::amounts::is_pod_level_resources_set;
use crate::cells::is_set;
use crate::feature_gates::{FeatureGates, Gate};
use pintle_meta::{Map, Quantity, UngatedChange, Value};
use std::slice;

/// Resources that decide the class.
const NAMES: [&str; 2] = ["cpu", "memory"];

/// Total of each resource; `None` if it is zero.
type Sums = [Option<Quantity>; 2];

/// `Guaranteed` if all requests equal their limits, `BestEffort` if there are none, `Burstable` otherwise.
///
/// Upstream: core/helper/qos.ComputePodQOS
pub fn quality_of_service(pod: &Value, gates: FeatureGates) -> &'static str {
    let spec = &pod["spec"];
    let has_pod_resources = if gates.is_enabled(Gate::PodLevelResourcesFixKubeletQOSClass) {
        is_pod_level_resources_set(spec)
    } else {
        is_set(spec, &["resources"])
    };

    let owners: [&[Value]; 2] = if has_pod_resources && gates.is_enabled(Gate::PodLevelResources) {
        [slice::from_ref(spec), &[]]
    } else {
        [spec.items_at(&["containers"]), spec.items_at(&["initContainers"])]
    };
    let requirements = owners.into_iter().flatten().map(|owner| &owner["resources"]);

    // The results differ only for invalid amounts: negative ones, and requests above their limits.
    if UngatedChange::QosClassComparesEachContainer.applies(gates) {
        common_class(requirements)
    } else {
        class_of_sums(requirements)
    }
}

/// Class that all resources of all requirements have; `Burstable` if they differ.
///
/// Upstream: core/helper/qos.requirementsQOS
fn common_class<'a>(requirements: impl Iterator<Item = &'a Value>) -> &'static str {
    let classes = requirements.flat_map(|resources| NAMES.map(|name| resource_qos(resources, name)));
    let common = classes.reduce(|common, class| if common == class { common } else { "Burstable" });
    common.unwrap_or("BestEffort")
}

/// Upstream: core/helper/qos.resourceQOS
fn resource_qos(resources: &Value, name: &str) -> &'static str {
    let request = Quantity::from_value(&resources["requests"][name]).unwrap_or_default();
    let limit = Quantity::from_value(&resources["limits"][name]).unwrap_or_default();

    if request != limit {
        "Burstable"
    } else if request.is_zero() {
        "BestEffort"
    } else {
        "Guaranteed"
    }
}

/// Class by the totals of the positive requests and limits.
fn class_of_sums<'a>(requirements: impl Iterator<Item = &'a Value>) -> &'static str {
    let mut requests = Sums::default();
    let mut limits = Sums::default();
    let mut is_guaranteed = true;

    for resources in requirements {
        add(&mut requests, resources.get("requests"));
        let found = add(&mut limits, resources.get("limits"));
        is_guaranteed &= found == [true; 2];
    }

    if requests == Sums::default() && limits == Sums::default() {
        return "BestEffort";
    }
    if is_guaranteed && requests == limits { "Guaranteed" } else { "Burstable" }
}

/// Adds the positive quantities of a list. Returns which resources it has.
fn add(sums: &mut Sums, list: Option<&Value>) -> [bool; 2] {
    let mut found = [false; 2];
    for (name, value) in list.and_then(Value::as_map).into_iter().flat_map(Map::iter) {
        let Some(index) = NAMES.iter().position(|known| known == name) else { continue };
        let Some(quantity) = Quantity::from_value(value).ok().filter(|quantity| quantity.sign() > 0) else {
            continue;
        };

        found[index] = true;
        match &mut sums[index] {
            Some(sum) => sum.add(&quantity),
            sum => *sum = Some(quantity),
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::feature_gates::gates_of;
    use pintle_meta::value::parse;
    use pintle_testkit::json_text;

    /// Classes as 1.36 and as 1.37.
    fn classes(spec: &str) -> [&'static str; 2] {
        let pod = Value::from([("spec", parse(spec.as_bytes()).unwrap())]);
        [36, 37].map(|minor| quality_of_service(&pod, gates_of(minor)))
    }

    #[test]
    fn class_depends_on_requests_and_limits() {
        let both = r#"{"cpu":"1","memory":"1Gi"}"#;
        for (spec, quality) in [
            (r#"{"containers":[{"resources":{}}]}"#.to_owned(), "BestEffort"),
            (r#"{"containers":[{"resources":{"requests":{"cpu":"0"}}}]}"#.to_owned(), "BestEffort"),
            (r#"{"containers":[{"resources":{"requests":{"gpu":"1"}}}]}"#.to_owned(), "BestEffort"),
            (r#"{"containers":[{"resources":{"requests":{"cpu":"1"}}}]}"#.to_owned(), "Burstable"),
            (json_text!({"containers": [{"resources": {"requests": both, "limits": both}}]}), "Guaranteed"),
            (
                json_text!({
                    "containers": [{"resources": {"requests": both, "limits": both}}],
                    "initContainers": [{"resources": {}}]
                }),
                "Burstable",
            ),
            (
                json_text!({"containers": [
                    {"resources": {"requests": {"cpu": "1000m", "memory": "1024Mi"}, "limits": both}}
                ]}),
                "Guaranteed",
            ),
            (json_text!({"resources": {"requests": both, "limits": both}, "containers": [{}]}), "Guaranteed"),
            (json_text!({"resources": {"requests": both}, "containers": [{}]}), "Burstable"),
        ] {
            assert_eq!(classes(&spec), [quality; 2], "{spec}");
        }
    }

    #[test]
    fn newer_version_ignores_empty_pod_resources_and_counts_negative_amounts() {
        let empty = r#"{"resources":{},"containers":[{"resources":{"requests":{"cpu":"1"}}}]}"#;
        assert_eq!(classes(empty), ["BestEffort", "Burstable"]);

        let negative = r#"{"containers":[{"resources":{"requests":{"cpu":"-1"}}}]}"#;
        assert_eq!(classes(negative), ["BestEffort", "Burstable"]);
    }
}
