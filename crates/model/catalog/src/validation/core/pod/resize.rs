//! Resize of a pod: cpu and memory of containers and of the pod as a whole.

use super::change::restore_field;
use crate::feature_gates::{FeatureGates, Gate};
use crate::quality_of_service::quality_of_service;
use pintle_meta::{Map, UngatedChange, Value};
use pintle_schema::validation::{ErrorList, FieldValue};

/// Resources that can be resized.
const RESIZABLE: [&str; 2] = ["cpu", "memory"];
const LISTS: [&str; 2] = ["requests", "limits"];
const ONLY_CPU_AND_MEMORY: &str = "only cpu and memory resources are mutable";

/// Validates a resize of the pod `old`.
///
/// Upstream: core.ValidatePodResize
pub(super) fn validate_pod_resize(
    pod: &FieldValue<'_>,
    old: &FieldValue<'_>,
    gates: FeatureGates,
    errors: &mut ErrorList,
) {
    let spec = pod.get("spec");
    let old_spec = old.get("spec");

    validate_qos_class_unchanged(pod, old, &spec, gates, errors);
    if !node_supports_resize(old) {
        errors.push(spec.forbidden("Pod running on node without support for resize"));
    }

    let mut munged_spec = spec.value().clone();
    if has_pod_resources(&spec) || has_pod_resources(&old_spec) {
        if !gates.is_enabled(Gate::InPlacePodLevelResourcesVerticalScaling) {
            let detail = "resize of pods with pod-level resources is forbidden when \
                          InPlacePodLevelResourcesVerticalScalingEnabled feature gate is disabled";
            errors.push(pod.forbidden(detail));
            return;
        }
        validate_pod_level_resources_resize(&spec, &old_spec, &mut munged_spec, gates, errors);
    }

    if !old.get("status.nodeAllocatableResourceClaimStatuses").is_empty() {
        forbid_resize_with_node_allocatable_claims(&spec, gates, errors);
    }

    // The rules below compare containers by their index.
    if !validate_pod_resize_container_ordering(&spec, &old_spec, errors) {
        return;
    }

    for list in ["initContainers", "containers"] {
        let containers = spec.get(list);
        let old_containers = old_spec.get(list);
        for (container, old) in containers.items().zip(old_containers.items()) {
            if list == "initContainers" && !is_resizable(&old, gates) {
                continue;
            }
            let resources = container.get("resources");
            forbid_removed_resources(&resources, &old.get("resources"), "resource", errors);
        }
    }

    for (container, old) in spec.get("containers").items().zip(old_spec.get("containers").items()) {
        let munged = drop_cpu_memory_updates(container.value(), old.value(), gates);
        if !container.with_value(&munged).is_equal(&old) {
            errors.push(spec.forbidden(ONLY_CPU_AND_MEMORY));
        }
    }

    for (container, old) in spec.get("initContainers").items().zip(old_spec.get("initContainers").items()) {
        if is_resizable(&container, gates) {
            validate_init_container_resize(&container, &old, gates, errors);
        } else if !container.is_equal(&old) {
            errors.push(spec.forbidden("resources for non-sidecar init containers are immutable"));
        }
    }

    // Without errors the changes of containers are allowed, so any difference that remains is in another field.
    if errors.is_empty() {
        for list in ["containers", "initContainers"] {
            restore_field(&mut munged_spec, old_spec.value(), list);
        }
        if !spec.with_value(&munged_spec).is_equal(&old_spec) {
            errors.push(spec.forbidden(ONLY_CPU_AND_MEMORY));
        }
    }
}

/// The quality of service class cannot change.
fn validate_qos_class_unchanged(
    pod: &FieldValue<'_>,
    old: &FieldValue<'_>,
    spec: &FieldValue<'_>,
    gates: FeatureGates,
    errors: &mut ErrorList,
) {
    let stored_class = old.get("status.qosClass").text();
    let old_class =
        if stored_class.is_empty() { quality_of_service(old.value(), gates) } else { stored_class };
    if old_class != quality_of_service(pod.value(), gates) {
        let status_class = pod.get("status.qosClass");
        let detail = "Pod QOS Class may not change as a result of resizing";
        errors.push(spec.with_value(&status_class.text().into()).invalid(detail));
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

/// Since 1.37 such pods can be resized. kube-apiserver then checks that pod-level resources cover the claims; this
/// server has no such check, and rejects the combination.
///
/// See upstream: core.validatePodLevelResourcesCoverDRA
fn forbid_resize_with_node_allocatable_claims(
    spec: &FieldValue<'_>,
    gates: FeatureGates,
    errors: &mut ErrorList,
) {
    if !UngatedChange::ResizeWithNodeAllocatableClaims.applies(gates) {
        errors.push(spec.forbidden("pods with node allocatable resource claims cannot be resized"));
    } else if has_pod_resources(spec) && gates.is_enabled(Gate::DRANodeAllocatableResources) {
        let detail = "pods with pod-level resources and node allocatable resource claims cannot be resized";
        errors.push(spec.forbidden(detail));
    }
}

/// Pod-level resources.
///
/// Upstream: core.validatePodLevelResourcesResize
fn validate_pod_level_resources_resize(
    spec: &FieldValue<'_>,
    old: &FieldValue<'_>,
    munged_spec: &mut Value,
    gates: FeatureGates,
    errors: &mut ErrorList,
) {
    let resources = spec.get("resources");
    let old_resources = old.get("resources");
    if old_resources.is_set() && !resources.is_set() {
        errors.push(resources.forbidden("pod-level resources cannot be removed"));
        return;
    }

    if old_resources.is_set() {
        forbid_removed_resources(&resources, &old_resources, "pod-level resource", errors);
    }

    *munged_spec = drop_cpu_memory_updates(munged_spec, old.value(), gates);
    let is_empty = munged_spec["resources"].as_map().is_some_and(|lists| lists.values().all(Value::is_empty));
    if !old_resources.is_set() && is_empty {
        restore_field(munged_spec, old.value(), "resources");
    }
    if !resources.with_value(&munged_spec["resources"]).is_equal(&old_resources) {
        errors.push(spec.forbidden("only cpu and memory resources are mutable at pod-level"));
    }
}

/// Containers cannot be added, removed, renamed or reordered.
///
/// Upstream: core.validatePodResizeContainerOrdering
fn validate_pod_resize_container_ordering(
    spec: &FieldValue<'_>,
    old: &FieldValue<'_>,
    errors: &mut ErrorList,
) -> bool {
    let error_count = errors.len();
    for list in ["containers", "initContainers"] {
        let containers = spec.get(list);
        let old_containers = old.get(list);
        if containers.len() != old_containers.len() {
            errors.push(containers.forbidden(format!("{list} may not be added or removed on resize")));
            continue;
        }

        for (container, old) in containers.items().zip(old_containers.list()) {
            let name = container.get("name");
            if name.text() != old.text_at(&["name"]) {
                errors.push(name.forbidden(format!("{list} may not be renamed or reordered on resize")));
            }
        }
    }
    errors.len() == error_count
}

/// Requests and limits cannot be removed.
fn forbid_removed_resources(
    resources: &FieldValue<'_>,
    old: &FieldValue<'_>,
    kind: &str,
    errors: &mut ErrorList,
) {
    for list in LISTS {
        let amounts = resources.get(list);
        let old_amounts = old.get(list);
        if old_amounts.entries().any(|(name, _)| !amounts.key(name).is_set()) {
            errors.push(amounts.forbidden(format!("{kind} {list} cannot be removed")));
        }
    }
}

/// Sidecars can always be resized, other init containers only with a gate.
fn is_resizable(init_container: &FieldValue<'_>, gates: FeatureGates) -> bool {
    gates.is_enabled(Gate::InPlacePodVerticalScalingInitContainers)
        || init_container.get("restartPolicy").text() == "Always"
}

/// Upstream: core.validateContainerResize
fn validate_init_container_resize(
    container: &FieldValue<'_>,
    old: &FieldValue<'_>,
    gates: FeatureGates,
    errors: &mut ErrorList,
) {
    let munged = drop_cpu_memory_updates(container.value(), old.value(), gates);
    if !container.with_value(&munged).is_equal(old) {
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
/// Before 1.37 it drops the claims too, like kube-apiserver's dropCPUMemoryResourcesFromContainer, so containers with
/// claims cannot be resized.
fn drop_cpu_memory_updates(owner: &Value, old: &Value, gates: FeatureGates) -> Value {
    let mut munged = owner.clone();
    if !UngatedChange::ResizeWithContainerClaims.applies(gates) {
        munged.take_at(&["resources", "claims"]);
    }

    for list in LISTS {
        let old_list = old.at(&["resources", list]);
        if owner.at(&["resources", list]).is_none_or(Value::is_null) && old_list.is_none_or(Value::is_null) {
            continue;
        }

        let Some(field) = munged.entry_at(&["resources", list]) else { continue };
        let mut amounts = field.as_map().cloned().unwrap_or_default();
        amounts.retain(|name, _| !RESIZABLE.contains(&name));
        let old_amounts = old_list.and_then(Value::as_map).into_iter().flat_map(Map::iter);
        let restored = old_amounts.filter(|(name, _)| RESIZABLE.contains(&name.as_str()));
        amounts.extend(restored.map(|(name, value)| (name.clone(), value.clone())));
        *field = amounts.into();
    }
    munged
}
