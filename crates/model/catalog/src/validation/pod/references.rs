//! Downward API: fields of the pod and resources of a container, in environment variables and files.

use crate::validation::field_rules::required;
use pintle_meta::{Value, names};
use pintle_schema::validation::{ErrorList, FieldValue, quantity};

/// Fields that are supported anywhere.
const FIELDS: [&str; 14] = [
    "metadata.annotations",
    "metadata.labels",
    "metadata.name",
    "metadata.namespace",
    "metadata.uid",
    "spec.nodeName",
    "spec.restartPolicy",
    "spec.schedulerName",
    "spec.serviceAccountName",
    "status.hostIP",
    "status.hostIPs",
    "status.phase",
    "status.podIP",
    "status.podIPs",
];

/// Resources, apart from huge pages.
const RESOURCES: [&str; 6] = [
    "limits.cpu",
    "limits.ephemeral-storage",
    "limits.memory",
    "requests.cpu",
    "requests.ephemeral-storage",
    "requests.memory",
];

/// Divisors of amounts in bytes.
const BYTE_DIVISORS: [&str; 13] =
    ["1", "1k", "1M", "1G", "1T", "1P", "1E", "1Ki", "1Mi", "1Gi", "1Ti", "1Pi", "1Ei"];

/// Field of the pod that is in `allowed`, or a single label or annotation.
///
/// Upstream: core.validateObjectFieldSelector
pub(super) fn validate_object_field_selector(
    reference: &FieldValue<'_>,
    allowed: &[&str],
    errors: &mut ErrorList,
) {
    let version = reference.get("apiVersion");
    let path = reference.get("fieldPath");
    for member in [&version, &path] {
        if member.text().is_empty() {
            errors.push(member.required(""));
            return;
        }
    }

    let conversion_error = |reason: &str, subject: &str| {
        path.invalid(format!("error converting fieldPath: {reason}: {subject}"))
    };
    if version.text() != "v1" {
        errors.push(conversion_error("unsupported pod version", version.text()));
        return;
    }

    match split_subscripted_path(path.text()) {
        Some(("metadata.annotations", key)) => validate_subscript(reference, &key.to_lowercase(), errors),
        Some(("metadata.labels", key)) => validate_subscript(reference, key, errors),
        Some(_) => errors.push(conversion_error("field label does not support subscript", path.text())),
        None => {
            let field = if path.text() == "spec.host" { "spec.nodeName" } else { path.text() };
            if !FIELDS.contains(&field) {
                errors.push(conversion_error("field label not supported", field));
            } else if !allowed.contains(&field) {
                errors.push(path.with_value(&field.into()).not_supported(allowed));
            }
        }
    }
}

/// Splits `map['key']`.
fn split_subscripted_path(path: &str) -> Option<(&str, &str)> {
    path.strip_suffix("']")?.split_once("['").filter(|(map, _)| !map.is_empty())
}

fn validate_subscript(reference: &FieldValue<'_>, key: &str, errors: &mut ErrorList) {
    errors.extend(reference.with_value(&key.into()).each_invalid(names::qualified_name(key)));
}

/// Resource of a container, which files have to name.
///
/// Upstream: core.validateContainerResourceFieldSelector
pub(super) fn validate_container_resource_field_selector(
    reference: &FieldValue<'_>,
    in_volume: bool,
    errors: &mut ErrorList,
) {
    let container = reference.get("containerName");
    let resource = reference.get("resource");
    let name = resource.text();
    let is_huge_page = name.starts_with("requests.hugepages-") || name.starts_with("limits.hugepages-");

    if in_volume && container.text().is_empty() {
        required(&container, errors);
    } else if name.is_empty() {
        required(&resource, errors);
    } else if !RESOURCES.contains(&name) && !is_huge_page {
        errors.push(resource.not_supported(&RESOURCES));
    }

    validate_container_resource_divisor(&reference.get("divisor"), name, is_huge_page, errors);
}

/// Upstream: core.validateContainerResourceDivisor
fn validate_container_resource_divisor(
    divisor: &FieldValue<'_>,
    resource: &str,
    is_huge_page: bool,
    errors: &mut ErrorList,
) {
    let amount = quantity(divisor);
    if amount.is_zero() {
        return;
    }

    let (allowed, separator, resource_name): (&[&str], &str, &str) = match resource {
        "limits.cpu" | "requests.cpu" => (&["1m", "1"], " and ", "cpu"),
        "limits.memory" | "requests.memory" => (&BYTE_DIVISORS, ", ", "memory"),
        "limits.ephemeral-storage" | "requests.ephemeral-storage" => {
            (&BYTE_DIVISORS, ", ", "local ephemeral storage")
        }
        _ if is_huge_page => (&BYTE_DIVISORS, ", ", "hugepages"),
        _ => return,
    };

    if !allowed.contains(&amount.to_string().as_str()) {
        let values = allowed.join(separator);
        let detail =
            format!("only divisor's values {values} are supported with the {resource_name} resource");
        errors.push(divisor.with_value(&Value::from(resource)).invalid(detail));
    }
}
