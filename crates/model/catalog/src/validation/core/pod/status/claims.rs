//! Resource claims of a pod, and the health of the devices that are allocated to containers
//! (`allocatedResourcesStatus`).

use super::{STATUSES, containers_by_name};
use crate::feature_gates::FeatureGates;
use crate::validation::declarative::unique;
use crate::validation::field_rules::{required_name, validate_enum};
use crate::validation::pod::{is_huge_page, is_native};
use pintle_meta::{Quantity, UngatedChange, Value, names};
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue, quantity};

/// Fields that identify a request mapping.
const MAPPING_KEY: [&str; 3] = ["containerName", "resourceName", "requestName"];

const UNKNOWN_CLAIM: &str = "no mapping found in pod reference";
const NOT_NODE_ALLOCATABLE: &str = "must be a node allocatable resource name";

/// `resourceClaimStatuses`: at most one for each claim in the spec.
///
/// Upstream: core.validatePodResourceClaimStatuses
pub(super) fn validate_pod_resource_claim_statuses(
    statuses: &FieldValue<'_>,
    spec: &FieldValue<'_>,
    errors: &mut ErrorList,
) {
    if statuses.is_empty() {
        return;
    }

    let claims = spec.get("resourceClaims");
    let claims = Lookup::of(claims.list().iter().map(|claim| claim.text_at(&["name"])));
    let mut seen = Lookup::new();
    for (status, value) in statuses.items().zip(statuses.list()) {
        let name = status.get("name");
        let claim = status.get("resourceClaimName");

        if !claims.has(name.text()) {
            errors.push(name.invalid("must match the name of an entry in `spec.resourceClaims`"));
        }
        if !seen.add(value.text_at(&["name"])) {
            errors.push(name.duplicate());
        }
        if claim.is_set() {
            errors.extend(claim.each_invalid(names::dns1123_subdomain(claim.text())));
        }
    }
}

/// `extendedResourceClaimStatus`: the claim that was created for extended resources of containers.
///
/// Upstream: core.validatePodExtendedResourceClaimStatus
pub(super) fn validate_pod_extended_resource_claim_status(
    status: &FieldValue<'_>,
    spec: &FieldValue<'_>,
    errors: &mut ErrorList,
) {
    if !status.is_set() {
        return;
    }

    let mappings = status.get("requestMappings");
    if mappings.is_empty() {
        errors.push(mappings.required("at least one request mapping is required"));
    }

    let containers = containers_by_name(spec.value(), &["containers", "initContainers"]);
    let mut seen = Lookup::new();
    for (mapping, value) in mappings.items().zip(mappings.list()) {
        validate_request_mapping(&mapping, &containers, errors);

        let request = mapping.get("requestName");
        // kube-apiserver reports this path without the mapping.
        let error_path = status.error_path("requestName");
        let messages = names::dns1123_label(request.text());
        errors.extend(error_path.with_value(request.value()).each_invalid(messages));

        if !seen.add(MAPPING_KEY.map(|member| value.text_at(&[member]))) {
            errors.extend(MAPPING_KEY.iter().map(|member| mapping.get(member).duplicate()));
        }
    }

    required_name(&status.get("resourceClaimName"), names::dns1123_subdomain, errors);
}

/// `nodeAllocatableResourceClaimStatuses`: resources of the node that claims of the pod consume.
///
/// Upstream: core.validateNodeAllocatableResourceClaimStatus
pub(super) fn validate_node_allocatable_resource_claim_status(
    status: &FieldValue<'_>,
    spec: &FieldValue<'_>,
    gates: FeatureGates,
    errors: &mut ErrorList,
) {
    let consumers = status.get("nodeAllocatableResourceClaimStatuses");
    if consumers.is_empty() {
        return;
    }

    let named = spec.value().items_at(&["resourceClaims"]);
    let generated = status.value().items_at(&["resourceClaimStatuses"]);
    let claims =
        Lookup::of(named.iter().chain(generated).filter_map(|claim| claim["resourceClaimName"].as_str()));

    if UngatedChange::NodeAllocatableResourcesHaveOverhead.applies(gates) {
        unique(&consumers, "resourceClaimName", errors);
        consumers.items().for_each(|consumer| validate_mapping_and_overhead(&consumer, &claims, errors));
    } else {
        consumers.items().for_each(|consumer| validate_consumed_resources(&consumer, &claims, errors));
    }
}

/// One claim since 1.37: the resources that its devices are, and those that they need besides.
///
/// Upstream: core.validateNodeAllocatableMappedResources, core.validateNodeAllocatableOverheadResources
fn validate_mapping_and_overhead(consumer: &FieldValue<'_>, claims: &Lookup<&str>, errors: &mut ErrorList) {
    let claim = consumer.get("resourceClaimName");
    if claim.is_empty() {
        errors.push(claim.required(""));
    } else if !claims.has(claim.text()) {
        errors.push(claim.invalid(UNKNOWN_CLAIM));
    }
    unique(&consumer.get("containers"), "", errors);

    let mapping = consumer.get("mapping");
    unique(&mapping, "name", errors);
    for item in mapping.items() {
        validate_node_allocatable_name(&item.get("name"), errors);

        let amount = item.get("quantity");
        if !amount.is_set() {
            errors.push(amount.required(""));
        }
        forbid_negative(&amount, errors);
    }

    let overhead = consumer.get("overhead");
    unique(&overhead, "name", errors);
    for item in overhead.items() {
        validate_node_allocatable_name(&item.get("name"), errors);

        let per_pod = item.get("perPod");
        let per_container = item.get("perContainer");
        if !per_pod.is_set() && !per_container.is_set() {
            errors.push(
                item.with_value(&"".into()).invalid("at least one of perPod or perContainer must be set"),
            );
        }
        forbid_negative(&per_pod, errors);
        forbid_negative(&per_container, errors);
    }
}

/// One claim before 1.37.
fn validate_consumed_resources(consumer: &FieldValue<'_>, claims: &Lookup<&str>, errors: &mut ErrorList) {
    let claim = consumer.get("resourceClaimName");
    if claim.is_empty() {
        errors.push(claim.required("must not be empty"));
    }
    if !claims.has(claim.text()) {
        errors.push(claim.invalid(UNKNOWN_CLAIM));
    }

    let resources = consumer.get("resources");
    for list in [consumer.get("containers"), resources] {
        if list.is_empty() {
            errors.push(list.required("must not be empty"));
        }
    }
    for (name, amount) in resources.entries() {
        if !is_native(name) {
            errors.push(amount.with_value(&name.into()).invalid(NOT_NODE_ALLOCATABLE));
        }
        forbid_negative(&amount, errors);
    }
}

/// See upstream: core/helper.IsNodeAllocatableResourceName
fn validate_node_allocatable_name(name: &FieldValue<'_>, errors: &mut ErrorList) {
    if !matches!(name.text(), "cpu" | "memory") && !is_huge_page(name.text()) {
        errors.push(name.invalid(NOT_NODE_ALLOCATABLE));
    }
}

fn forbid_negative(amount: &FieldValue<'_>, errors: &mut ErrorList) {
    if quantity(amount).sign() < 0 {
        errors.push(amount.invalid("must be non-negative"));
    }
}

/// A container in the spec requests the resource.
fn validate_request_mapping(
    mapping: &FieldValue<'_>,
    containers: &Lookup<&str, &Value>,
    errors: &mut ErrorList,
) {
    let container_name = mapping.get("containerName");
    let resource = mapping.get("resourceName");
    let Some(container) = containers.get(container_name.text()) else {
        let detail = "must match the name of an entry in spec.initContainers.name or spec.containers.name";
        errors.push(container_name.invalid(detail));
        return;
    };

    if container.at(&["resources", "requests", resource.text()]).is_none() {
        errors.push(resource.invalid("must match the extended resource name of an entry in spec.initContainers.resources.requests or spec.containers.resources.requests"));
    }
}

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
    if claim.is_null() || !UngatedChange::HealthOfExtendedResourceClaims.applies(gates) {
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

    let format = if UngatedChange::ClaimHealthErrorExplainsRequests.applies(gates) {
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

        validate_enum(&health, &["Healthy", "Unhealthy", "Unknown"], errors);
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
