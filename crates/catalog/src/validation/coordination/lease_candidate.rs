//! LeaseCandidate: a candidate for a coordinated lease, and its versions.

use super::strategy::{OLDEST_EMULATION_VERSION, strategy};
use pintle_meta::names;
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, immutable, metadata_update_with_any_finalizer,
    metadata_with_any_finalizer,
};
use semver::Version;
use std::cmp::Ordering;

/// Version 0.0.0, which counts as missing.
const NONE: Version = Version::new(0, 0, 0);

/// coordination.k8s.io LeaseCandidate.
#[derive(Debug)]
pub(super) struct LeaseCandidate;

impl Validation for LeaseCandidate {
    /// Upstream: coordination.ValidateLeaseCandidate
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        let name_check = |name: &str, _prefix: bool| names::config_map_key(name);
        metadata_with_any_finalizer(object, &ValidationContext { name_check, ..*ctx }, errors);
        spec(&object.get("spec"), errors);
    }

    /// Upstream: coordination.ValidateLeaseCandidateUpdate, coordination.ValidateLeaseCandidateSpecUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        _ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        metadata_update_with_any_finalizer(object, old, errors);
        spec(&object.get("spec"), errors);
        immutable(&object.get("spec.leaseName"), &old.get("spec.leaseName"), errors);
    }
}

/// Upstream: coordination.ValidateLeaseCandidateSpec
fn spec(spec: &FieldValue<'_>, errors: &mut ErrorList) {
    let lease = spec.get("leaseName");
    if lease.text().is_empty() {
        errors.push(lease.required(""));
    }
    let emulated = spec.get("emulationVersion");
    let binary = spec.get("binaryVersion");
    let emulation = version(&emulated, errors);
    if binary.text().is_empty() {
        errors.push(binary.required(""));
    }
    let own = version(&binary, errors);
    if !binary.text().is_empty()
        && !emulated.text().is_empty()
        && own.cmp_precedence(&emulation) == Ordering::Less
    {
        errors.push(binary.invalid("must be greater than or equal to `emulationVersion`"));
    }
    let way = spec.get("strategy");
    if way.text().is_empty() {
        errors.push(way.required(""));
        return;
    }
    if way.text() == OLDEST_EMULATION_VERSION && emulation.cmp_precedence(&NONE) == Ordering::Equal {
        let detail = format!("must be specified when `strategy` is '{OLDEST_EMULATION_VERSION}'");
        errors.push(emulated.required(detail));
    }
    strategy(&way, errors);
}

/// Parsed version; 0.0.0 if it is missing or invalid.
fn version(field: &FieldValue<'_>, errors: &mut ErrorList) -> Version {
    if field.text().is_empty() {
        return NONE;
    }
    Version::parse(field.text()).unwrap_or_else(|_| {
        errors.push(field.invalid("must be a valid semantic version"));
        NONE
    })
}

#[cfg(test)]
mod tests {
    use crate::validation::testing::check_create;

    const KIND: &str = "coordination.k8s.io/v1beta1/LeaseCandidate";

    #[test]
    fn rejects_versions_that_are_not_semantic() {
        check_create(
            KIND,
            r#"{"metadata":{"name":"A_b"},"spec":{"leaseName":"l","binaryVersion":"1.36.2","emulationVersion":"1.35.0","strategy":"OldestEmulationVersion"}}"#,
            &[],
        );
        check_create(
            KIND,
            r#"{"spec":{"leaseName":"","binaryVersion":"1.36.0-a","emulationVersion":"1.36.0","strategy":"a.b/c"}}"#,
            &[
                "spec.leaseName: Required value",
                "spec.binaryVersion: Invalid value: \"1.36.0-a\": must be greater than or equal to `emulationVersion`",
            ],
        );
        check_create(
            KIND,
            r#"{"spec":{"leaseName":"l","binaryVersion":"1.36","strategy":"OldestEmulationVersion"}}"#,
            &[
                "spec.binaryVersion: Invalid value: \"1.36\": must be a valid semantic version",
                "spec.emulationVersion: Required value: must be specified when `strategy` is 'OldestEmulationVersion'",
            ],
        );
    }
}
