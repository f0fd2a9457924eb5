//! Validation of coordination.k8s.io: Lease, LeaseCandidate, and the strategy by which the holder of a coordinated
//! lease is chosen.

use super::field_rules::required;
use pintle_meta::names;
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, validate_immutable_field,
    validate_object_meta_update_with_any_finalizer, validate_object_meta_with_any_finalizer,
};
use semver::Version;
use std::cmp::Ordering;

/// Validation of a kind in this group; `None` if only its metadata is validated.
pub(super) fn of(kind: &str) -> Option<Box<dyn Validation>> {
    Some(match kind {
        "Lease" => Box::new(Lease),
        "LeaseCandidate" => Box::new(LeaseCandidate),
        _ => return None,
    })
}

/// coordination.k8s.io Lease.
#[derive(Debug)]
struct Lease;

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

/// Version 0.0.0, which counts as missing.
const NONE: Version = Version::new(0, 0, 0);

/// coordination.k8s.io LeaseCandidate: a candidate for a coordinated lease, and its versions.
#[derive(Debug)]
struct LeaseCandidate;

impl Validation for LeaseCandidate {
    /// Upstream: coordination.ValidateLeaseCandidate
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        let name_check = |name: &str, _prefix: bool| names::config_map_key(name);
        validate_object_meta_with_any_finalizer(object, &ValidationContext { name_check, ..*ctx }, errors);
        validate_lease_candidate_spec(&object.get("spec"), errors);
    }

    /// Upstream: coordination.ValidateLeaseCandidateUpdate, coordination.ValidateLeaseCandidateSpecUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        _ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        validate_object_meta_update_with_any_finalizer(object, old, errors);
        validate_lease_candidate_spec(&object.get("spec"), errors);
        validate_immutable_field(&object.get("spec.leaseName"), &old.get("spec.leaseName"), errors);
    }
}

/// Upstream: coordination.ValidateLeaseCandidateSpec
fn validate_lease_candidate_spec(spec: &FieldValue<'_>, errors: &mut ErrorList) {
    required(&spec.get("leaseName"), errors);

    let emulation_field = spec.get("emulationVersion");
    let binary_field = spec.get("binaryVersion");
    let emulation_version = parse_version(&emulation_field, errors);
    required(&binary_field, errors);
    let binary_version = parse_version(&binary_field, errors);

    if !binary_field.text().is_empty()
        && !emulation_field.text().is_empty()
        && binary_version.cmp_precedence(&emulation_version) == Ordering::Less
    {
        errors.push(binary_field.invalid("must be greater than or equal to `emulationVersion`"));
    }

    let strategy = spec.get("strategy");
    if strategy.text().is_empty() {
        errors.push(strategy.required(""));
        return;
    }
    if strategy.text() == OLDEST_EMULATION_VERSION
        && emulation_version.cmp_precedence(&NONE) == Ordering::Equal
    {
        let detail = format!("must be specified when `strategy` is '{OLDEST_EMULATION_VERSION}'");
        errors.push(emulation_field.required(detail));
    }
    validate_coordinated_lease_strategy(&strategy, errors);
}

/// Parsed version; 0.0.0 if it is missing or invalid.
fn parse_version(field: &FieldValue<'_>, errors: &mut ErrorList) -> Version {
    if field.text().is_empty() {
        return NONE;
    }

    Version::parse(field.text()).unwrap_or_else(|_| {
        errors.push(field.invalid("must be a valid semantic version"));
        NONE
    })
}

/// Built-in strategy.
/// The strategy of coordinated leader election that an API server implements.
pub const OLDEST_EMULATION_VERSION: &str = "OldestEmulationVersion";

/// Built-in strategy, or one with a domain prefix.
///
/// Upstream: coordination.ValidateCoordinatedLeaseStrategy
fn validate_coordinated_lease_strategy(strategy: &FieldValue<'_>, errors: &mut ErrorList) {
    let text = strategy.text();
    // kube-apiserver reports the path `strategy.strategy`.
    let error_path = strategy.error_path("strategy");
    let field = error_path.with_value(strategy.value());

    if text.contains('/') {
        errors.extend(field.each_invalid(names::qualified_name(text)));
    } else if text != OLDEST_EMULATION_VERSION {
        errors.push(field.not_supported(&[OLDEST_EMULATION_VERSION]));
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

    const CANDIDATE: &str = "coordination.k8s.io/v1beta1/LeaseCandidate";

    #[test]
    fn rejects_versions_that_are_not_semantic() {
        check_create(
            CANDIDATE,
            r#"{"metadata":{"name":"A_b"},"spec":{"leaseName":"l","binaryVersion":"1.36.2","emulationVersion":"1.35.0","strategy":"OldestEmulationVersion"}}"#,
            &[],
        );
        check_create(
            CANDIDATE,
            r#"{"spec":{"leaseName":"","binaryVersion":"1.36.0-a","emulationVersion":"1.36.0","strategy":"a.b/c"}}"#,
            &[
                "spec.leaseName: Required value",
                "spec.binaryVersion: Invalid value: \"1.36.0-a\": must be greater than or equal to `emulationVersion`",
            ],
        );
        check_create(
            CANDIDATE,
            r#"{"spec":{"leaseName":"l","binaryVersion":"1.36","strategy":"OldestEmulationVersion"}}"#,
            &[
                "spec.binaryVersion: Invalid value: \"1.36\": must be a valid semantic version",
                "spec.emulationVersion: Required value: must be specified when `strategy` is 'OldestEmulationVersion'",
            ],
        );
    }
}
