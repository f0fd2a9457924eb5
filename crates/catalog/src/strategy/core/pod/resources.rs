//! Defaults of resource requests and limits.

use super::set_member;
use crate::amounts::effective;
use crate::cells::is_set;
use crate::fields::{definition, items_mut, set_at};
use pintle_meta::{Map, Str, Value};

const REQUESTS: &str = "requests";
const LIMITS: &str = "limits";

/// Requests of containers default to their limits.
pub(super) fn request_limits(pod: &mut Value, list: &str) {
    let lacks = |container: &Value| {
        container
            .get("resources")
            .is_some_and(|resources| missing(resources, REQUESTS, LIMITS).next().is_some())
    };
    if !pod.items_at(&["spec", list]).iter().any(lacks) {
        return;
    }
    let ty = definition("io.k8s.api.core.v1.Container");
    for container in items_mut(pod, &["spec", list]).iter_mut().filter(|container| lacks(container)) {
        let resources = &container["resources"];
        let added: Vec<(Str, Value)> = owned(missing(resources, REQUESTS, LIMITS));
        let all = with(resources.get(REQUESTS), added);
        set_at(ty, container, &["resources", REQUESTS], all);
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
    let whole = &pod["spec"]["resources"];
    if whole[LIMITS].is_empty() && whole[REQUESTS].is_empty() {
        return;
    }
    let fits = |name: &str| is_huge_page(name) && !has(whole, REQUESTS, name) && !has(whole, LIMITS, name);
    let added: Vec<(Str, Value)> = summed(pod, LIMITS).into_iter().filter(|(name, _)| fits(name)).collect();
    add(pod, LIMITS, added);
}

fn default_requests(pod: &mut Value) {
    let whole = &pod["spec"]["resources"];
    if whole[LIMITS].is_empty() {
        return;
    }
    let fits = |name: &str| matches!(name, "cpu" | "memory") && !has(whole, REQUESTS, name);
    let mut added: Vec<(Str, Value)> =
        summed(pod, REQUESTS).into_iter().filter(|(name, _)| fits(name)).collect();
    let limits = owned(missing(whole, REQUESTS, LIMITS));
    let rest = limits.into_iter().filter(|(name, _)| {
        (matches!(name.as_str(), "cpu" | "memory") || is_huge_page(name))
            && !added.iter().any(|(had, _)| had == name)
    });
    let rest: Vec<(Str, Value)> = rest.collect();
    added.extend(rest);
    add(pod, REQUESTS, added);
}

fn add(pod: &mut Value, list: &str, added: Vec<(Str, Value)>) {
    if !added.is_empty() {
        let all = with(pod.at(&["spec", "resources", list]), added);
        set_member(pod, &["spec", "resources", list], all);
    }
}

/// Effective requests or limits of all containers.
fn summed(pod: &Value, list: &str) -> Vec<(Str, Value)> {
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

fn with(list: Option<&Value>, added: Vec<(Str, Value)>) -> Map {
    let mut all = list.and_then(Value::as_map).cloned().unwrap_or_default();
    all.extend(added);
    all.sort();
    all
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::parse;

    #[test]
    fn requests_default_to_limits() {
        let mut pod = parse(
            br#"{"spec":{"containers":[{"resources":{}},{"resources":{"limits":{"cpu":"1","a":"2"},"requests":{"cpu":"0"}}}]}}"#,
        )
        .unwrap();
        request_limits(&mut pod, "containers");
        let wanted = parse(br#"{"limits":{"cpu":"1","a":"2"},"requests":{"a":"2","cpu":"0"}}"#).unwrap();
        assert_eq!(pod.items_at(&["spec", "containers"])[1]["resources"], wanted);
    }

    #[test]
    fn defaults_pod_resources_from_containers() {
        for (whole, wanted) in [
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
            let text = format!(
                r#"{{"spec":{{"resources":{whole},"containers":[{{"resources":{{"requests":{{"cpu":"1"}},"limits":{{"hugepages-2Mi":"4Mi"}}}}}}],
                    "initContainers":[{{"restartPolicy":"Always","resources":{{"requests":{{"cpu":"500m"}}}}}},
                                      {{"resources":{{"requests":{{"cpu":"2500m"}}}}}}]}}}}"#
            );
            let mut pod = parse(text.as_bytes()).unwrap();
            default_pod_resources(&mut pod);
            assert_eq!(pod["spec"]["resources"], parse(wanted.as_bytes()).unwrap(), "{whole}");
        }
    }
}
