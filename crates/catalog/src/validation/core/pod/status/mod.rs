//! Status of a pod.

mod addresses;
mod claims;
mod devices;
mod ends;
mod users;

use crate::feature_gates::{FeatureGates, Gate};
use crate::validation::core::volume_health::validate_pod_volume_health;
use pintle_meta::{Value, names};
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue, validate_immutable_field};

/// Lists of container statuses, each with the list of the spec that it belongs to.
const STATUSES: [(&str, &str); 3] = [
    ("containerStatuses", "containers"),
    ("initContainerStatuses", "initContainers"),
    ("ephemeralContainerStatuses", "ephemeralContainers"),
];

/// Containers in these lists of a pod spec by name. Of duplicate names the first one counts.
fn containers_by_name<'a>(spec: &'a Value, lists: &[&str]) -> Lookup<&'a str, &'a Value> {
    let mut containers = Lookup::new();
    for list in lists {
        for container in spec.items_at(&[list]) {
            containers.insert(container.text_at(&["name"]), container);
        }
    }
    containers
}

/// Validates an update of the status of the pod `old`.
///
/// Upstream: core.ValidatePodStatusUpdate
pub(super) fn validate_pod_status_update(
    pod: &FieldValue<'_>,
    old: &FieldValue<'_>,
    gates: FeatureGates,
    errors: &mut ErrorList,
) {
    let status = pod.get("status");
    let old_status = old.get("status");

    validate_pod_conditions(&status.get("conditions"), errors);
    validate_node_names(pod, old, gates, errors);
    validate_observed_generation(&status.get("observedGeneration"), errors);
    validate_immutable_field(&status.get("qosClass"), &old_status.get("qosClass"), errors);
    ends::validate_container_state_transitions(&status, &old_status, &old.get("spec"), gates, errors);

    let spec = pod.get("spec");
    claims::validate_pod_resource_claim_statuses(&status.get("resourceClaimStatuses"), &spec, errors);
    claims::validate_pod_extended_resource_claim_status(
        &status.get("extendedResourceClaimStatus"),
        &spec,
        errors,
    );
    claims::validate_node_allocatable_resource_claim_status(&status, &spec, gates, errors);
    validate_pod_volume_health(&status.get("volumeHealth"), &spec, errors);

    addresses::validate_pod_ips(&status, &old_status, gates, errors);
    addresses::validate_host_ips(&status, &old_status, gates, errors);

    users::validate_container_status_users(&status, &spec, gates, errors);
    devices::validate_allocated_resources_status(&status, &spec, gates, errors);
    if gates.is_enabled(Gate::ImageVolumeWithDigest) {
        validate_volume_statuses(&status, errors);
    }
}

/// Upstream: core.validateVolumeStatus, core.validateImageVolumeStatus
fn validate_volume_statuses(status: &FieldValue<'_>, errors: &mut ErrorList) {
    for (statuses, _) in STATUSES {
        for container in status.get(statuses).items() {
            for mount in container.get("volumeMounts").items() {
                validate_image_volume_status(&mount.get("volumeStatus"), errors);
            }
        }
    }
}

fn validate_image_volume_status(volume: &FieldValue<'_>, errors: &mut ErrorList) {
    const REFERENCE_MAX: usize = 256;

    // kube-apiserver reports the Go name of the type.
    let error_path = volume.error_path("imageVolumeStatus.imageRef");
    let reference = volume.get("image.imageRef").text();
    if volume.get("image").is_set() && reference.is_empty() {
        errors.push(error_path.required("imageRef must not be empty"));
    } else if reference.len() > REFERENCE_MAX {
        errors.push(error_path.too_long(REFERENCE_MAX));
    }
}

/// Warnings about addresses that are not canonical.
pub(super) fn warnings(pod: &FieldValue<'_>) -> Vec<String> {
    addresses::address_warnings(&pod.get("status"))
}

/// Upstream: core.validatePodConditions
fn validate_pod_conditions(conditions: &FieldValue<'_>, errors: &mut ErrorList) {
    for condition in conditions.items() {
        validate_observed_generation(&condition.get("observedGeneration"), errors);

        let condition_type = condition.get("type");
        if !matches!(condition_type.text(), "PodScheduled" | "Ready" | "Initialized") {
            // kube-apiserver reports the Go name of the field.
            let error_path = condition.error_path("Type");
            let messages = names::qualified_name(condition_type.text());
            errors.extend(error_path.with_value(condition_type.value()).each_invalid(messages));
        }
    }
}

fn validate_observed_generation(generation: &FieldValue<'_>, errors: &mut ErrorList) {
    if generation.int() < 0 {
        errors.push(generation.invalid("must be a non-negative integer"));
    }
}

/// `nodeName` is immutable here; `nominatedNodeName` can be set while the pod is not bound.
fn validate_node_names(
    pod: &FieldValue<'_>,
    old: &FieldValue<'_>,
    gates: FeatureGates,
    errors: &mut ErrorList,
) {
    let old_node_name = old.get("spec.nodeName");
    if pod.get("spec.nodeName").text() != old_node_name.text() {
        errors.push(pod.get("status").error_path("nodeName").forbidden("may not be changed directly"));
    }

    let nominated = pod.get("status.nominatedNodeName");
    if nominated.text().is_empty() || nominated.text() == old.get("status.nominatedNodeName").text() {
        return;
    }

    errors.extend(nominated.each_invalid(names::dns1123_subdomain(nominated.text())));
    if !old_node_name.text().is_empty() && gates.is_enabled(Gate::ClearingNominatedNodeNameAfterBinding) {
        errors.push(nominated.forbidden("may not be set on pods that are already bound to a node"));
    }
}
