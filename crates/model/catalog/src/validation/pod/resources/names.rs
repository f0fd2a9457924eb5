//! Resource names: standard ones, huge pages, and extended resources (`example.com/gpu`).

use pintle_meta::names;
use pintle_schema::validation::{ErrorList, FieldValue};

/// Standard resources of containers and quotas.
const STANDARD_RESOURCES: [&str; 20] = [
    "cpu",
    "memory",
    "ephemeral-storage",
    "requests.cpu",
    "requests.memory",
    "requests.ephemeral-storage",
    "limits.cpu",
    "limits.memory",
    "limits.ephemeral-storage",
    "pods",
    "resourcequotas",
    "services",
    "replicationcontrollers",
    "secrets",
    "configmaps",
    "persistentvolumeclaims",
    "storage",
    "requests.storage",
    "services.nodeports",
    "services.loadbalancers",
];

/// Standard resources whose amounts are integers.
const INTEGER_RESOURCES: [&str; 9] = [
    "pods",
    "resourcequotas",
    "services",
    "replicationcontrollers",
    "secrets",
    "configmaps",
    "persistentvolumeclaims",
    "services.nodeports",
    "services.loadbalancers",
];

const HUGE_PAGES: &str = "hugepages-";

/// Huge pages of one size: `hugepages-2Mi`.
pub(in crate::validation) fn is_huge_page(name: &str) -> bool {
    name.starts_with(HUGE_PAGES)
}

/// Page size in the name.
pub(super) fn page_size(name: &str) -> &str {
    name.strip_prefix(HUGE_PAGES).unwrap_or_default()
}

/// Whether the name has no domain or one of Kubernetes.
pub(in crate::validation) fn is_native(name: &str) -> bool {
    !name.contains('/') || name.contains("kubernetes.io/")
}

/// Extended resource, whose amounts are integers.
pub(in crate::validation) fn is_extended(name: &str) -> bool {
    !is_native(name)
        && !name.starts_with("requests.")
        && names::qualified_name(name).is_empty()
        // Quotas have the prefix `requests.`.
        && names::qualified_name(&format!("requests.{name}")).is_empty()
}

/// Whether amounts of the resource are integers.
pub(super) fn is_integer(name: &str) -> bool {
    INTEGER_RESOURCES.contains(&name) || is_extended(name)
}

/// Whether the limit can be higher than the request.
pub(in crate::validation) fn is_overcommit_allowed(name: &str) -> bool {
    is_native(name) && !is_huge_page(name)
}

/// Resource `name` at the path of `field`. Returns whether it is valid.
///
/// Upstream: core.validateResourceName
pub(in crate::validation) fn validate_resource_name(
    name: &str,
    field: &FieldValue<'_>,
    errors: &mut ErrorList,
) -> bool {
    let error_count = errors.len();
    errors.extend(field.with_value(&name.into()).each_invalid(names::qualified_name(name)));

    let is_standard =
        || STANDARD_RESOURCES.contains(&name) || is_huge_page(name.strip_prefix("requests.").unwrap_or(name));
    if errors.len() == error_count && !name.contains('/') && !is_standard() {
        let detail = "must be a standard resource type or fully qualified";
        errors.push(field.with_value(&name.into()).invalid(detail));
    }

    errors.len() == error_count
}

/// Resource of containers.
///
/// Upstream: core.validateContainerResourceName
pub(in crate::validation) fn validate_container_resource_name(
    name: &str,
    field: &FieldValue<'_>,
    errors: &mut ErrorList,
) {
    if matches!(name, "cpu" | "memory" | "ephemeral-storage") {
        return;
    }

    validate_resource_name(name, field, errors);
    let has_domain = name.contains('/');
    let detail = if !has_domain && !is_huge_page(name) {
        "must be a standard resource for containers"
    } else if has_domain && !is_native(name) && !is_extended(name) {
        "doesn't follow extended resource name standard"
    } else {
        return;
    };
    errors.push(field.with_value(&name.into()).invalid(detail));
}

/// Resource of pods as a whole.
///
/// Upstream: core.validatePodResourceName
pub(super) fn validate_pod_resource_name(name: &str, field: &FieldValue<'_>, errors: &mut ErrorList) {
    if matches!(name, "cpu" | "memory") {
        return;
    }

    let is_valid = validate_resource_name(name, field, errors);
    if is_valid && !is_huge_page(name) {
        errors.push(field.with_value(&name.into()).not_supported(&["cpu", "hugepages-", "memory"]));
    }
}
