//! Job spec of a Job or of a CronJob's template.

use super::failure_policy::failure_policy;
use super::success_policy::success_policy;
use crate::validation::apps::counts::non_negative_each;
use crate::validation::pod::{self, PodOptions};
use pintle_meta::names;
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
pub(in crate::validation::batch) fn job_spec(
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
    let per_index = spec.get("backoffLimitPerIndex");
    if spec.get("maxFailedIndexes").is_set() && !per_index.is_set() {
        errors.push(per_index.required("when maxFailedIndexes is specified"));
    }
    managed_by(&spec.get("managedBy"), errors);
    completion(spec, errors);
    if spec.get("podFailurePolicy").is_set() {
        failure_policy(spec, errors);
    }
    let success = spec.get("successPolicy");
    if success.is_set() {
        if is_indexed(spec) {
            success_policy(spec, errors);
        } else {
            errors.push(success.invalid("requires indexed completion mode"));
        }
    }
    replacement_policy(spec, errors);
    let template = spec.get("template");
    pod::template(&template, options, errors);
    restart_policy(&template.get("spec.restartPolicy"), spec, errors);
}

/// Whether the completion mode is Indexed.
pub(super) fn is_indexed(spec: &FieldValue<'_>) -> bool {
    spec.get("completionMode").text() == "Indexed"
}

fn managed_by(manager: &FieldValue<'_>, errors: &mut ErrorList) {
    if manager.is_set() {
        errors.extend(names::domain_prefixed_path(&manager.path(), manager.text()));
        if manager.byte_len() > MANAGED_BY_MAX {
            errors.push(manager.too_long(MANAGED_BY_MAX));
        }
    }
}

fn completion(spec: &FieldValue<'_>, errors: &mut ErrorList) {
    let mode = spec.get("completionMode");
    match mode.text() {
        "Indexed" => indexed(spec, errors),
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

fn indexed(spec: &FieldValue<'_>, errors: &mut ErrorList) {
    let completions = spec.get("completions");
    let parallelism = spec.get("parallelism");
    let failed = spec.get("maxFailedIndexes");
    if !completions.is_set() {
        errors.push(completions.required("when completion mode is Indexed"));
    }
    let at_most = |number: &FieldValue<'_>, max: i64, when: &str, errors: &mut ErrorList| {
        if number.int() > max {
            errors.push(number.invalid(format!("must be less than or equal to {max}{when}")));
        }
    };
    at_most(&parallelism, PARALLELISM_MAX, " when completion mode is Indexed", errors);
    if completions.is_set() && failed.is_set() && failed.int() > completions.int() {
        errors.push(failed.invalid("must be less than or equal to completions"));
    }
    at_most(&failed, FAILED_MAX, "", errors);
    if completions.int() > MANY_COMPLETIONS && spec.get("backoffLimitPerIndex").is_set() {
        if !failed.is_set() {
            let detail = format!("must be specified when completions is above {MANY_COMPLETIONS}");
            errors.push(failed.required(detail));
        }
        let when =
            format!(" when completions are above {MANY_COMPLETIONS} and used with backoff limit per index");
        at_most(&parallelism, PARALLELISM_MAX_OF_MANY, &when, errors);
        at_most(&failed, FAILED_MAX_OF_MANY, &when, errors);
    }
}

/// With a pod failure policy, pods are replaced only after they failed.
///
/// Upstream: batch.validatePodReplacementPolicy
fn replacement_policy(spec: &FieldValue<'_>, errors: &mut ErrorList) {
    let policy = spec.get("podReplacementPolicy");
    let allowed: &[&str] =
        if spec.get("podFailurePolicy").is_set() { &["Failed"] } else { &["Failed", "TerminatingOrFailed"] };
    if policy.is_set() && !allowed.contains(&policy.text()) {
        errors.push(policy.not_supported(allowed));
    }
}

fn restart_policy(policy: &FieldValue<'_>, spec: &FieldValue<'_>, errors: &mut ErrorList) {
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
