//! Ephemeral containers, which have fewer fields than others.

use super::{PodContext, common};
use crate::validation::pod::steps::container_names;
use pintle_schema::validation::{ErrorList, FieldValue};

/// Fields that ephemeral containers cannot set.
const UNSUPPORTED: [&str; 9] = [
    "ports",
    "resources",
    "resizePolicy",
    "restartPolicy",
    "restartPolicyRules",
    "livenessProbe",
    "readinessProbe",
    "startupProbe",
    "lifecycle",
];
const UNSUPPORTED_DETAIL: &str = "cannot be set for an Ephemeral Container";

/// `ephemeralContainers`.
///
/// Upstream: core.validateEphemeralContainers, core.validateFieldAllowList
pub(in crate::validation::pod) fn validate_ephemeral_containers(
    context: &PodContext<'_>,
    errors: &mut ErrorList,
) {
    let containers = context.spec.get("ephemeralContainers");
    if containers.is_empty() {
        return;
    }

    let targets = container_names(context.spec.value(), &["containers", "initContainers"]);
    // A target cannot be ephemeral, but names are unique across all kinds of containers.
    let mut names = container_names(context.spec.value(), &["containers", "initContainers"]);
    for (container, value) in containers.items().zip(containers.list()) {
        common::validate_container_common(&container, context, errors);
        validate_container_only_for_pod(&container, errors);

        if !names.add(value.text_at(&["name"])) {
            errors.push(container.get("name").duplicate());
        }

        let target = container.get("targetContainerName");
        if !target.text().is_empty() && !targets.has(target.text()) {
            errors.push(target.not_found());
        }

        for name in UNSUPPORTED {
            let member = container.get(name);
            // `resources` is always set, but may be empty.
            let is_used = if name == "resources" { !member.is_empty() } else { member.is_set() };
            if is_used {
                errors.push(member.forbidden(UNSUPPORTED_DETAIL));
            }
        }

        // Sub-paths are bind mounts, which are not cleaned up until the pod exits.
        for mount in container.get("volumeMounts").items() {
            for sub_path in [mount.get("subPath"), mount.get("subPathExpr")] {
                if !sub_path.is_empty() {
                    errors.push(sub_path.forbidden(UNSUPPORTED_DETAIL));
                }
            }
        }
    }
}

/// Image of a container in a pod. Templates may have spaces around it.
///
/// Upstream: core.validateContainersOnlyForPod, core.validateContainerOnlyForPod
pub(in crate::validation) fn validate_container_only_for_pod(
    container: &FieldValue<'_>,
    errors: &mut ErrorList,
) {
    let image = container.get("image");
    if image.text().trim().len() != image.text().len() {
        errors.push(image.invalid("must not have leading or trailing whitespace"));
    }
}
