//! `podFailurePolicy` of a Job: actions by exit codes or pod conditions.

use pintle_meta::{Value, names};
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue};

/// Rules of a policy.
const FAILURE_RULES_MAX: usize = 20;
/// Exit codes of a rule.
const CODES_MAX: usize = 255;
/// Pod conditions of a rule.
const CONDITIONS_MAX: usize = 20;

const ACTIONS: [&str; 4] = ["Count", "FailIndex", "FailJob", "Ignore"];
const STATUSES: [&str; 3] = ["False", "True", "Unknown"];
const OPERATORS: [&str; 2] = ["In", "NotIn"];

/// `podFailurePolicy` of a job's spec.
///
/// Upstream: batch.validatePodFailurePolicy
pub(super) fn validate_pod_failure_policy(spec: &FieldValue<'_>, errors: &mut ErrorList) {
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
        let ty = condition.get("type");
        errors.extend(ty.each_invalid(names::qualified_name(ty.text())));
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
