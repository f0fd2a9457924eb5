//! Conditions and uncounted pods of a Job's status.

use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue};

/// Whether the condition of this type is true.
pub(super) fn is_condition_true(status: &FieldValue<'_>, condition: &str) -> bool {
    has_condition(status, condition, "True")
}

/// Whether the condition of this type has this status.
pub(super) fn has_condition(status: &FieldValue<'_>, condition: &str, wanted: &str) -> bool {
    let conditions = status.get("conditions");
    let mut conditions = conditions.list().iter();
    conditions.any(|found| found.text_at(&["type"]) == condition && found.text_at(&["status"]) == wanted)
}

/// Whether the job is complete or failed.
pub(super) fn is_job_finished(status: &FieldValue<'_>) -> bool {
    is_condition_true(status, "Complete") || is_condition_true(status, "Failed")
}

/// Terminated pods that are not counted yet: each uid is in one list, once.
///
/// Upstream: batch.validateJobStatus
pub(super) fn validate_uncounted_pods(status: &FieldValue<'_>, errors: &mut ErrorList) {
    let uncounted = status.get("uncountedTerminatedPods");
    let mut seen = Lookup::new();
    let succeeded = uncounted.get("succeeded");
    let failed = uncounted.get("failed");

    for list in [&succeeded, &failed] {
        for uid in list.items() {
            if uid.text().is_empty() {
                errors.push(uid.invalid("must not be empty"));
            } else if !seen.add(uid.text()) {
                errors.push(uid.duplicate());
            }
        }
    }
}
