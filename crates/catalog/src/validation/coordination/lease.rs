//! Lease.

use super::strategy::validate_coordinated_lease_strategy;
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, validate_object_meta_update_with_any_finalizer,
    validate_object_meta_with_any_finalizer,
};

/// coordination.k8s.io Lease.
#[derive(Debug)]
pub(super) struct Lease;

impl Validation for Lease {
    /// Upstream: coordination.ValidateLease
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        validate_object_meta_with_any_finalizer(object, ctx, errors);
        validate_lease_spec(&object.get("spec"), errors);
    }

    /// Upstream: coordination.ValidateLeaseUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        _ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        validate_object_meta_update_with_any_finalizer(object, old, errors);
        validate_lease_spec(&object.get("spec"), errors);
    }
}

/// Upstream: coordination.ValidateLeaseSpec
fn validate_lease_spec(spec: &FieldValue<'_>, errors: &mut ErrorList) {
    let duration = spec.get("leaseDurationSeconds");
    let transitions = spec.get("leaseTransitions");
    if duration.is_set() && duration.int() <= 0 {
        errors.push(duration.invalid("must be greater than 0"));
    }
    if transitions.int() < 0 {
        errors.push(transitions.invalid("must be greater than or equal to 0"));
    }

    let strategy = spec.get("strategy");
    let preferred_holder = spec.get("preferredHolder");
    if strategy.is_set() {
        validate_coordinated_lease_strategy(&strategy, errors);
    }
    if !preferred_holder.text().is_empty() && strategy.text().is_empty() {
        errors.push(preferred_holder.forbidden("may only be specified if `strategy` is defined"));
    }
}

#[cfg(test)]
mod tests {
    use crate::validation::testing::{check_create, check_update};

    const LEASE: &str = "coordination.k8s.io/v1/Lease";

    #[test]
    fn rejects_non_positive_duration_and_negative_transitions() {
        check_create(LEASE, "{}", &[]);
        check_create(
            LEASE,
            r#"{"spec":{"leaseDurationSeconds":0,"leaseTransitions":-1}}"#,
            &[
                "spec.leaseDurationSeconds: Invalid value: 0: must be greater than 0",
                "spec.leaseTransitions: Invalid value: -1: must be greater than or equal to 0",
            ],
        );
    }

    #[test]
    fn preferred_holder_needs_strategy() {
        // Coordinated leader election is disabled, so only fields that are already set are validated.
        check_update(
            LEASE,
            "any",
            "{}",
            r#"{"spec":{"strategy":"Odd","preferredHolder":"a"}}"#,
            &[
                "spec.strategy.strategy: Unsupported value: \"Odd\": supported values: \"OldestEmulationVersion\"",
            ],
        );
        check_update(
            LEASE,
            "any",
            "{}",
            r#"{"spec":{"preferredHolder":"a"}}"#,
            &["spec.preferredHolder: Forbidden: may only be specified if `strategy` is defined"],
        );
    }
}
