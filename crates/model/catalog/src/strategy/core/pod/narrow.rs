//! Updates through subresources that change a part of the spec only.

use super::{set_member, ty};
use crate::feature_gates::{FeatureGates, Gate};
use crate::fields::{definition, keep_metadata, set};
use pintle_meta::Value;

/// Fields of a container that a resize can change.
const RESIZABLE_FIELDS: [&str; 2] = ["resources", "resizePolicy"];

/// `ephemeralcontainers`.
pub(super) fn drop_non_ephemeral_container_updates(pod: &mut Value, old: &Value) {
    let containers = pod["spec"]["ephemeralContainers"].clone();
    restore_old(pod, old);
    set_spec_field(pod, "ephemeralContainers", containers);
}

/// `resize`: resources of containers and of the pod. If containers were added, removed, renamed or moved, they stay as
/// sent, and validation rejects them.
pub(super) fn drop_non_resize_updates(pod: &mut Value, old: &Value, gates: FeatureGates) {
    const LISTS: [&str; 2] = ["containers", "initContainers"];
    let list = |pod: &Value, name: &str| pod.items_at(&["spec", name]).to_vec();
    if LISTS.iter().any(|name| list(pod, name).len() != list(old, name).len()) {
        return;
    }

    let resized = LISTS.map(|name| (name, resized_containers(list(pod, name), list(old, name))));
    let pod_resources = pod["spec"]["resources"].clone();

    restore_old(pod, old);
    for (name, containers) in resized.into_iter().filter(|(_, containers)| !containers.is_empty()) {
        set_spec_field(pod, name, containers.into_iter().collect());
    }
    if gates.is_enabled(Gate::InPlacePodLevelResourcesVerticalScaling) {
        set_spec_field(pod, "resources", pod_resources);
    }
}

/// Old containers with the resources of the new ones.
fn resized_containers(new: Vec<Value>, old: Vec<Value>) -> Vec<Value> {
    let name = |container: &Value| container.text_at(&["name"]).to_owned();
    if new.iter().zip(&old).any(|(new, old)| name(new) != name(old)) {
        return new;
    }

    let ty = definition("io.k8s.api.core.v1.Container");
    let resize = |(new, mut old): (&Value, Value)| {
        for member in RESIZABLE_FIELDS {
            if let Some(value) = new.get(member) {
                set(ty, &mut old, member, value.clone());
            } else {
                old.take_at(&[member]);
            }
        }
        old
    };
    new.iter().zip(old).map(resize).collect()
}

fn restore_old(pod: &mut Value, old: &Value) {
    for member in ["spec", "status"] {
        set_member(pod, &[member], old[member].clone());
    }
    keep_metadata(ty(), pod, old);
}

/// Sets a field of the spec, or removes it if the value is null.
fn set_spec_field(pod: &mut Value, member: &str, value: Value) {
    if value.is_null() {
        pod.take_at(&["spec", member]);
    } else {
        set_member(pod, &["spec", member], value);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::parse;

    const OLD: &str = r#"{"metadata":{"labels":{"a":"b"}},"spec":{"nodeName":"n","containers":[{"name":"c","image":"i","resources":{"x":1}}]},"status":{"phase":"Running"}}"#;

    fn resize(pod: &mut Value, old: &Value) {
        drop_non_resize_updates(pod, old, FeatureGates::default());
    }

    fn check(narrow: fn(&mut Value, &Value), spec: &str, expected: &str) {
        let old = parse(OLD.as_bytes()).unwrap();
        let mut pod = Value::from([("metadata", Value::map()), ("spec", parse(spec.as_bytes()).unwrap())]);
        narrow(&mut pod, &old);
        assert_eq!(pod["spec"], parse(expected.as_bytes()).unwrap(), "{spec}");
    }

    #[test]
    fn keeps_other_fields_of_spec() {
        check(
            drop_non_ephemeral_container_updates,
            r#"{"nodeName":"m","containers":[],"ephemeralContainers":[{"name":"e"}]}"#,
            r#"{"nodeName":"n","containers":[{"name":"c","image":"i","resources":{"x":1}}],"ephemeralContainers":[{"name":"e"}]}"#,
        );
        check(
            resize,
            r#"{"containers":[{"name":"c","image":"j","resources":{"x":2}}],"resources":{"y":1}}"#,
            r#"{"nodeName":"n","containers":[{"name":"c","image":"i","resources":{"x":2}}],"resources":{"y":1}}"#,
        );
        check(resize, r#"{"containers":[]}"#, r#"{"containers":[]}"#);
        check(
            resize,
            r#"{"containers":[{"name":"d","image":"j"}]}"#,
            r#"{"nodeName":"n","containers":[{"name":"d","image":"j"}]}"#,
        );
    }

    #[test]
    fn keeps_metadata_and_status() {
        let old = parse(OLD.as_bytes()).unwrap();
        let mut pod = parse(br#"{"metadata":{"annotations":{"c":"d"}},"spec":{},"status":{}}"#).unwrap();
        drop_non_ephemeral_container_updates(&mut pod, &old);
        assert_eq!(pod, old);
    }
}
