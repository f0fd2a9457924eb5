//! CronJob.

mod schedule;

use super::job::{job_warnings, validate_job_spec, validate_scheduling_update};
use crate::validation::apps::name_warning;
use crate::validation::field_rules::required_enum;
use crate::validation::pod::PodOptions;
use pintle_meta::Object;
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, validate_nonnegative_field, validate_object_meta,
    validate_object_meta_update,
};

/// Bytes of a name: the controller appends `-` and a timestamp of ten digits to it.
const NAME_MAX: usize = 52;

/// batch CronJob.
#[derive(Debug)]
pub(super) struct CronJob;

impl Validation for CronJob {
    /// Upstream: batch.ValidateCronJobCreate
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        validate_object_meta(object, ctx, errors);
        validate_cron_job_spec(&object.get("spec"), None, &PodOptions::new(ctx, None), errors);

        if object.value().name().len() > NAME_MAX {
            let detail = format!("must be no more than {NAME_MAX} characters");
            errors.push(object.get("metadata.name").invalid(detail));
        }
    }

    /// Upstream: batch.ValidateCronJobUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        if ctx.subresource == "status" {
            return;
        }

        validate_object_meta_update(object, old, errors);
        let options = PodOptions::new(ctx, Some(&old.get("spec.jobTemplate.spec.template.spec")));
        validate_cron_job_spec(&object.get("spec"), Some(&old.get("spec")), &options, errors);

        let job_spec = object.get("spec.jobTemplate.spec");
        validate_scheduling_update(&job_spec, &old.get("spec.jobTemplate.spec"), errors);
    }

    fn warnings(&self, object: &FieldValue<'_>, old: Option<&FieldValue<'_>>) -> Vec<String> {
        let mut warnings = Vec::new();
        if old.is_none() {
            warnings.extend(name_warning(object));
        }
        warnings.extend(job_warnings(object, "spec.jobTemplate.spec", old));

        if old.is_some() && object.get("spec.schedule").text().contains("TZ") {
            // kube-apiserver repeats `spec` in this path.
            warnings.push("cannot use TZ or CRON_TZ in spec.spec.schedule, use timeZone instead, see https://kubernetes.io/docs/concepts/workloads/controllers/cron-jobs/ for more details".to_owned());
        }
        warnings
    }

    /// None: the controller updates the status on each run and cannot change the schedule.
    fn subresource_warnings(
        &self,
        _object: &FieldValue<'_>,
        _old: &FieldValue<'_>,
        _subresource: &str,
    ) -> Vec<String> {
        Vec::new()
    }
}

/// Upstream: batch.validateCronJobSpec, batch.validateConcurrencyPolicy
fn validate_cron_job_spec(
    spec: &FieldValue<'_>,
    old: Option<&FieldValue<'_>>,
    options: &PodOptions<'_>,
    errors: &mut ErrorList,
) {
    let schedule = spec.get("schedule");
    let time_zone = spec.get("timeZone");

    if schedule.is_empty() {
        errors.push(schedule.required(""));
    } else {
        let allow_tz_in_schedule = old.is_some_and(|old| old.get("schedule").text().contains("TZ"));
        validate_schedule_format(&schedule, allow_tz_in_schedule, time_zone.is_set(), errors);
    }
    validate_nonnegative_field(&spec.get("startingDeadlineSeconds"), errors);

    if time_zone.is_set() && old.is_none_or(|old| old.get("timeZone").value() != time_zone.value()) {
        schedule::validate_time_zone(&time_zone, errors);
    }

    required_enum(&spec.get("concurrencyPolicy"), &["Allow", "Forbid", "Replace"], errors);

    validate_job_template_spec(&spec.get("jobTemplate.spec"), options, errors);
    validate_nonnegative_field(&spec.get("successfulJobsHistoryLimit"), errors);
    validate_nonnegative_field(&spec.get("failedJobsHistoryLimit"), errors);
}

/// A schedule may name a time zone only if the old one does: `timeZone` replaces it.
///
/// Upstream: batch.validateScheduleFormat
fn validate_schedule_format(
    schedule: &FieldValue<'_>,
    allow_tz_in_schedule: bool,
    has_time_zone: bool,
    errors: &mut ErrorList,
) {
    if let Err(error) = schedule::check(schedule.text()) {
        errors.push(schedule.invalid(error));
    }

    if !schedule.text().contains("TZ") {
        return;
    }
    if !allow_tz_in_schedule {
        let detail = "cannot use TZ or CRON_TZ in schedule, use timeZone field instead";
        errors.push(schedule.invalid(detail));
    } else if has_time_zone {
        errors.push(schedule.invalid("cannot use both timeZone field and TZ or CRON_TZ in schedule"));
    }
}

/// Job template; the server generates the selector of each job.
///
/// Upstream: batch.ValidateJobTemplateSpec
fn validate_job_template_spec(spec: &FieldValue<'_>, options: &PodOptions<'_>, errors: &mut ErrorList) {
    validate_job_spec(spec, options, errors);
    let selector = spec.get("selector");
    let manual_selector = spec.get("manualSelector");
    if selector.is_set() {
        errors.push(selector.invalid("`selector` will be auto-generated"));
    }
    if manual_selector.flag() {
        errors.push(manual_selector.not_supported(&["nil", "false"]));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fields::definition;
    use crate::validation::testing::{check_create, check_update};
    use pintle_meta::value::parse;
    use pintle_testkit::json_text;

    const KIND: &str = "batch/v1/CronJob";

    /// A cron job with `more` in its spec, and `job` in that of its jobs.
    fn cron_job(more: &str, job: &str) -> String {
        json_text!({"spec": {
            ..more,
            "jobTemplate": {"spec": {
                ..job,
                "template": {"spec": {"restartPolicy": "Never", "containers": [{"name": "c", "image": "i"}]}}
            }}
        }})
    }

    #[test]
    fn rejects_invalid_schedule_and_unknown_time_zone() {
        check_create(KIND, &cron_job(r#""schedule":"@daily","timeZone":"Europe/Vienna","#, ""), &[]);
        check_create(
            KIND,
            &cron_job(
                r#""schedule":"* *","timeZone":"local","concurrencyPolicy":"Odd","#,
                r#""manualSelector":true,"#,
            ),
            &[
                "spec.schedule: Invalid value: \"* *\": expected exactly 5 fields, found 2: [* *]",
                "spec.timeZone: Invalid value: \"local\": timeZone must be an explicit time zone as defined in https://www.iana.org/time-zones",
                "spec.timeZone: Invalid value: \"local\": unknown time zone local",
                "spec.concurrencyPolicy: Unsupported value: \"Odd\": supported values: \"Allow\", \"Forbid\", \"Replace\"",
                "spec.jobTemplate.spec.manualSelector: Unsupported value: true: supported values: \"nil\", \"false\"",
            ],
        );
        check_create(
            KIND,
            &cron_job(r#""schedule":"@daily","timeZone":"a//b","#, r#""selector":{},"#),
            &[
                "spec.timeZone: Invalid value: \"a//b\": unknown time zone a//b",
                "spec.jobTemplate.spec.selector: Invalid value: {}: `selector` will be auto-generated",
            ],
        );
    }

    #[test]
    fn update_keeps_time_zone_in_schedule() {
        let zoned = cron_job(r#""schedule":"TZ=UTC @daily","#, "");
        let both = cron_job(r#""schedule":"TZ=UTC @daily","timeZone":"UTC","#, "");

        check_create(
            KIND,
            &zoned,
            &[
                "spec.schedule: Invalid value: \"TZ=UTC @daily\": cannot use TZ or CRON_TZ in schedule, use timeZone field instead",
            ],
        );
        check_update(KIND, "", &zoned, &zoned, &[]);
        check_update(
            KIND,
            "",
            &zoned,
            &both,
            &[
                "spec.schedule: Invalid value: \"TZ=UTC @daily\": cannot use both timeZone field and TZ or CRON_TZ in schedule",
            ],
        );
    }

    #[test]
    fn status_update_has_no_schedule_warning() {
        let object = parse(cron_job(r#""schedule":"TZ=UTC @daily","#, "").as_bytes()).unwrap();
        let field = FieldValue::root(&object, definition("io.k8s.api.batch.v1.CronJob"));

        assert_eq!(CronJob.warnings(&field, Some(&field)).len(), 1);
        assert!(CronJob.subresource_warnings(&field, &field, "status").is_empty());
    }
}
