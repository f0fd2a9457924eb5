//! Updates of a Job's status, by the built-in controller or the one in `managedBy`: conditions, times and counts are
//! consistent, and a finished job stays finished.
//!
//! Each rule applies only if the update changes its fields, so that an invalid old status does not block updates.

use super::{indexes, spec};
use crate::feature_gates::{FeatureGates, Gate};
use crate::validation::apps::non_negative_each;
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue};

/// Status of `job` as an update of that of `old`.
///
/// Upstream: batch.ValidateJobStatusUpdate
pub(super) fn validate_job_status_update(
    job: &FieldValue<'_>,
    old: &FieldValue<'_>,
    gates: FeatureGates,
    errors: &mut ErrorList,
) {
    let update = StatusUpdate { spec: job.get("spec"), status: job.get("status"), old: old.get("status") };
    non_negative_each(&update.status, &["active", "succeeded", "failed", "ready", "terminating"], errors);
    validate_uncounted_pods(&update.status, errors);

    // Without other controllers, the built-in one is trusted.
    let is_strict = gates.is_enabled(Gate::JobManagedBy);
    if is_strict {
        update.validate_terminal_conditions(errors);
        update.validate_finished_job(errors);
        update.validate_indexes(errors);
        update.validate_pod_counts(errors);
    }
    update.validate_success_criteria(errors);
    if is_strict {
        update.validate_monotonic(errors);
    }
    update.validate_success_criteria_change(errors);
}

struct StatusUpdate<'a> {
    spec: FieldValue<'a>,
    status: FieldValue<'a>,
    old: FieldValue<'a>,
}

impl StatusUpdate<'_> {
    fn is_true(&self, condition: &str) -> bool {
        is_condition_true(&self.status, condition)
    }

    /// Whether the update changes one of these conditions.
    fn changes_condition(&self, conditions: &[&str]) -> bool {
        conditions.iter().any(|condition| self.is_true(condition) != is_condition_true(&self.old, condition))
    }

    fn changes_finished(&self) -> bool {
        is_job_finished(&self.status) != is_job_finished(&self.old)
    }

    fn changes(&self, members: &[&str]) -> bool {
        members.iter().any(|member| self.status.get(member).value() != self.old.get(member).value())
    }

    /// Terminal conditions and completion time.
    fn validate_terminal_conditions(&self, errors: &mut ErrorList) {
        let conditions = self.status.get("conditions");
        let start_time = self.status.get("startTime");
        let completion_time = self.status.get("completionTime");
        let is_complete = self.is_true("Complete");

        if self.changes_condition(&["Complete", "Failed"]) && is_complete && self.is_true("Failed") {
            let detail = "cannot set Complete=True and Failed=true conditions";
            errors.push(conditions.invalid_without_value(detail));
        }
        if self.changes_condition(&["Complete", "FailureTarget"])
            && is_complete
            && self.is_true("FailureTarget")
        {
            let detail = "cannot set Complete=True and FailureTarget=true conditions";
            errors.push(conditions.invalid_without_value(detail));
        }

        if self.changes_condition(&["Complete"]) || self.changes(&["completionTime"]) {
            if completion_time.is_set() && !is_complete {
                let detail = "cannot set completionTime when there is no Complete=True condition";
                errors.push(completion_time.invalid(detail));
            }
            if !completion_time.is_set() && is_complete {
                errors.push(completion_time.required("completionTime is required for Complete jobs"));
            }
        }
        if self.changes(&["startTime", "completionTime"])
            && completion_time.unix_seconds() < start_time.unix_seconds()
            && completion_time.is_set()
        {
            errors.push(completion_time.invalid("must be equal to or after `startTime`"));
        }

        if (self.changes_condition(&["Failed"]) || self.changes(&["failedIndexes"]))
            && self.is_true("Failed")
            && !self.is_true("FailureTarget")
        {
            let detail = "cannot set Failed=True condition without the FailureTarget=true condition";
            errors.push(conditions.invalid_without_value(detail));
        }
        if self.changes_condition(&["Complete", "SuccessCriteriaMet"])
            && is_complete
            && !self.is_true("SuccessCriteriaMet")
        {
            let detail = "cannot set Complete=True condition without the SuccessCriteriaMet=true condition";
            errors.push(conditions.invalid_without_value(detail));
        }
    }

    /// A finished job has a start time, and no active or uncounted pods.
    fn validate_finished_job(&self, errors: &mut ErrorList) {
        if !is_job_finished(&self.status) {
            return;
        }

        let active = self.status.get("active");
        let start_time = self.status.get("startTime");
        if (self.changes_finished() || self.changes(&["active"])) && active.int() > 0 {
            errors.push(active.invalid("active>0 is invalid for finished job"));
        }

        let completions = self.spec.get("completions");
        let has_nothing_to_do =
            self.spec.get("suspend").flag() && completions.is_set() && completions.int() == 0;
        if (self.changes_finished() || self.changes(&["startTime"]))
            && !has_nothing_to_do
            && !start_time.is_set()
        {
            errors.push(start_time.required("startTime is required for finished job"));
        }

        let uncounted = self.status.get("uncountedTerminatedPods");
        let is_empty = uncounted.get("succeeded").len() + uncounted.get("failed").len() == 0;
        if (self.changes_finished() || self.changes(&["uncountedTerminatedPods"])) && !is_empty {
            errors.push(uncounted.invalid("must be empty for finished job"));
        }
    }

    /// Completed and failed indexes are valid and do not overlap.
    fn validate_indexes(&self, errors: &mut ErrorList) {
        let completed = self.status.get("completedIndexes");
        let failed = self.status.get("failedIndexes");
        let completions = self.spec.get("completions");
        let backoff_limit_per_index = self.spec.get("backoffLimitPerIndex");
        let completed_changed = self.changes(&["completedIndexes"]);
        let failed_changed = self.changes(&["failedIndexes"]);

        let validate_format = |indexes: &FieldValue<'_>, name: &str, errors: &mut ErrorList| {
            if let Err(error) = indexes::count(indexes.text(), completions.int()) {
                errors.push(indexes.invalid(format!("error parsing {name}: {error}")));
            }
        };
        if completed_changed && completions.is_set() {
            validate_format(&completed, "completedIndexes", errors);
        }
        if failed_changed && completions.is_set() && backoff_limit_per_index.is_set() {
            validate_format(&failed, "failedIndexes", errors);
        }

        if completed_changed && !completed.is_empty() && !spec::is_indexed(&self.spec) {
            let detail = "cannot set non-empty completedIndexes when non-indexed completion mode";
            errors.push(completed.invalid(detail));
        }
        if failed_changed && failed.is_set() && !backoff_limit_per_index.is_set() {
            let detail = "cannot set non-null failedIndexes when backoffLimitPerIndex is null";
            errors.push(failed.invalid(detail));
        }

        if (completed_changed || failed_changed)
            && completions.is_set()
            && let Some(index) = indexes::first_overlap(completed.text(), failed.text(), completions.int())
        {
            errors.push(
                failed.invalid(format!("failedIndexes and completedIndexes overlap at index: {index}")),
            );
        }
    }

    fn validate_pod_counts(&self, errors: &mut ErrorList) {
        let terminating = self.status.get("terminating");
        let ready = self.status.get("ready");

        if (self.changes_finished() || self.changes(&["terminating"]))
            && is_job_finished(&self.status)
            && terminating.int() > 0
        {
            errors.push(terminating.invalid("terminating>0 is invalid for finished job"));
        }
        if self.changes(&["ready", "active"])
            && ready.is_set()
            && ready.int() > self.status.get("active").int()
        {
            errors.push(ready.invalid("cannot set more ready pods than active"));
        }
    }

    /// A job that met its success criteria does not fail.
    fn validate_success_criteria(&self, errors: &mut ErrorList) {
        let conditions = self.status.get("conditions");
        let is_met = self.is_true("SuccessCriteriaMet");

        if is_met && self.is_true("Failed") {
            let detail = "cannot set SuccessCriteriaMet=True and Failed=true conditions";
            errors.push(conditions.invalid_without_value(detail));
        }
        if is_met && self.is_true("FailureTarget") {
            let detail = "cannot set SuccessCriteriaMet=True and FailureTarget=true conditions";
            errors.push(conditions.invalid_without_value(detail));
        }
        if self.spec.get("successPolicy").is_set() && !is_met && self.is_true("Complete") {
            let detail = "cannot set Complete=True for Job with SuccessPolicy unless SuccessCriteriaMet=True";
            errors.push(conditions.invalid_without_value(detail));
        }
    }

    /// Terminal conditions and counters never go back.
    fn validate_monotonic(&self, errors: &mut ErrorList) {
        let conditions = self.status.get("conditions");
        let old = &self.old;

        for condition in ["Failed", "Complete", "FailureTarget"] {
            if is_condition_true(old, condition) && !self.is_true(condition) {
                let detail = format!("cannot disable the terminal {condition}=True condition");
                errors.push(conditions.invalid_without_value(detail));
            }
        }

        // Scaling down an indexed job removes succeeded indexes.
        let may_shrink = spec::is_indexed(&self.spec)
            && self.spec.get("completions").value() == self.spec.get("parallelism").value();
        for (count, may_shrink) in [("failed", false), ("succeeded", may_shrink)] {
            let counter = self.status.get(count);
            if !may_shrink && counter.int() < old.get(count).int() {
                errors.push(counter.invalid(format!("cannot decrease the {count} counter")));
            }
        }

        self.validate_immutable_times(errors);
    }

    fn validate_success_criteria_change(&self, errors: &mut ErrorList) {
        let conditions = self.status.get("conditions");
        let old = &self.old;

        let is_met = self.is_true("SuccessCriteriaMet");
        let was_met = is_condition_true(old, "SuccessCriteriaMet");
        if was_met && !is_met {
            let detail = "cannot disable the SuccessCriteriaMet=True condition";
            errors.push(conditions.invalid_without_value(detail));
        }
        if is_condition_true(old, "Complete") && !was_met && is_met {
            let detail = "cannot set SuccessCriteriaMet=True for Job already has Complete=true conditions";
            errors.push(conditions.invalid_without_value(detail));
        }
    }

    fn validate_immutable_times(&self, errors: &mut ErrorList) {
        let start_time = self.status.get("startTime");
        let completion_time = self.status.get("completionTime");
        if completion_time.is_set()
            && self.old.get("completionTime").is_set()
            && self.changes(&["completionTime"])
        {
            errors.push(completion_time.invalid("field is immutable"));
        }

        let resumes =
            is_condition_true(&self.old, "Suspended") && has_condition(&self.status, "Suspended", "False");
        if self.old.get("startTime").is_set()
            && self.changes(&["startTime"])
            && !resumes
            && !self.spec.get("suspend").flag()
        {
            errors.push(start_time.invalid("field is immutable for unsuspended job once set"));
        }
    }
}

/// Whether the condition of this type is true.
pub(super) fn is_condition_true(status: &FieldValue<'_>, condition: &str) -> bool {
    has_condition(status, condition, "True")
}

/// Whether the condition of this type has this status.
fn has_condition(status: &FieldValue<'_>, condition: &str, wanted: &str) -> bool {
    let conditions = status.get("conditions");
    let mut conditions = conditions.list().iter();
    conditions.any(|found| found.text_at(&["type"]) == condition && found.text_at(&["status"]) == wanted)
}

/// Whether the job is complete or failed.
fn is_job_finished(status: &FieldValue<'_>) -> bool {
    is_condition_true(status, "Complete") || is_condition_true(status, "Failed")
}

/// Terminated pods that are not counted yet: each uid is in one list, once.
///
/// Upstream: batch.validateJobStatus
fn validate_uncounted_pods(status: &FieldValue<'_>, errors: &mut ErrorList) {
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
