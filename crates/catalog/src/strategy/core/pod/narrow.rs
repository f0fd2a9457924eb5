//! Updates through subresources that change a part of the spec only.

use super::{set_member, ty};
use crate::feature_gates::{FeatureGates, Gate};
use crate::fields::{definition, keep_metadata, set};
use pintle_meta::Value;

/// Fields of a container that a resize can change.
const SIZES: [&str; 2] = ["resources", "resizePolicy"];

/// `ephemeralcontainers`.
pub(super) fn to_ephemeral_containers(pod: &mut Value, old: &Value) {
    let containers = pod["spec"]["ephemeralContainers"].clone();
    keep(pod, old);
    put(pod, "ephemeralContainers", containers);
}

/// `resize`: resources of containers and of the pod. If containers were added, removed, renamed or moved, they stay as
/// sent, and validation rejects them.
pub(super) fn to_sizes(pod: &mut Value, old: &Value, gates: FeatureGates) {
    const LISTS: [&str; 2] = ["containers", "initContainers"];
    let list = |pod: &Value, name: &str| pod.items_at(&["spec", name]).to_vec();
    if LISTS.iter().any(|name| list(pod, name).len() != list(old, name).len()) {
        return;
    }
    let resized = LISTS.map(|name| (name, resized(list(pod, name), list(old, name))));
    let whole = pod["spec"]["resources"].clone();
    keep(pod, old);
    for (name, containers) in resized.into_iter().filter(|(_, containers)| !containers.is_empty()) {
        put(pod, name, containers.into_iter().collect());
    }
    if gates.is_enabled(Gate::InPlacePodLevelResourcesVerticalScaling) {
        put(pod, "resources", whole);
    }
}

/// Old containers with the resources of the new ones.
fn resized(new: Vec<Value>, old: Vec<Value>) -> Vec<Value> {
    let name = |container: &Value| container.text_at(&["name"]).to_owned();
    if new.iter().zip(&old).any(|(new, old)| name(new) != name(old)) {
        return new;
    }
    let ty = definition("io.k8s.api.core.v1.Container");
    let with_sizes = |(new, mut old): (&Value, Value)| {
        for member in SIZES {
            match new.get(member) {
                Some(value) => set(ty, &mut old, member, value.clone()),
                None => drop(old.take_at(&[member])),
            }
        }
        old
    };
    new.iter().zip(old).map(with_sizes).collect()
}

fn keep(pod: &mut Value, old: &Value) {
    for member in ["spec", "status"] {
        set_member(pod, &[member], old[member].clone());
    }
    keep_metadata(ty(), pod, old);
}

/// Sets a field of the spec, or removes it if the value is null.
fn put(pod: &mut Value, member: &str, value: Value) {
    match value {
        Value::Null => drop(pod.take_at(&["spec", member])),
        value => set_member(pod, &["spec", member], value),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::parse;

    const OLD: &str = r#"{"metadata":{"labels":{"a":"b"}},"spec":{"nodeName":"n","containers":[{"name":"c","image":"i","resources":{"x":1}}]},"status":{"phase":"Running"}}"#;

    fn to_sizes(pod: &mut Value, old: &Value) {
        super::to_sizes(pod, old, FeatureGates::default());
    }

    fn check(narrow: fn(&mut Value, &Value), spec: &str, wanted: &str) {
        let old = parse(OLD.as_bytes()).unwrap();
        let mut pod = Value::from([("metadata", Value::map()), ("spec", parse(spec.as_bytes()).unwrap())]);
        narrow(&mut pod, &old);
        assert_eq!(pod["spec"], parse(wanted.as_bytes()).unwrap(), "{spec}");
    }

    #[test]
    fn keeps_other_fields_of_spec() {
        check(
            to_ephemeral_containers,
            r#"{"nodeName":"m","containers":[],"ephemeralContainers":[{"name":"e"}]}"#,
            r#"{"nodeName":"n","containers":[{"name":"c","image":"i","resources":{"x":1}}],"ephemeralContainers":[{"name":"e"}]}"#,
        );
        check(
            to_sizes,
            r#"{"containers":[{"name":"c","image":"j","resources":{"x":2}}],"resources":{"y":1}}"#,
            r#"{"nodeName":"n","containers":[{"name":"c","image":"i","resources":{"x":2}}],"resources":{"y":1}}"#,
        );
        check(to_sizes, r#"{"containers":[]}"#, r#"{"containers":[]}"#);
        check(
            to_sizes,
            r#"{"containers":[{"name":"d","image":"j"}]}"#,
            r#"{"nodeName":"n","containers":[{"name":"d","image":"j"}]}"#,
        );
    }

    #[test]
    fn keeps_metadata_and_status() {
        let old = parse(OLD.as_bytes()).unwrap();
        let mut pod = parse(br#"{"metadata":{"annotations":{"c":"d"}},"spec":{},"status":{}}"#).unwrap();
        to_ephemeral_containers(&mut pod, &old);
        assert_eq!(pod, old);
    }
}
