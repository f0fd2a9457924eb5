//! `allocatedResourcesStatus`: health of the devices that are allocated to containers.

use super::{STATUSES, containers_by_name};
use crate::feature_gates::FeatureGates;
use pintle_meta::{KubernetesVersion, Quantity, Value};
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue};

/// Bytes of a message.
const MESSAGE_MAX: usize = 1024;
/// Prefix of names that refer to a resource claim.
const CLAIM: &str = "claim:";

/// Requests in the claim for extended resources, each as the names of container, claim and request.
type ExtendedRequests<'a> = Lookup<[&'a str; 3]>;

/// Devices of all containers. Ephemeral containers have none.
///
/// Upstream: core.validateContainerStatusAllocatedResourcesStatus
/// Upstream: core.validateContainerStatusNoAllocatedResourcesStatus
pub(super) fn validate_allocated_resources_status(
    status: &FieldValue<'_>,
    spec: &FieldValue<'_>,
    gates: FeatureGates,
    errors: &mut ErrorList,
) {
    let extended = extended_requests(status.value(), spec.value(), gates);
    for (statuses, list) in STATUSES {
        let container_statuses = status.get(statuses);
        let mut containers_of_list = None;
        for container_status in container_statuses.items() {
            let resources = container_status.get("allocatedResourcesStatus");
            if resources.is_empty() {
                continue;
            }
            if list == "ephemeralContainers" {
                errors.push(resources.forbidden("must not be specified in container status"));
                continue;
            }

            let containers =
                containers_of_list.get_or_insert_with(|| containers_by_name(spec.value(), &[list]));
            let container = containers.get(container_status.get("name").text());
            for resource in resources.items() {
                validate_resource_is_requested(&resource.get("name"), container, &extended, gates, errors);
                validate_resource_health(&resource.get("resources"), errors);
            }
        }
    }
}

/// Requests for extended resources of which their containers need more than nothing. There are none before 1.37.
///
/// Upstream: core.matchesExtendedResourceClaimStatus
fn extended_requests<'a>(status: &'a Value, spec: &Value, gates: FeatureGates) -> ExtendedRequests<'a> {
    let mut requests = Lookup::new();
    let claim = &status["extendedResourceClaimStatus"];
    if claim.is_null() || gates.version() < KubernetesVersion::new(37) {
        return requests;
    }

    let claim_name = claim.text_at(&["resourceClaimName"]);
    let containers = containers_by_name(spec, &["containers", "initContainers"]);
    for mapping in claim.items_at(&["requestMappings"]) {
        let container_name = mapping.text_at(&["containerName"]);
        let Some(container) = containers.get(container_name) else { continue };

        let resource_name = mapping.text_at(&["resourceName"]);
        let amount = Quantity::from_value(&container["resources"]["requests"][resource_name]);
        if amount.is_ok_and(|amount| !amount.is_zero()) {
            requests.add([container_name, claim_name, mapping.text_at(&["requestName"])]);
        }
    }
    requests
}

/// The container requests the resource. Containers that are not in the spec are not checked.
fn validate_resource_is_requested(
    name: &FieldValue<'_>,
    container: Option<&Value>,
    extended: &ExtendedRequests<'_>,
    gates: FeatureGates,
    errors: &mut ErrorList,
) {
    let Some(container) = container else { return };
    let Some(resources) = container.get("resources") else { return };

    let Some(claim) = name.text().strip_prefix(CLAIM) else {
        if resources["requests"].get(name.text()).is_none() {
            errors.push(name.invalid("must match one of the container's resource requests"));
        }
        return;
    };

    let is_match = |candidate: &Value| match candidate.text_at(&["request"]) {
        "" => candidate.text_at(&["name"]) == claim,
        request => claim.split_once('/') == Some((candidate.text_at(&["name"]), request)),
    };
    let is_extended = claim
        .split_once('/')
        .is_some_and(|(claim, request)| extended.has([container.text_at(&["name"]), claim, request]));
    if is_extended || resources.items_at(&["claims"]).iter().any(is_match) {
        return;
    }

    let format = if gates.version() >= KubernetesVersion::new(37) {
        "as 'claim:<claimName>/<requestName>' when container.resources.claims[*].request is set \
         or 'claim:<claimName>' when it is empty"
    } else {
        "in a format 'claim:<claimName>/<request>' or 'claim:<claimName>' if request is empty"
    };
    errors.push(name.invalid(format!("must match one of the container's resource claims {format}")));
}

/// Health of each device, which is listed once.
fn validate_resource_health(devices: &FieldValue<'_>, errors: &mut ErrorList) {
    let mut seen = Lookup::new();
    for (device, value) in devices.items().zip(devices.list()) {
        let health = device.get("health");
        let message = device.get("message");

        if !matches!(health.text(), "Healthy" | "Unhealthy" | "Unknown") {
            errors.push(health.not_supported(&["Healthy", "Unhealthy", "Unknown"]));
        }
        if message.is_set() && message.text().is_empty() {
            errors.push(message.required("must be non-empty if specified"));
        } else if message.byte_len() > MESSAGE_MAX {
            errors.push(message.too_long(MESSAGE_MAX));
        }
        if !seen.add(value.text_at(&["resourceID"])) {
            errors.push(device.get("resourceID").duplicate());
        }
    }
}
