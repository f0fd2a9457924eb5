//! Job spec of a Job or of a CronJob's template.

use super::failure_policy::validate_pod_failure_policy;
use super::success_policy::validate_success_policy;
use crate::validation::apps::counts::non_negative_each;
use crate::validation::declarative::forbid_change;
use crate::validation::pod::{self, PodOptions};
use pintle_meta::{FieldError, Value, names};
use pintle_schema::validation::{ErrorList, FieldValue};

/// Highest `parallelism` of an indexed job.
const PARALLELISM_MAX: i64 = 100_000;
/// Highest `maxFailedIndexes`.
const FAILED_MAX: i64 = 100_000;
/// Above this number of completions, a job with `backoffLimitPerIndex` has the lower limits below.
const MANY_COMPLETIONS: i64 = 100_000;
const PARALLELISM_MAX_OF_MANY: i64 = 10_000;
const FAILED_MAX_OF_MANY: i64 = 10_000;
/// Bytes of `managedBy`.
const MANAGED_BY_MAX: usize = 63;

/// Job spec without the selector, which a template does not have.
///
/// Upstream: batch.validateJobSpec
pub(in crate::validation::batch) fn validate_job_spec(
    spec: &FieldValue<'_>,
    options: &PodOptions<'_>,
    errors: &mut ErrorList,
) {
    const NUMBERS: [&str; 7] = [
        "parallelism",
        "completions",
        "activeDeadlineSeconds",
        "backoffLimit",
        "ttlSecondsAfterFinished",
        "backoffLimitPerIndex",
        "maxFailedIndexes",
    ];
    non_negative_each(spec, &NUMBERS, errors);

    let backoff_limit_per_index = spec.get("backoffLimitPerIndex");
    if spec.get("maxFailedIndexes").is_set() && !backoff_limit_per_index.is_set() {
        errors.push(backoff_limit_per_index.required("when maxFailedIndexes is specified"));
    }

    validate_managed_by(&spec.get("managedBy"), errors);
    validate_completion_mode(spec, errors);
    if spec.get("podFailurePolicy").is_set() {
        validate_pod_failure_policy(spec, errors);
    }

    let success_policy = spec.get("successPolicy");
    if success_policy.is_set() {
        if is_indexed(spec) {
            validate_success_policy(spec, errors);
        } else {
            errors.push(success_policy.invalid("requires indexed completion mode"));
        }
    }

    validate_pod_replacement_policy(spec, errors);
    let template = spec.get("template");
    pod::validate_pod_template_spec(&template, options, errors);
    validate_restart_policy(&template.get("spec.restartPolicy"), spec, errors);
}

/// An update keeps a stored `scheduling` as it is, as in kube-apiserver without the gate WorkloadWithJob.
pub(in crate::validation::batch) fn validate_scheduling_update(
    spec: &FieldValue<'_>,
    old: &FieldValue<'_>,
    errors: &mut ErrorList,
) {
    let scheduling = spec.get("scheduling");
    let old_scheduling = old.get("scheduling");

    forbid_change(&scheduling, &old_scheduling, errors);
    if old_scheduling.is_set() && !scheduling.is_set() {
        errors.push(FieldError::invalid(scheduling.path(), &Value::Null, "field cannot be cleared once set"));
    }
}

/// Whether the completion mode is Indexed.
pub(super) fn is_indexed(spec: &FieldValue<'_>) -> bool {
    spec.get("completionMode").text() == "Indexed"
}

fn validate_managed_by(manager: &FieldValue<'_>, errors: &mut ErrorList) {
    if manager.is_set() {
        errors.extend(names::domain_prefixed_path(&manager.path(), manager.text()));
        if manager.byte_len() > MANAGED_BY_MAX {
            errors.push(manager.too_long(MANAGED_BY_MAX));
        }
    }
}

fn validate_completion_mode(spec: &FieldValue<'_>, errors: &mut ErrorList) {
    let mode = spec.get("completionMode");
    match mode.text() {
        "Indexed" => validate_indexed_job(spec, errors),
        "NonIndexed" => {}
        _ if !mode.is_set() => {}
        _ => {
            errors.push(mode.not_supported(&["NonIndexed", "Indexed"]));
            return;
        }
    }

    if !is_indexed(spec) {
        for member in [spec.get("backoffLimitPerIndex"), spec.get("maxFailedIndexes")] {
            if member.is_set() {
                errors.push(member.invalid("requires indexed completion mode"));
            }
        }
    }
}

fn validate_indexed_job(spec: &FieldValue<'_>, errors: &mut ErrorList) {
    let completions = spec.get("completions");
    let parallelism = spec.get("parallelism");
    let max_failed_indexes = spec.get("maxFailedIndexes");

    if !completions.is_set() {
        errors.push(completions.required("when completion mode is Indexed"));
    }

    let at_most = |number: &FieldValue<'_>, max: i64, condition: &str, errors: &mut ErrorList| {
        if number.int() > max {
            errors.push(number.invalid(format!("must be less than or equal to {max}{condition}")));
        }
    };
    at_most(&parallelism, PARALLELISM_MAX, " when completion mode is Indexed", errors);
    if completions.is_set() && max_failed_indexes.is_set() && max_failed_indexes.int() > completions.int() {
        errors.push(max_failed_indexes.invalid("must be less than or equal to completions"));
    }
    at_most(&max_failed_indexes, FAILED_MAX, "", errors);

    if completions.int() > MANY_COMPLETIONS && spec.get("backoffLimitPerIndex").is_set() {
        if !max_failed_indexes.is_set() {
            let detail = format!("must be specified when completions is above {MANY_COMPLETIONS}");
            errors.push(max_failed_indexes.required(detail));
        }
        let condition =
            format!(" when completions are above {MANY_COMPLETIONS} and used with backoff limit per index");
        at_most(&parallelism, PARALLELISM_MAX_OF_MANY, &condition, errors);
        at_most(&max_failed_indexes, FAILED_MAX_OF_MANY, &condition, errors);
    }
}

/// With a pod failure policy, pods are replaced only after they failed.
///
/// Upstream: batch.validatePodReplacementPolicy
fn validate_pod_replacement_policy(spec: &FieldValue<'_>, errors: &mut ErrorList) {
    let policy = spec.get("podReplacementPolicy");
    let allowed: &[&str] =
        if spec.get("podFailurePolicy").is_set() { &["Failed"] } else { &["Failed", "TerminatingOrFailed"] };
    if policy.is_set() && !allowed.contains(&policy.text()) {
        errors.push(policy.not_supported(allowed));
    }
}

fn validate_restart_policy(policy: &FieldValue<'_>, spec: &FieldValue<'_>, errors: &mut ErrorList) {
    match policy.text() {
        // Always is the default of pods, so it can also be a missing value.
        "" | "Always" => errors.push(policy.required("valid values: \"OnFailure\", \"Never\"")),
        "Never" => {}
        "OnFailure" if spec.get("podFailurePolicy").is_set() => {
            errors.push(policy.invalid("only \"Never\" is supported when podFailurePolicy is specified"));
        }
        "OnFailure" => {}
        _ => errors.push(policy.not_supported(&["OnFailure", "Never"])),
    }
}
