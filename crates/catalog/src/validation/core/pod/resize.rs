//! Resize of a pod: cpu and memory of containers and of the pod as a whole.

use super::change::keep;
use crate::feature_gates::{FeatureGates, Gate};
use crate::quality_of_service::quality_of_service;
use pintle_meta::{Map, Value};
use pintle_schema::validation::{ErrorList, FieldValue};

/// Resources that can be resized.
const RESIZABLE: [&str; 2] = ["cpu", "memory"];
const LISTS: [&str; 2] = ["requests", "limits"];
const OTHER: &str = "only cpu and memory resources are mutable";

/// The successor of the pod `old`.
///
/// Upstream: core.ValidatePodResize
pub(super) fn resize(
    pod: &FieldValue<'_>,
    old: &FieldValue<'_>,
    gates: FeatureGates,
    errors: &mut ErrorList,
) {
    let spec = pod.get("spec");
    let before = old.get("spec");
    same_quality_of_service(pod, old, &spec, gates, errors);
    if !node_supports_resize(old) {
        errors.push(spec.forbidden("Pod running on node without support for resize"));
    }
    let mut rest = spec.value().clone();
    if has_pod_resources(&spec) || has_pod_resources(&before) {
        if !gates.is_enabled(Gate::InPlacePodLevelResourcesVerticalScaling) {
            let detail = "resize of pods with pod-level resources is forbidden when \
                          InPlacePodLevelResourcesVerticalScalingEnabled feature gate is disabled";
            return errors.push(pod.forbidden(detail));
        }
        pod_resources(&spec, &before, &mut rest, errors);
    }
    if !old.get("status.nodeAllocatableResourceClaimStatuses").is_empty() {
        errors.push(spec.forbidden("pods with node allocatable resource claims cannot be resized"));
    }
    if !same_containers(&spec, &before, errors) {
        return;
    }
    for list in ["initContainers", "containers"] {
        let now = spec.get(list);
        let old = before.get(list);
        for (container, old) in now.items().zip(old.items()) {
            if list == "initContainers" && !is_resizable(&old, gates) {
                continue;
            }
            let resources = container.get("resources");
            nothing_removed(&resources, &old.get("resources"), "resource", errors);
        }
    }
    for (container, old) in spec.get("containers").items().zip(before.get("containers").items()) {
        if !container.with_value(&restore_sizes(container.value(), old.value())).is_equal(&old) {
            errors.push(spec.forbidden(OTHER));
        }
    }
    for (container, old) in spec.get("initContainers").items().zip(before.get("initContainers").items()) {
        if is_resizable(&container, gates) {
            init_container(&container, &old, errors);
        } else if !container.is_equal(&old) {
            errors.push(spec.forbidden("resources for non-sidecar init containers are immutable"));
        }
    }
    if errors.is_empty() {
        ["containers", "initContainers"].iter().for_each(|list| keep(&mut rest, before.value(), list));
        if !spec.with_value(&rest).is_equal(&before) {
            errors.push(spec.forbidden(OTHER));
        }
    }
}

/// The quality of service class cannot change.
fn same_quality_of_service(
    pod: &FieldValue<'_>,
    old: &FieldValue<'_>,
    spec: &FieldValue<'_>,
    gates: FeatureGates,
    errors: &mut ErrorList,
) {
    let known = old.get("status.qosClass").text();
    let was = if known.is_empty() { quality_of_service(old.value(), gates) } else { known };
    if was != quality_of_service(pod.value(), gates) {
        let shown = pod.get("status.qosClass");
        let detail = "Pod QOS Class may not change as a result of resizing";
        errors.push(spec.with_value(&shown.text().into()).invalid(detail));
    }
}

/// Whether the kubelet reports the resources of running containers. Those that cannot resize do not.
fn node_supports_resize(pod: &FieldValue<'_>) -> bool {
    let statuses = pod.get("status.containerStatuses");
    let running = statuses.items().find(|status| status.get("state.running").is_set());
    running.is_none_or(|status| status.get("resources").is_set())
}

fn has_pod_resources(spec: &FieldValue<'_>) -> bool {
    LISTS.iter().any(|list| !spec.get("resources").get(list).is_empty())
}

/// Pod-level resources.
///
/// Upstream: core.validatePodLevelResourcesResize
fn pod_resources(spec: &FieldValue<'_>, old: &FieldValue<'_>, rest: &mut Value, errors: &mut ErrorList) {
    let resources = spec.get("resources");
    let before = old.get("resources");
    if before.is_set() && !resources.is_set() {
        errors.push(resources.forbidden("pod-level resources cannot be removed"));
        return;
    }
    if before.is_set() {
        nothing_removed(&resources, &before, "pod-level resource", errors);
    }
    *rest = restore_sizes(rest, old.value());
    if !before.is_set() && rest["resources"].as_map().is_some_and(|left| left.values().all(Value::is_empty)) {
        keep(rest, old.value(), "resources");
    }
    if !resources.with_value(&rest["resources"]).is_equal(&before) {
        errors.push(spec.forbidden("only cpu and memory resources are mutable at pod-level"));
    }
}

/// Containers cannot be added, removed, renamed or reordered.
///
/// Upstream: core.validatePodResizeContainerOrdering
fn same_containers(spec: &FieldValue<'_>, old: &FieldValue<'_>, errors: &mut ErrorList) -> bool {
    let begin = errors.len();
    for list in ["containers", "initContainers"] {
        let now = spec.get(list);
        let before = old.get(list);
        if now.len() != before.len() {
            errors.push(now.forbidden(format!("{list} may not be added or removed on resize")));
            continue;
        }
        for (container, old) in now.items().zip(before.list()) {
            let name = container.get("name");
            if name.text() != old.text_at(&["name"]) {
                errors.push(name.forbidden(format!("{list} may not be renamed or reordered on resize")));
            }
        }
    }
    errors.len() == begin
}

/// Requests and limits cannot be removed.
fn nothing_removed(resources: &FieldValue<'_>, old: &FieldValue<'_>, what: &str, errors: &mut ErrorList) {
    for list in LISTS {
        let now = resources.get(list);
        let before = old.get(list);
        if before.entries().any(|(name, _)| !now.key(name).is_set()) {
            errors.push(now.forbidden(format!("{what} {list} cannot be removed")));
        }
    }
}

/// Sidecars can always be resized, other init containers only with a gate.
fn is_resizable(init_container: &FieldValue<'_>, gates: FeatureGates) -> bool {
    gates.is_enabled(Gate::InPlacePodVerticalScalingInitContainers)
        || init_container.get("restartPolicy").text() == "Always"
}

/// Upstream: core.validateContainerResize
fn init_container(container: &FieldValue<'_>, old: &FieldValue<'_>, errors: &mut ErrorList) {
    if !container.with_value(&restore_sizes(container.value(), old.value())).is_equal(old) {
        let detail = "only cpu and memory resources for init or sidecar containers are mutable";
        errors.push(container.forbidden(detail));
    }
    if container.get("restartPolicy").text() == "Always" || container.is_equal(old) {
        return;
    }
    for policy in container.get("resizePolicy").items() {
        if policy.get("restartPolicy").text() == "RestartContainer" {
            let detail =
                "non-sidecar init containers with a resize policy of RestartContainer cannot be resized";
            errors.push(container.forbidden(detail));
        }
    }
}

/// Container or pod spec with the cpu and memory of `old`.
///
/// Like kube-apiserver's dropCPUMemoryResourcesFromContainer it drops the claims too, so containers with claims cannot
/// be resized.
fn restore_sizes(holder: &Value, old: &Value) -> Value {
    let mut rest = holder.clone();
    rest.take_at(&["resources", "claims"]);
    for list in LISTS {
        let before = old.at(&["resources", list]);
        if holder.at(&["resources", list]).is_none_or(Value::is_null) && before.is_none_or(Value::is_null) {
            continue;
        }
        let Some(field) = rest.entry_at(&["resources", list]) else { continue };
        let mut amounts = field.as_map().cloned().unwrap_or_default();
        amounts.retain(|name, _| !RESIZABLE.contains(&name));
        let kept = before.and_then(Value::as_map).into_iter().flat_map(Map::iter);
        amounts.extend(
            kept.filter(|(name, _)| RESIZABLE.contains(&name.as_str()))
                .map(|(name, value)| (name.clone(), value.clone())),
        );
        *field = amounts.into();
    }
    rest
}
