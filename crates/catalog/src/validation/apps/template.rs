//! Pod templates of workloads that keep their pods running.

use super::selector::validate_matches_template;
use crate::validation::pod::{self, PodOptions};
use pintle_meta::LabelSelector;
use pintle_schema::validation::{ErrorList, FieldValue};

/// Pod template of a ReplicaSet or Deployment.
///
/// Upstream: apps.ValidatePodTemplateSpecForReplicaSet
pub(super) fn validate_replica_set_template(
    spec: &FieldValue<'_>,
    options: &PodOptions<'_>,
    errors: &mut ErrorList,
) {
    let selector = spec.get("selector");
    let template = spec.get("template");
    match LabelSelector::from_document(selector.value()) {
        Err(_) => errors.push(selector.invalid("invalid label selector")),
        Ok(selector) => {
            validate_matches_template(&selector, &template, errors);
            pod::validate_pod_template_spec(&template, options, errors);
            validate_restart_always(&template, "ReplicaSet", errors);
        }
    }
}

/// `restartPolicy` is Always, and there is no `activeDeadlineSeconds`.
pub(super) fn validate_restart_always(template: &FieldValue<'_>, kind: &str, errors: &mut ErrorList) {
    let policy = template.get("spec.restartPolicy");
    if policy.text() != "Always" {
        errors.push(policy.not_supported(&["Always"]));
    }

    let deadline = template.get("spec.activeDeadlineSeconds");
    if deadline.is_set() {
        errors.push(deadline.forbidden(format!("activeDeadlineSeconds in {kind} is not Supported")));
    }
}
