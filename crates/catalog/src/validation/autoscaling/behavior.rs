//! `behavior`: how fast an autoscaler scales in each direction.

use pintle_schema::validation::{ErrorList, FieldValue, non_negative_quantity};

/// Highest `stabilizationWindowSeconds`.
const WINDOW_MAX: i64 = 3600;
/// Highest `periodSeconds`.
const PERIOD_MAX: i64 = 1800;

/// Scaling rules of one direction.
///
/// Upstream: autoscaling.validateBehavior, autoscaling.validateScalingRules
pub(super) fn validate_scaling_rules(rules: &FieldValue<'_>, errors: &mut ErrorList) {
    if !rules.is_set() {
        return;
    }

    let window = rules.get("stabilizationWindowSeconds");
    if window.int() < 0 {
        errors.push(window.invalid("must be greater than or equal to zero"));
    }
    if window.int() > WINDOW_MAX {
        errors.push(window.invalid(format!("must be less than or equal to {WINDOW_MAX}")));
    }

    let select_policy = rules.get("selectPolicy");
    if select_policy.is_set() && !matches!(select_policy.text(), "Max" | "Min" | "Disabled") {
        errors.push(select_policy.not_supported(&["Disabled", "Max", "Min"]));
    }

    let policies = rules.get("policies");
    if policies.is_empty() {
        errors.push(policies.required("must specify at least one Policy"));
    }
    policies.items().for_each(|policy| validate_scaling_policy(&policy, errors));

    if rules.get("tolerance").is_set() {
        non_negative_quantity(&rules.get("tolerance"), errors);
    }
}

/// Upstream: autoscaling.validateScalingPolicy
fn validate_scaling_policy(policy: &FieldValue<'_>, errors: &mut ErrorList) {
    let ty = policy.get("type");
    let period = policy.get("periodSeconds");
    if !matches!(ty.text(), "Pods" | "Percent") {
        errors.push(ty.not_supported(&["Percent", "Pods"]));
    }

    for number in [&policy.get("value"), &period] {
        if number.int() <= 0 {
            errors.push(number.invalid("must be greater than zero"));
        }
    }
    if period.int() > PERIOD_MAX {
        errors.push(period.invalid(format!("must be less than or equal to {PERIOD_MAX}")));
    }
}
