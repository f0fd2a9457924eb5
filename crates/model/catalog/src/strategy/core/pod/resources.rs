//! Defaults of resource requests and limits.

use super::set_member;
use crate::amounts::{effective, is_supported_pod_level_resource, quantities};
use crate::cells::{is_set, non_null_at};
use crate::feature_gates::{FeatureGates, Gate};
use crate::fields::{definition, items_mut, set_at};
use crate::strategy::pod_template::CONTAINERS;
use pintle_meta::{Map, Str, Value};

const REQUESTS: &str = "requests";
const LIMITS: &str = "limits";
const POD_RESOURCES: [&str; 2] = ["spec", "resources"];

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

/// Pod-level defaults that decoding sets, if [`default_pod_level_resources`] is turned off. They miss the containers
/// and resources that admission adds.
pub(super) fn default_pod_resources_on_decode(pod: &mut Value, gates: FeatureGates) {
    if gates.is_enabled(Gate::PodLevelResourcesFixDefaulting) || !has_pod_resources(pod, gates) {
        return;
    }

    default_huge_page_limits(pod);
    if !pod["spec"]["resources"][LIMITS].is_empty() {
        default_requests(pod);
    }
}

/// Pod-level defaults of a create or resize, after mutating admission. Each step reads what the one before it has set.
///
/// Upstream: pod.DefaultPodLevelResources
pub(super) fn default_pod_level_resources(pod: &mut Value, gates: FeatureGates) {
    if !gates.is_enabled(Gate::PodLevelResourcesFixDefaulting) || !has_pod_resources(pod, gates) {
        return;
    }

    default_huge_page_limits(pod);
    default_requests(pod);
    default_limits(pod);
}

/// Pod-level resources are kept if an update omits them: old clients do not send them.
pub(super) fn keep_unsent_pod_resources(pod: &mut Value, old: &Value, gates: FeatureGates) {
    if gates.is_enabled(Gate::PodLevelResourcesFixDefaulting)
        && !is_set(pod, &POD_RESOURCES)
        && let Some(old_resources) = non_null_at(old, &POD_RESOURCES)
    {
        set_member(pod, &POD_RESOURCES, old_resources.clone());
    }
}

fn has_pod_resources(pod: &Value, gates: FeatureGates) -> bool {
    let pod_resources = &pod["spec"]["resources"];
    let is_empty = pod_resources[LIMITS].is_empty() && pod_resources[REQUESTS].is_empty();
    !is_empty && gates.is_enabled(Gate::PodLevelResources)
}

/// Limits of huge pages without a request default to those of the containers.
///
/// Upstream: pod.defaultHugePagePodLevelLimits
fn default_huge_page_limits(pod: &mut Value) {
    let pod_resources = &pod["spec"]["resources"];
    let needs_default = |name: &str| {
        is_huge_page(name) && !has(pod_resources, REQUESTS, name) && !has(pod_resources, LIMITS, name)
    };
    let added: Vec<(Str, Value)> =
        aggregate_containers(pod, LIMITS).into_iter().filter(|(name, _)| needs_default(name)).collect();
    add_pod_resources(pod, LIMITS, added);
}

/// Requests default to those of the containers, then to the limits.
///
/// Upstream: pod.defaultPodLevelRequests
fn default_requests(pod: &mut Value) {
    let pod_resources = &pod["spec"]["resources"];
    let needs_default = |name: &str| matches!(name, "cpu" | "memory") && !has(pod_resources, REQUESTS, name);
    let mut added: Vec<(Str, Value)> =
        aggregate_containers(pod, REQUESTS).into_iter().filter(|(name, _)| needs_default(name)).collect();

    let mut from_limits = owned(missing(pod_resources, REQUESTS, LIMITS));
    from_limits.retain(|(name, _)| {
        is_supported_pod_level_resource(name) && !added.iter().any(|(other, _)| other == name)
    });
    added.extend(from_limits);

    add_pod_resources(pod, REQUESTS, added);
}

/// A requested resource that each container limits gets the limit of the containers, or the request if that is higher.
///
/// Upstream: pod.defaultPodLevelLimits, pod.aggregateContainerLimits
fn default_limits(pod: &mut Value) {
    let spec = &pod["spec"];
    let is_limited_by_all = |name: &str| {
        let mut containers = CONTAINERS.into_iter().flat_map(|list| spec.items_at(&[list]));
        containers.all(|container| has(&container["resources"], LIMITS, name))
    };

    let mut container_limits = effective(spec, LIMITS);
    let mut added = Vec::new();
    for (name, request) in quantities(&spec["resources"][REQUESTS]) {
        if is_supported_pod_level_resource(&name)
            && !has(&spec["resources"], LIMITS, &name)
            && is_limited_by_all(&name)
            && let Some(limit) = container_limits.remove(&name)
        {
            added.push((name, request.max(limit).to_value()));
        }
    }

    add_pod_resources(pod, LIMITS, added);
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
    use crate::feature_gates::gates_of;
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
            default_pod_resources_on_decode(&mut pod, FeatureGates::default());
            assert_eq!(pod["spec"]["resources"], parse(expected.as_bytes()).unwrap(), "{pod_resources}");
        }
    }

    #[test]
    fn pod_limits_default_to_those_that_all_containers_have() {
        for (pod_resources, expected) in [
            (r#"{}"#, r#"{}"#),
            (
                r#"{"requests":{"cpu":"2"}}"#,
                r#"{"limits":{"cpu":"3"},"requests":{"cpu":"2","memory":"1Gi"}}"#,
            ),
            (
                r#"{"requests":{"cpu":"4"}}"#,
                r#"{"limits":{"cpu":"4"},"requests":{"cpu":"4","memory":"1Gi"}}"#,
            ),
            (r#"{"limits":{"cpu":"9"}}"#, r#"{"limits":{"cpu":"9"},"requests":{"cpu":"1","memory":"1Gi"}}"#),
        ] {
            let text = json_text!({"spec": {
                "resources": pod_resources,
                "containers": [
                    {"resources": {"requests": {"memory": "1Gi"}, "limits": {"cpu": "1", "memory": "1Gi"}}},
                    {"resources": {"requests": {"cpu": "1"}, "limits": {"cpu": "2"}}}
                ]
            }});
            let mut pod = parse(text.as_bytes()).unwrap();

            default_pod_resources_on_decode(&mut pod, gates_of(37));
            assert_eq!(pod["spec"]["resources"], parse(pod_resources.as_bytes()).unwrap());

            default_pod_level_resources(&mut pod, gates_of(37));
            assert_eq!(pod["spec"]["resources"], parse(expected.as_bytes()).unwrap(), "{pod_resources}");
        }
    }
}
