//! Warnings of workloads: names that are not DNS labels, and those of the pod template.

use crate::validation::pod;
use pintle_meta::{Object, names};
use pintle_schema::validation::FieldValue;

/// Warning about a name that pod names and hostnames are made of.
pub(in crate::validation) fn name_warning(object: &FieldValue<'_>) -> Option<String> {
    let messages = names::dns1123_label(object.value().name());
    if messages.is_empty() {
        return None;
    }
    Some(format!(
        "metadata.name: this is used in Pod names and hostnames, which can result in surprising behavior; a DNS label is recommended: [{}]",
        messages.join(" ")
    ))
}

/// Whether the object is new, or its generation changed.
pub(in crate::validation) fn is_new_generation(
    object: &FieldValue<'_>,
    old: Option<&FieldValue<'_>>,
) -> bool {
    old.is_none_or(|old| old.value().generation() != object.value().generation())
}

/// Warnings of a workload with a pod template at `path`.
pub(in crate::validation) fn workload_warnings(
    object: &FieldValue<'_>,
    path: &str,
    old: Option<&FieldValue<'_>>,
) -> Vec<String> {
    let mut warnings = Vec::new();
    if old.is_none() {
        warnings.extend(name_warning(object));
    }
    warnings.extend(template_warnings(object, path, old));
    warnings
}

/// Warnings of the pod template at `path`.
pub(in crate::validation) fn template_warnings(
    object: &FieldValue<'_>,
    path: &str,
    old: Option<&FieldValue<'_>>,
) -> Vec<String> {
    if is_new_generation(object, old) {
        pod::warnings_for_pod_template(&object.get(path))
    } else {
        Vec::new()
    }
}
