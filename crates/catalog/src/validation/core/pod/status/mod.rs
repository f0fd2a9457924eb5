//! Status of a pod.

mod addresses;
mod claims;
mod devices;
mod ends;
mod users;

use crate::feature_gates::{FeatureGates, Gate};
use pintle_meta::{Value, names};
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue, immutable};

/// Lists of container statuses, each with the list of the spec that it belongs to.
const STATUSES: [(&str, &str); 3] = [
    ("containerStatuses", "containers"),
    ("initContainerStatuses", "initContainers"),
    ("ephemeralContainerStatuses", "ephemeralContainers"),
];

/// Containers in these lists of a pod spec by name. Of duplicate names the first one counts.
fn containers<'a>(spec: &'a Value, lists: &[&str]) -> Lookup<&'a str, &'a Value> {
    let mut containers = Lookup::new();
    for list in lists {
        for container in spec.get(list).and_then(Value::as_list).into_iter().flat_map(|list| list.iter()) {
            containers.insert(container.text_at(&["name"]), container);
        }
    }
    containers
}

/// The status of a pod that was `old`.
///
/// Upstream: core.ValidatePodStatusUpdate
pub(super) fn status(
    pod: &FieldValue<'_>,
    old: &FieldValue<'_>,
    gates: FeatureGates,
    errors: &mut ErrorList,
) {
    let status = pod.get("status");
    let before = old.get("status");
    conditions(&status.get("conditions"), errors);
    node(pod, old, gates, errors);
    generation(&status.get("observedGeneration"), errors);
    immutable(&status.get("qosClass"), &before.get("qosClass"), errors);
    ends::terminated_containers(&status, &before, &old.get("spec"), gates, errors);
    let spec = pod.get("spec");
    claims::resource_claims(&status.get("resourceClaimStatuses"), &spec, errors);
    claims::extended_resources(&status.get("extendedResourceClaimStatus"), &spec, errors);
    claims::node_allocatable(&status, &spec, errors);
    addresses::of_pod(&status, &before, gates, errors);
    addresses::of_host(&status, &before, gates, errors);
    users::users(&status, &spec, errors);
    devices::devices(&status, &spec, errors);
    if gates.is_enabled(Gate::ImageVolumeWithDigest) {
        image_volumes(&status, errors);
    }
}

/// Upstream: core.validateVolumeStatus, core.validateImageVolumeStatus
fn image_volumes(status: &FieldValue<'_>, errors: &mut ErrorList) {
    for (statuses, _) in STATUSES {
        for container in status.get(statuses).items() {
            for mount in container.get("volumeMounts").items() {
                image_reference(&mount.get("volumeStatus"), errors);
            }
        }
    }
}

fn image_reference(volume: &FieldValue<'_>, errors: &mut ErrorList) {
    const REFERENCE_MAX: usize = 256;

    // kube-apiserver reports the Go name of the type.
    let reported = volume.error_path("imageVolumeStatus.imageRef");
    let reference = volume.get("image.imageRef").text();
    if volume.get("image").is_set() && reference.is_empty() {
        errors.push(reported.required("imageRef must not be empty"));
    } else if reference.len() > REFERENCE_MAX {
        errors.push(reported.too_long(REFERENCE_MAX));
    }
}

/// Warnings about addresses that are not canonical.
pub(super) fn warnings(pod: &FieldValue<'_>) -> Vec<String> {
    addresses::warnings(&pod.get("status"))
}

/// Upstream: core.validatePodConditions
fn conditions(conditions: &FieldValue<'_>, errors: &mut ErrorList) {
    for condition in conditions.items() {
        generation(&condition.get("observedGeneration"), errors);
        let ty = condition.get("type");
        if !matches!(ty.text(), "PodScheduled" | "Ready" | "Initialized") {
            // kube-apiserver reports the Go name of the field.
            errors.extend(
                condition
                    .error_path("Type")
                    .with_value(ty.value())
                    .each_invalid(names::qualified_name(ty.text())),
            );
        }
    }
}

fn generation(generation: &FieldValue<'_>, errors: &mut ErrorList) {
    if generation.int() < 0 {
        errors.push(generation.invalid("must be a non-negative integer"));
    }
}

/// `nodeName` is immutable here; `nominatedNodeName` can be set while the pod is not bound.
fn node(pod: &FieldValue<'_>, old: &FieldValue<'_>, gates: FeatureGates, errors: &mut ErrorList) {
    let bound = old.get("spec.nodeName");
    if pod.get("spec.nodeName").text() != bound.text() {
        errors.push(pod.get("status").error_path("nodeName").forbidden("may not be changed directly"));
    }
    let nominated = pod.get("status.nominatedNodeName");
    if nominated.text().is_empty() || nominated.text() == old.get("status.nominatedNodeName").text() {
        return;
    }
    errors.extend(nominated.each_invalid(names::dns1123_subdomain(nominated.text())));
    if !bound.text().is_empty() && gates.is_enabled(Gate::ClearingNominatedNodeNameAfterBinding) {
        errors.push(nominated.forbidden("may not be set on pods that are already bound to a node"));
    }
}
