//! `allocatedResourcesStatus`: health of the devices that are allocated to containers.

use super::{STATUSES, containers_by_name};
use pintle_meta::{Map, Value};
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue};

/// Bytes of a message.
const MESSAGE_MAX: usize = 1024;
/// Prefix of names that refer to a resource claim.
const CLAIM: &str = "claim:";

/// Devices of all containers. Ephemeral containers have none.
///
/// Upstream: core.validateContainerStatusAllocatedResourcesStatus
/// Upstream: core.validateContainerStatusNoAllocatedResourcesStatus
pub(super) fn validate_allocated_resources_status(
    status: &FieldValue<'_>,
    spec: &FieldValue<'_>,
    errors: &mut ErrorList,
) {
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
                validate_resource_is_requested(&resource.get("name"), container, errors);
                validate_resource_health(&resource.get("resources"), errors);
            }
        }
    }
}

/// The container requests the resource. Containers that are not in the spec are not checked.
fn validate_resource_is_requested(name: &FieldValue<'_>, container: Option<&Value>, errors: &mut ErrorList) {
    let Some(resources) = container.and_then(|container| container.get("resources")) else { return };

    let (is_requested, detail) = match name.text().strip_prefix(CLAIM) {
        Some(claim) => {
            let claims = resources.get("claims").and_then(Value::as_list);
            let is_match = |candidate: &Value| match candidate.text_at(&["request"]) {
                "" => candidate.text_at(&["name"]) == claim,
                request => claim.split_once('/') == Some((candidate.text_at(&["name"]), request)),
            };
            let detail = "must match one of the container's resource claims in a format 'claim:<claimName>/<request>' or 'claim:<claimName>' if request is empty";
            (claims.is_some_and(|claims| claims.iter().any(is_match)), detail)
        }
        None => {
            let requests = resources.get("requests").and_then(Value::as_map);
            let detail = "must match one of the container's resource requests";
            (requests.is_some_and(|requests: &Map| requests.contains_key(name.text())), detail)
        }
    };

    if !is_requested {
        errors.push(name.invalid(detail));
    }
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
