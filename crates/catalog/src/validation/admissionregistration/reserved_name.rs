//! Names that are reserved for the policies, bindings and webhook configurations in manifest files.

use crate::feature_gates::Gate;
use pintle_meta::Object;
use pintle_schema::validation::{ErrorList, FieldValue};
use pintle_schema::{Validation, ValidationContext};

/// Suffix of the names of all objects in a `staticManifestsDir`.
pub const STATIC_SUFFIX: &str = ".static.k8s.io";

/// Validation of a kind, which also rejects a new object with a reserved name if manifests are enabled.
/// All other writes of such an object get a warning.
#[derive(Debug)]
pub(super) struct WithReservedNames(pub(super) Box<dyn Validation>);

impl Validation for WithReservedNames {
    /// Upstream: admissionregistration.ValidateStaticSuffix
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        self.0.validate(object, ctx, errors);

        if is_reserved(object) && ctx.gates.is_enabled(Gate::ManifestBasedAdmissionControlConfig) {
            errors.push(object.get("metadata").get("name").invalid(explanation()));
        }
    }

    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        self.0.validate_update(object, old, ctx, errors);
    }

    /// See upstream: admissionregistration.WarningsForStaticSuffix
    fn warnings(&self, object: &FieldValue<'_>, old: Option<&FieldValue<'_>>) -> Vec<String> {
        let mut warnings = self.0.warnings(object, old);
        if is_reserved(object) {
            warnings.push(format!("metadata.name: {}", explanation()));
        }
        warnings
    }
}

fn is_reserved(object: &FieldValue<'_>) -> bool {
    object.value().name().ends_with(STATIC_SUFFIX)
}

fn explanation() -> String {
    format!(
        "names ending with {STATIC_SUFFIX:?} are reserved for static manifest-based configurations and \
         cannot be managed via the API"
    )
}
