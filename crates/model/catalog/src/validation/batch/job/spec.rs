//! Job spec of a Job or of a CronJob's template.

use super::indexes;
use crate::validation::apps::non_negative_each;
use crate::validation::declarative::forbid_change;
use crate::validation::field_rules::{matches_rule, optional_enum};
use crate::validation::pod::{self, PodOptions};
use pintle_meta::{FieldError, Value, names};
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue, validate_nonnegative_field};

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
    optional_enum(&policy, allowed, errors);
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

/// Rules of a policy.
const FAILURE_RULES_MAX: usize = 20;
/// Exit codes of a rule.
const CODES_MAX: usize = 255;
/// Pod conditions of a rule.
const CONDITIONS_MAX: usize = 20;

const ACTIONS: [&str; 4] = ["Count", "FailIndex", "FailJob", "Ignore"];
const STATUSES: [&str; 3] = ["False", "True", "Unknown"];
const OPERATORS: [&str; 2] = ["In", "NotIn"];

/// `podFailurePolicy` of a job's spec: actions by exit codes or pod conditions.
///
/// Upstream: batch.validatePodFailurePolicy
fn validate_pod_failure_policy(spec: &FieldValue<'_>, errors: &mut ErrorList) {
    const CONTAINERS: [&str; 2] = ["template.spec.containers", "template.spec.initContainers"];

    let policy = spec.get("podFailurePolicy");
    let rules = policy.get("rules");
    if rules.len() > FAILURE_RULES_MAX {
        errors.push(rules.too_many(FAILURE_RULES_MAX));
    }

    let containers = CONTAINERS.iter().flat_map(|list| spec.get(list).list());
    let containers = Lookup::of(containers.map(|container| container.text_at(&["name"])));
    let is_per_index = spec.get("backoffLimitPerIndex").is_set();
    rules.items().for_each(|rule| validate_rule(&rule, is_per_index, &containers, errors));
}

/// `is_per_index`: the job has a `backoffLimitPerIndex`. `containers`: names of its containers.
///
/// Upstream: batch.validatePodFailurePolicyRule, batch.validatePodFailurePolicyRuleOnPodConditions
fn validate_rule(
    rule: &FieldValue<'_>,
    is_per_index: bool,
    containers: &Lookup<&str>,
    errors: &mut ErrorList,
) {
    let action = rule.get("action");
    let exit_codes = rule.get("onExitCodes");
    let conditions = rule.get("onPodConditions");

    if action.text() == "FailIndex" {
        if !is_per_index {
            errors.push(action.invalid("requires the backoffLimitPerIndex to be set"));
        }
    } else {
        required_enum(&action, &ACTIONS, errors);
    }

    if exit_codes.is_set() {
        validate_on_exit_codes(&exit_codes, containers, errors);
    }

    if conditions.len() > CONDITIONS_MAX {
        errors.push(conditions.too_many(CONDITIONS_MAX));
    }
    for condition in conditions.items() {
        matches_rule(&condition.get("type"), names::qualified_name, errors);
        required_enum(&condition.get("status"), &STATUSES, errors);
    }

    let detail = match (exit_codes.is_set(), !conditions.is_empty()) {
        (true, true) => "specifying both OnExitCodes and OnPodConditions is not supported",
        (false, false) => "specifying one of OnExitCodes and OnPodConditions is required",
        _ => return,
    };
    errors.push(rule.invalid_without_value(detail));
}

/// Upstream: batch.validatePodFailurePolicyRuleOnExitCodes
fn validate_on_exit_codes(exit_codes: &FieldValue<'_>, containers: &Lookup<&str>, errors: &mut ErrorList) {
    let operator = exit_codes.get("operator");
    let container = exit_codes.get("containerName");

    required_enum(&operator, &OPERATORS, errors);
    if container.is_set() && !containers.has(container.text()) {
        errors.push(
            container.invalid("must be one of the container or initContainer names in the pod template"),
        );
    }

    let values = exit_codes.get("values");
    if values.is_empty() {
        errors.push(values.invalid("at least one value is required"));
    } else if values.len() > CODES_MAX {
        errors.push(values.too_many(CODES_MAX));
    }

    let mut seen = Lookup::new();
    for value in values.items() {
        if operator.text() == "In" && value.int() == 0 {
            errors.push(value.invalid("must not be 0 for the In operator"));
        }
        if !seen.add(value.int()) {
            errors.push(value.duplicate());
        }
    }

    if !values.list().is_sorted_by_key(Value::as_int) {
        errors.push(values.invalid("must be ordered"));
    }
}

/// Required value out of `allowed`. The error of a missing one lists them in another format.
fn required_enum(field: &FieldValue<'_>, allowed: &[&str], errors: &mut ErrorList) {
    if field.text().is_empty() {
        let quoted: Vec<String> = allowed.iter().map(|value| format!("{value:?}")).collect();
        errors.push(field.required(format!("valid values: [{}]", quoted.join(" "))));
    } else if !allowed.contains(&field.text()) {
        errors.push(field.not_supported(allowed));
    }
}

/// Rules of a policy.
const SUCCESS_RULES_MAX: usize = 20;
/// Bytes of `succeededIndexes`.
const INDEXES_MAX: usize = 64 * 1024;

/// `successPolicy` of an indexed job's spec: the job succeeds with a part of its indexes.
///
/// Upstream: batch.validateSuccessPolicy
fn validate_success_policy(spec: &FieldValue<'_>, errors: &mut ErrorList) {
    let policy = spec.get("successPolicy");
    let rules = policy.get("rules");
    if rules.is_empty() {
        let detail = "at least one rules must be specified when the successPolicy is specified";
        errors.push(rules.required(detail));
    }
    if rules.len() > SUCCESS_RULES_MAX {
        errors.push(rules.too_many(SUCCESS_RULES_MAX));
    }

    let completions = spec.get("completions").int();
    rules.items().for_each(|rule| validate_success_policy_rule(&rule, completions, errors));
}

/// Upstream: batch.validateSuccessPolicyRule
fn validate_success_policy_rule(rule: &FieldValue<'_>, completions: i64, errors: &mut ErrorList) {
    let count = rule.get("succeededCount");
    let indexes = rule.get("succeededIndexes");
    if !count.is_set() && !indexes.is_set() {
        errors.push(rule.required("at least one of succeededCount or succeededIndexes must be specified"));
    }

    let mut total_indexes = 0;
    if indexes.is_set() {
        if indexes.byte_len() > INDEXES_MAX {
            errors.push(indexes.too_long(INDEXES_MAX));
        }
        match indexes::count(indexes.text(), completions) {
            Ok(count) => total_indexes = count,
            Err(error) => {
                errors.push(indexes.invalid(format!("error parsing succeededIndexes: {error}")));
            }
        }
    }

    if !count.is_set() {
        return;
    }
    validate_nonnegative_field(&count, errors);
    if count.int() > completions {
        errors.push(count.invalid(format!(
            "must be less than or equal to {completions} (the number of specified completions)"
        )));
    }
    if indexes.is_set() && count.int() > total_indexes {
        errors.push(count.invalid(format!(
            "must be less than or equal to {total_indexes} (the number of indexes in the specified succeededIndexes field)"
        )));
    }
}
