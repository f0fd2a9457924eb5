//! Labels that the server generates for the pods of a Job, and the selector for them.

use pintle_meta::{LabelSelector, Object};
use pintle_schema::validation::{ErrorList, FieldValue};

/// Legacy and current labels, each for the uid and for the name of the job.
const LABELS: [[&str; 2]; 2] =
    [["controller-uid", "job-name"], ["batch.kubernetes.io/controller-uid", "batch.kubernetes.io/job-name"]];

/// Whether the job has the labels with the prefix `batch.kubernetes.io/`. Jobs created before v1.27 have not.
pub(super) fn has_prefixed_labels(job: &FieldValue<'_>) -> bool {
    let labels = job.get("spec.template.metadata.labels");
    LABELS[1].iter().all(|label| labels.value().get(label).is_some())
}

/// Whether a new job has no labels but those that were generated for its pods. kube-apiserver copies them after
/// validation.
pub(super) fn has_only_generated_labels(job: &FieldValue<'_>) -> bool {
    let job_labels = job.get("metadata.labels");
    let pod_labels = job.get("spec.template.metadata.labels");
    let is_generated = |key: &str| LABELS.iter().flatten().any(|label| *label == key);
    job_labels.value() == pod_labels.value() && job_labels.entries().all(|(key, _)| is_generated(key))
}

/// Generated labels and the selector for them. Jobs with `manualSelector` have their own.
///
/// Upstream: batch.validateGeneratedSelector
pub(super) fn validate_generated_selector(job: &FieldValue<'_>, prefixed: bool, errors: &mut ErrorList) {
    let selector = job.get("spec.selector");
    if job.get("spec.manualSelector").flag() || !selector.is_set() {
        return;
    }

    let uid = job.value().uid();
    let name = job.value().name();
    if uid.is_empty() {
        errors.push(job.get("metadata.uid").required(""));
    }

    let generated = &LABELS[..if prefixed { 2 } else { 1 }];
    let labels = job.get("spec.template.metadata.labels");
    for [uid_label, name_label] in generated {
        validate_has_label(&labels, uid_label, uid, errors);
        validate_has_label(&labels, name_label, name, errors);
    }

    let value_of = |key: &str| {
        generated.iter().find_map(|[uid_label, name_label]| match key {
            key if key == *uid_label => Some(uid),
            key if key == *name_label => Some(name),
            _ => None,
        })
    };
    if LabelSelector::from_document(selector.value()).is_ok_and(|parsed| !parsed.matches_by(value_of)) {
        errors.push(selector.invalid("`selector` not auto-generated"));
    }
}

/// Upstream: core.ValidateHasLabel
fn validate_has_label(labels: &FieldValue<'_>, key: &str, value: &str, errors: &mut ErrorList) {
    let label = labels.key(key);
    match label.value().as_str() {
        Some(found) if found == value => {}
        // kube-apiserver shows all labels.
        Some(_) => errors.push(label.with_value(labels.value()).invalid(format!("must be '{value}'"))),
        None => errors.push(label.required(format!("must be '{value}'"))),
    }
}
