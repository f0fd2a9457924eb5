//! Updates of a Job's status, by the built-in controller or the one in `managedBy`: conditions, times and counts are
//! consistent, and a finished job stays finished.
//!
//! Each rule applies only if the update changes its fields, so that an invalid old status does not block updates.

use super::status::{has, is_finished, is_true, uncounted_pods};
use super::{indexes, invalid_without_value, spec};
use crate::validation::apps::counts::non_negative_each;
use pintle_meta::time::Time;
use pintle_schema::validation::{ErrorList, FieldValue};

/// Status of `job` as an update of that of `old`.
///
/// Upstream: batch.ValidateJobStatusUpdate
pub(super) fn status_change(job: &FieldValue<'_>, old: &FieldValue<'_>, errors: &mut ErrorList) {
    let change = StatusUpdate { spec: job.get("spec"), status: job.get("status"), old: old.get("status") };
    non_negative_each(&change.status, &["active", "succeeded", "failed", "ready", "terminating"], errors);
    uncounted_pods(&change.status, errors);
    change.terminal_conditions(errors);
    change.finished_job(errors);
    change.indexes(errors);
    change.pod_counts(errors);
    change.success_criteria(errors);
    change.monotonic(errors);
}

struct StatusUpdate<'a> {
    spec: FieldValue<'a>,
    status: FieldValue<'a>,
    old: FieldValue<'a>,
}

impl StatusUpdate<'_> {
    fn is(&self, condition: &str) -> bool {
        is_true(&self.status, condition)
    }

    /// Whether the update changes one of these conditions.
    fn changes_condition(&self, conditions: &[&str]) -> bool {
        conditions.iter().any(|condition| self.is(condition) != is_true(&self.old, condition))
    }

    fn changes_finished(&self) -> bool {
        is_finished(&self.status) != is_finished(&self.old)
    }

    fn changes(&self, members: &[&str]) -> bool {
        members.iter().any(|member| self.status.get(member).value() != self.old.get(member).value())
    }

    /// Terminal conditions and completion time.
    fn terminal_conditions(&self, errors: &mut ErrorList) {
        let conditions = self.status.get("conditions");
        let start = self.status.get("startTime");
        let end = self.status.get("completionTime");
        let is_complete = self.is("Complete");
        if self.changes_condition(&["Complete", "Failed"]) && is_complete && self.is("Failed") {
            errors.push(invalid_without_value(
                &conditions,
                "cannot set Complete=True and Failed=true conditions",
            ));
        }
        if self.changes_condition(&["Complete", "FailureTarget"]) && is_complete && self.is("FailureTarget") {
            errors.push(invalid_without_value(
                &conditions,
                "cannot set Complete=True and FailureTarget=true conditions",
            ));
        }
        if self.changes_condition(&["Complete"]) || self.changes(&["completionTime"]) {
            if end.is_set() && !is_complete {
                let detail = "cannot set completionTime when there is no Complete=True condition";
                errors.push(end.invalid(detail));
            }
            if !end.is_set() && is_complete {
                errors.push(end.required("completionTime is required for Complete jobs"));
            }
        }
        if self.changes(&["startTime", "completionTime"]) && seconds(&end) < seconds(&start) && end.is_set() {
            errors.push(end.invalid("must be equal to or after `startTime`"));
        }
        if (self.changes_condition(&["Failed"]) || self.changes(&["failedIndexes"]))
            && self.is("Failed")
            && !self.is("FailureTarget")
        {
            let detail = "cannot set Failed=True condition without the FailureTarget=true condition";
            errors.push(invalid_without_value(&conditions, detail));
        }
        if self.changes_condition(&["Complete", "SuccessCriteriaMet"])
            && is_complete
            && !self.is("SuccessCriteriaMet")
        {
            let detail = "cannot set Complete=True condition without the SuccessCriteriaMet=true condition";
            errors.push(invalid_without_value(&conditions, detail));
        }
    }

    /// A finished job has a start time, and no active or uncounted pods.
    fn finished_job(&self, errors: &mut ErrorList) {
        if !is_finished(&self.status) {
            return;
        }
        let active = self.status.get("active");
        let start = self.status.get("startTime");
        if (self.changes_finished() || self.changes(&["active"])) && active.int() > 0 {
            errors.push(active.invalid("active>0 is invalid for finished job"));
        }
        let completions = self.spec.get("completions");
        let has_nothing_to_do =
            self.spec.get("suspend").flag() && completions.is_set() && completions.int() == 0;
        if (self.changes_finished() || self.changes(&["startTime"])) && !has_nothing_to_do && !start.is_set()
        {
            errors.push(start.required("startTime is required for finished job"));
        }
        let uncounted = self.status.get("uncountedTerminatedPods");
        let is_empty = uncounted.get("succeeded").len() + uncounted.get("failed").len() == 0;
        if (self.changes_finished() || self.changes(&["uncountedTerminatedPods"])) && !is_empty {
            errors.push(uncounted.invalid("must be empty for finished job"));
        }
    }

    /// Completed and failed indexes are valid and do not overlap.
    fn indexes(&self, errors: &mut ErrorList) {
        let completed = self.status.get("completedIndexes");
        let failed = self.status.get("failedIndexes");
        let completions = self.spec.get("completions");
        let per_index = self.spec.get("backoffLimitPerIndex");
        let new_completed = self.changes(&["completedIndexes"]);
        let new_failed = self.changes(&["failedIndexes"]);
        let readable = |indexes: &FieldValue<'_>, name: &str, errors: &mut ErrorList| {
            if let Err(error) = indexes::count(indexes.text(), completions.int()) {
                errors.push(indexes.invalid(format!("error parsing {name}: {error}")));
            }
        };
        if new_completed && completions.is_set() {
            readable(&completed, "completedIndexes", errors);
        }
        if new_failed && completions.is_set() && per_index.is_set() {
            readable(&failed, "failedIndexes", errors);
        }
        if new_completed && !completed.is_empty() && !spec::is_indexed(&self.spec) {
            let detail = "cannot set non-empty completedIndexes when non-indexed completion mode";
            errors.push(completed.invalid(detail));
        }
        if new_failed && failed.is_set() && !per_index.is_set() {
            let detail = "cannot set non-null failedIndexes when backoffLimitPerIndex is null";
            errors.push(failed.invalid(detail));
        }
        if (new_completed || new_failed) && completions.is_set() {
            let both = indexes::first_in_both(completed.text(), failed.text(), completions.int());
            errors.extend(both.map(|index| {
                failed.invalid(format!("failedIndexes and completedIndexes overlap at index: {index}"))
            }));
        }
    }

    fn pod_counts(&self, errors: &mut ErrorList) {
        let terminating = self.status.get("terminating");
        let ready = self.status.get("ready");
        if (self.changes_finished() || self.changes(&["terminating"]))
            && is_finished(&self.status)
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
    fn success_criteria(&self, errors: &mut ErrorList) {
        let conditions = self.status.get("conditions");
        let is_met = self.is("SuccessCriteriaMet");
        let mut reject_if = |condition: bool, detail: &str| {
            errors.extend(condition.then(|| invalid_without_value(&conditions, detail)));
        };
        reject_if(
            is_met && self.is("Failed"),
            "cannot set SuccessCriteriaMet=True and Failed=true conditions",
        );
        reject_if(
            is_met && self.is("FailureTarget"),
            "cannot set SuccessCriteriaMet=True and FailureTarget=true conditions",
        );
        reject_if(
            self.spec.get("successPolicy").is_set() && !is_met && self.is("Complete"),
            "cannot set Complete=True for Job with SuccessPolicy unless SuccessCriteriaMet=True",
        );
    }

    /// Terminal conditions and counters never go back.
    fn monotonic(&self, errors: &mut ErrorList) {
        let conditions = self.status.get("conditions");
        let old = &self.old;
        for condition in ["Failed", "Complete", "FailureTarget"] {
            if is_true(old, condition) && !self.is(condition) {
                let detail = format!("cannot disable the terminal {condition}=True condition");
                errors.push(invalid_without_value(&conditions, &detail));
            }
        }
        // Scaling down an indexed job removes succeeded indexes.
        let may_shrink = spec::is_indexed(&self.spec)
            && self.spec.get("completions").value() == self.spec.get("parallelism").value();
        for (count, may_shrink) in [("failed", false), ("succeeded", may_shrink)] {
            let now = self.status.get(count);
            if !may_shrink && now.int() < old.get(count).int() {
                errors.push(now.invalid(format!("cannot decrease the {count} counter")));
            }
        }
        self.immutable_times(errors);
        let is_met = self.is("SuccessCriteriaMet");
        let was_met = is_true(old, "SuccessCriteriaMet");
        if was_met && !is_met {
            errors.push(invalid_without_value(
                &conditions,
                "cannot disable the SuccessCriteriaMet=True condition",
            ));
        }
        if is_true(old, "Complete") && !was_met && is_met {
            let detail = "cannot set SuccessCriteriaMet=True for Job already has Complete=true conditions";
            errors.push(invalid_without_value(&conditions, detail));
        }
    }

    fn immutable_times(&self, errors: &mut ErrorList) {
        let start = self.status.get("startTime");
        let end = self.status.get("completionTime");
        if end.is_set() && self.old.get("completionTime").is_set() && self.changes(&["completionTime"]) {
            errors.push(end.invalid("field is immutable"));
        }
        let resumes = is_true(&self.old, "Suspended") && has(&self.status, "Suspended", "False");
        if self.old.get("startTime").is_set()
            && self.changes(&["startTime"])
            && !resumes
            && !self.spec.get("suspend").flag()
        {
            errors.push(start.invalid("field is immutable for unsuspended job once set"));
        }
    }
}

/// Unix time in seconds; `None` if there is none.
fn seconds(time: &FieldValue<'_>) -> Option<i64> {
    Time::from_value(time.value()).map(Time::unix)
}
