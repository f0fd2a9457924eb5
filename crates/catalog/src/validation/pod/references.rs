//! Downward API: fields of the pod and resources of a container, in environment variables and files.

use super::steps::{Rule, required};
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
const BYTES: [&str; 13] = ["1", "1k", "1M", "1G", "1T", "1P", "1E", "1Ki", "1Mi", "1Gi", "1Ti", "1Pi", "1Ei"];

/// Field of the pod that is in `allowed`, or a single label or annotation.
///
/// Upstream: core.validateObjectFieldSelector
pub(super) fn field(reference: &FieldValue<'_>, allowed: &[&str], errors: &mut ErrorList) {
    let version = reference.get("apiVersion");
    let path = reference.get("fieldPath");
    for member in [&version, &path] {
        if member.text().is_empty() {
            errors.push(member.required(""));
            return;
        }
    }
    let unknown = |why: &str, what: &str| path.invalid(format!("error converting fieldPath: {why}: {what}"));
    if version.text() != "v1" {
        errors.push(unknown("unsupported pod version", version.text()));
        return;
    }
    match subscripted(path.text()) {
        Some(("metadata.annotations", key)) => one_of_a_map(reference, &key.to_lowercase(), errors),
        Some(("metadata.labels", key)) => one_of_a_map(reference, key, errors),
        Some(_) => errors.push(unknown("field label does not support subscript", path.text())),
        None => {
            let field = if path.text() == "spec.host" { "spec.nodeName" } else { path.text() };
            if !FIELDS.contains(&field) {
                errors.push(unknown("field label not supported", field));
            } else if !allowed.contains(&field) {
                errors.push(path.with_value(&field.into()).not_supported(allowed));
            }
        }
    }
}

/// Splits `map['key']`.
fn subscripted(path: &str) -> Option<(&str, &str)> {
    path.strip_suffix("']")?.split_once("['").filter(|(map, _)| !map.is_empty())
}

fn one_of_a_map(reference: &FieldValue<'_>, key: &str, errors: &mut ErrorList) {
    let rule: Rule = names::qualified_name;
    errors.extend(reference.with_value(&key.into()).each_invalid(rule(key)));
}

/// Resource of a container, which files have to name.
///
/// Upstream: core.validateContainerResourceFieldSelector
pub(super) fn resource(reference: &FieldValue<'_>, in_file: bool, errors: &mut ErrorList) {
    let container = reference.get("containerName");
    let resource = reference.get("resource");
    let name = resource.text();
    let is_huge_page = name.starts_with("requests.hugepages-") || name.starts_with("limits.hugepages-");
    if in_file && container.text().is_empty() {
        required(&container, errors);
    } else if name.is_empty() {
        required(&resource, errors);
    } else if !RESOURCES.contains(&name) && !is_huge_page {
        errors.push(resource.not_supported(&RESOURCES));
    }
    divisor(&reference.get("divisor"), name, is_huge_page, errors);
}

/// Upstream: core.validateContainerResourceDivisor
fn divisor(divisor: &FieldValue<'_>, resource: &str, is_huge_page: bool, errors: &mut ErrorList) {
    let amount = quantity(divisor);
    if amount.is_zero() {
        return;
    }
    let (allowed, joint, of): (&[&str], &str, &str) = match resource {
        "limits.cpu" | "requests.cpu" => (&["1m", "1"], " and ", "cpu"),
        "limits.memory" | "requests.memory" => (&BYTES, ", ", "memory"),
        "limits.ephemeral-storage" | "requests.ephemeral-storage" => {
            (&BYTES, ", ", "local ephemeral storage")
        }
        _ if is_huge_page => (&BYTES, ", ", "hugepages"),
        _ => return,
    };
    if !allowed.contains(&amount.to_string().as_str()) {
        let values = allowed.join(joint);
        let detail = format!("only divisor's values {values} are supported with the {of} resource");
        errors.push(divisor.with_value(&Value::from(resource)).invalid(detail));
    }
}
