//! Defaults of resource requests and limits.

use super::set_member;
use crate::amounts::effective;
use crate::cells::is_set;
use crate::fields::{definition, items_mut, set_at};
use pintle_meta::{Map, Str, Value};

const REQUESTS: &str = "requests";
const LIMITS: &str = "limits";

/// Requests of containers default to their limits.
pub(super) fn default_container_requests(pod: &mut Value, list: &str) {
    let lacks_requests = |container: &Value| {
        container
            .get("resources")
            .is_some_and(|resources| missing(resources, REQUESTS, LIMITS).next().is_some())
    };
    if !pod.items_at(&["spec", list]).iter().any(lacks_requests) {
        return;
    }

    let ty = definition("io.k8s.api.core.v1.Container");
    for container in items_mut(pod, &["spec", list]).iter_mut().filter(|container| lacks_requests(container))
    {
        let resources = &container["resources"];
        let added: Vec<(Str, Value)> = owned(missing(resources, REQUESTS, LIMITS));
        let list_with_defaults = merged(resources.get(REQUESTS), added);
        set_at(ty, container, &["resources", REQUESTS], list_with_defaults);
    }
}

/// Pod-level resources, if they are set: limits of huge pages default to those of the containers, requests to those of
/// the containers, then to the limits.
pub(super) fn default_pod_resources(pod: &mut Value) {
    if !is_set(pod, &["spec", "resources"]) {
        return;
    }

    default_huge_page_limits(pod);
    default_requests(pod);
}

fn default_huge_page_limits(pod: &mut Value) {
    let pod_resources = &pod["spec"]["resources"];
    if pod_resources[LIMITS].is_empty() && pod_resources[REQUESTS].is_empty() {
        return;
    }

    let needs_default = |name: &str| {
        is_huge_page(name) && !has(pod_resources, REQUESTS, name) && !has(pod_resources, LIMITS, name)
    };
    let added: Vec<(Str, Value)> =
        aggregate_containers(pod, LIMITS).into_iter().filter(|(name, _)| needs_default(name)).collect();
    add_pod_resources(pod, LIMITS, added);
}

fn default_requests(pod: &mut Value) {
    let pod_resources = &pod["spec"]["resources"];
    if pod_resources[LIMITS].is_empty() {
        return;
    }

    let needs_default = |name: &str| matches!(name, "cpu" | "memory") && !has(pod_resources, REQUESTS, name);
    let mut added: Vec<(Str, Value)> =
        aggregate_containers(pod, REQUESTS).into_iter().filter(|(name, _)| needs_default(name)).collect();

    let mut from_limits = owned(missing(pod_resources, REQUESTS, LIMITS));
    from_limits.retain(|(name, _)| {
        let is_supported = matches!(name.as_str(), "cpu" | "memory") || is_huge_page(name);
        is_supported && !added.iter().any(|(other, _)| other == name)
    });
    added.extend(from_limits);

    add_pod_resources(pod, REQUESTS, added);
}

fn add_pod_resources(pod: &mut Value, list: &str, added: Vec<(Str, Value)>) {
    if !added.is_empty() {
        let list_with_defaults = merged(pod.at(&["spec", "resources", list]), added);
        set_member(pod, &["spec", "resources", list], list_with_defaults);
    }
}

/// Effective requests or limits of all containers.
fn aggregate_containers(pod: &Value, list: &str) -> Vec<(Str, Value)> {
    let amounts = effective(&pod["spec"], list).into_iter();
    amounts.map(|(name, quantity)| (name, quantity.to_value())).collect()
}

fn is_huge_page(name: &str) -> bool {
    name.starts_with("hugepages-")
}

fn has(resources: &Value, list: &str, name: &str) -> bool {
    resources.at(&[list, name]).is_some()
}

/// Resources in `from` that `list` does not have.
fn missing<'a>(
    resources: &'a Value,
    list: &'a str,
    from: &str,
) -> impl Iterator<Item = (&'a Str, &'a Value)> {
    let members = resources.get(from).and_then(Value::as_map);
    members.into_iter().flat_map(Map::iter).filter(move |(name, _)| !has(resources, list, name))
}

fn owned<'a>(members: impl Iterator<Item = (&'a Str, &'a Value)>) -> Vec<(Str, Value)> {
    members.map(|(name, value)| (name.clone(), value.clone())).collect()
}

fn merged(list: Option<&Value>, added: Vec<(Str, Value)>) -> Map {
    let mut amounts = list.and_then(Value::as_map).cloned().unwrap_or_default();
    amounts.extend(added);
    amounts.sort();
    amounts
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::parse;
    use pintle_testkit::json_text;

    #[test]
    fn requests_default_to_limits() {
        let mut pod = parse(
            br#"{"spec":{"containers":[{"resources":{}},{"resources":{"limits":{"cpu":"1","a":"2"},"requests":{"cpu":"0"}}}]}}"#,
        )
        .unwrap();

        default_container_requests(&mut pod, "containers");
        let expected = parse(br#"{"limits":{"cpu":"1","a":"2"},"requests":{"a":"2","cpu":"0"}}"#).unwrap();
        assert_eq!(pod.items_at(&["spec", "containers"])[1]["resources"], expected);
    }

    #[test]
    fn defaults_pod_resources_from_containers() {
        for (pod_resources, expected) in [
            (r#"{}"#, r#"{}"#),
            (
                r#"{"limits":{"cpu":"4","memory":"1Gi"}}"#,
                r#"{"limits":{"cpu":"4","memory":"1Gi","hugepages-2Mi":"4Mi"},
                    "requests":{"cpu":"3","memory":"1Gi","hugepages-2Mi":"4Mi"}}"#,
            ),
            (
                r#"{"requests":{"cpu":"9"}}"#,
                r#"{"limits":{"hugepages-2Mi":"4Mi"},"requests":{"cpu":"9","hugepages-2Mi":"4Mi"}}"#,
            ),
        ] {
            let text = json_text!({"spec": {
                "resources": pod_resources,
                "containers": [{"resources": {"requests": {"cpu": "1"}, "limits": {"hugepages-2Mi": "4Mi"}}}],
                "initContainers": [
                    {"restartPolicy": "Always", "resources": {"requests": {"cpu": "500m"}}},
                    {"resources": {"requests": {"cpu": "2500m"}}}
                ]
            }});
            let mut pod = parse(text.as_bytes()).unwrap();
            default_pod_resources(&mut pod);
            assert_eq!(pod["spec"]["resources"], parse(expected.as_bytes()).unwrap(), "{pod_resources}");
        }
    }
}
