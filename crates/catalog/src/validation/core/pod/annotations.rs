//! Pod annotations that are immutable.

use super::MIRROR;
use pintle_schema::validation::{ErrorList, FieldValue};

const APP_ARMOR: &str = "container.apparmor.security.beta.kubernetes.io/";

/// Errors for changed annotations, then for new ones.
///
/// Upstream: core.ValidatePodSpecificAnnotationUpdates
pub(super) fn validate_pod_specific_annotation_updates(
    pod: &FieldValue<'_>,
    old: &FieldValue<'_>,
    errors: &mut ErrorList,
) {
    let annotations = pod.get("metadata.annotations");
    let old_annotations = old.get("metadata.annotations");
    if annotations.value() == old_annotations.value() {
        return;
    }

    for (key, old_value) in old_annotations.entries() {
        let value = annotations.key(key);
        if value.value() != old_value.value()
            && let Some(name) = description(key)
        {
            errors.push(value.forbidden(format!("may not remove or update {name}")));
        }
    }

    for (key, value) in annotations.entries() {
        if !old_annotations.key(key).is_set()
            && let Some(name) = description(key)
        {
            errors.push(value.forbidden(format!("may not add {name}")));
        }
    }
}

/// Name of the annotation in errors; `None` if it can change.
fn description(key: &str) -> Option<&'static str> {
    if key.starts_with(APP_ARMOR) {
        Some("AppArmor annotations")
    } else if key == MIRROR {
        Some("mirror pod annotation")
    } else {
        None
    }
}
