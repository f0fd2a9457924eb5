//! Quality of service class of a pod.

use crate::cells::is_set;
use crate::feature_gates::{FeatureGates, Gate};
use pintle_meta::{Map, Quantity, Value};

/// Resources that decide the class.
const NAMES: [&str; 2] = ["cpu", "memory"];

/// Total of each resource; `None` if it is zero.
type Sums = [Option<Quantity>; 2];

/// `Guaranteed` if all requests equal their limits, `BestEffort` if there are none, `Burstable` otherwise.
pub fn quality_of_service(pod: &Value, gates: FeatureGates) -> &'static str {
    let mut requests = Sums::default();
    let mut limits = Sums::default();
    let mut is_guaranteed = true;

    if gates.is_enabled(Gate::PodLevelResources) && is_set(pod, &["spec", "resources"]) {
        let pod_resources = &pod["spec"]["resources"];
        add(&mut requests, pod_resources.get("requests"));
        let found = add(&mut limits, pod_resources.get("limits"));
        is_guaranteed = pod_resources["limits"].is_empty() || found == [true; 2];
    } else {
        for list in ["containers", "initContainers"] {
            for container in pod.items_at(&["spec", list]) {
                add(&mut requests, container.at(&["resources", "requests"]));
                let found = add(&mut limits, container.at(&["resources", "limits"]));
                is_guaranteed &= found == [true; 2];
            }
        }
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
    use pintle_meta::value::parse;
    use pintle_testkit::json_text;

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
            let pod = Value::from([("spec", parse(spec.as_bytes()).unwrap())]);
            assert_eq!(quality_of_service(&pod, FeatureGates::default()), quality, "{spec}");
        }
    }
}
