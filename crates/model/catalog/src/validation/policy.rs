//! Validation of PodDisruptionBudget, in the group policy. Its metadata has the common rules only.

use super::field_rules::optional_enum;
use crate::validation::apps::{
    at_most_100_percent, non_negative_each, validate_positive_int_or_percent, validate_ratcheted_selector,
};
use pintle_schema::validation::{ErrorList, FieldValue, Validation, ValidationContext, validate_conditions};

/// Validation of a kind in this group; `None` if only its metadata is validated.
pub(super) fn of(kind: &str) -> Option<Box<dyn Validation>> {
    match kind {
        "PodDisruptionBudget" => Some(Box::new(PodDisruptionBudget)),
        _ => None,
    }
}

/// policy PodDisruptionBudget.
#[derive(Debug)]
struct PodDisruptionBudget;

impl Validation for PodDisruptionBudget {
    /// Upstream: policy.ValidatePodDisruptionBudget
    fn validate(&self, object: &FieldValue<'_>, _ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        validate_pod_disruption_budget_spec(&object.get("spec"), None, errors);
    }

    /// Upstream: policy.ValidatePodDisruptionBudgetStatusUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        if ctx.subresource == "status" {
            const COUNTS: [&str; 4] =
                ["disruptionsAllowed", "currentHealthy", "desiredHealthy", "expectedPods"];
            let status = object.get("status");
            validate_conditions(&status.get("conditions"), errors);
            non_negative_each(&status, &COUNTS, errors);
        } else {
            validate_pod_disruption_budget_spec(&object.get("spec"), Some(&old.get("spec.selector")), errors);
        }
    }
}

/// Upstream: policy.ValidatePodDisruptionBudgetSpec
fn validate_pod_disruption_budget_spec(
    spec: &FieldValue<'_>,
    old_selector: Option<&FieldValue<'_>>,
    errors: &mut ErrorList,
) {
    let bounds = [spec.get("minAvailable"), spec.get("maxUnavailable")];
    if bounds.iter().all(FieldValue::is_set) {
        errors.push(spec.invalid("minAvailable and maxUnavailable cannot be both set"));
    }

    for bound in bounds.iter().filter(|bound| bound.is_set()) {
        validate_positive_int_or_percent(bound, errors);
        at_most_100_percent(bound, errors);
    }

    validate_ratcheted_selector(&spec.get("selector"), old_selector, errors);

    optional_enum(&spec.get("unhealthyPodEvictionPolicy"), &["AlwaysAllow", "IfHealthyBudget"], errors);
}

#[cfg(test)]
mod tests {
    use crate::validation::testing::{check_create, check_update};

    const KIND: &str = "policy/v1/PodDisruptionBudget";

    #[test]
    fn rejects_two_bounds() {
        check_create(KIND, r#"{"spec":{"minAvailable":"100%"}}"#, &[]);
        check_create(
            KIND,
            r#"{"spec":{"minAvailable":-1,"maxUnavailable":"101%","unhealthyPodEvictionPolicy":"Odd"}}"#,
            &[
                "spec: Invalid value: {\"MinAvailable\":-1,\"Selector\":null,\"MaxUnavailable\":\"101%\",\"UnhealthyPodEvictionPolicy\":\"Odd\"}: minAvailable and maxUnavailable cannot be both set",
                "spec.minAvailable: Invalid value: -1: must be greater than or equal to 0",
                "spec.maxUnavailable: Invalid value: \"101%\": must not be greater than 100%",
                "spec.unhealthyPodEvictionPolicy: Unsupported value: \"Odd\": supported values: \"AlwaysAllow\", \"IfHealthyBudget\"",
            ],
        );
    }

    #[test]
    fn status_rejects_negative_counts() {
        check_update(
            KIND,
            "status",
            "{}",
            r#"{"status":{"disruptionsAllowed":-1,"currentHealthy":0,"desiredHealthy":0,"expectedPods":0}}"#,
            &["status.disruptionsAllowed: Invalid value: -1: must be greater than or equal to 0"],
        );
    }
}
