//! Pod annotations that are immutable.

use super::MIRROR;
use pintle_schema::validation::{ErrorList, FieldValue};

const APP_ARMOR: &str = "container.apparmor.security.beta.kubernetes.io/";

/// Errors for changed annotations, then for new ones.
///
/// Upstream: core.ValidatePodSpecificAnnotationUpdates
pub(super) fn changed(pod: &FieldValue<'_>, old: &FieldValue<'_>, errors: &mut ErrorList) {
    let now = pod.get("metadata.annotations");
    let before = old.get("metadata.annotations");
    if now.value() == before.value() {
        return;
    }
    for (key, value) in before.entries() {
        let new = now.key(key);
        if new.value() != value.value() {
            errors.extend(
                description(key).map(|what| new.forbidden(format!("may not remove or update {what}"))),
            );
        }
    }
    for (key, value) in now.entries().filter(|(key, _)| !before.key(key).is_set()) {
        errors.extend(description(key).map(|what| value.forbidden(format!("may not add {what}"))));
    }
}

/// Name of the annotation in errors; `None` if it can change.
fn description(key: &str) -> Option<&'static str> {
    if key.starts_with(APP_ARMOR) {
        Some("AppArmor annotations")
    } else {
        (key == MIRROR).then_some("mirror pod annotation")
    }
}
