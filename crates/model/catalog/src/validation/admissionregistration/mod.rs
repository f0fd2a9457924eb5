//! Validation of admissionregistration.k8s.io, and the names that are reserved for the policies, bindings and webhook
//! configurations in manifest files.

mod conditions;
mod matching;
mod policy;
mod policy_binding;
mod webhook_configuration;

pub use webhook_configuration::{excluded_resources_named_by_rule, is_excluded_resource};

use super::field_rules::optional_enum;
use crate::feature_gates::Gate;
use pintle_meta::Object;
use pintle_schema::validation::{ErrorList, FieldValue};
use pintle_schema::{Validation, ValidationContext};

/// Values of `failurePolicy`.
const FAILURE_POLICIES: [&str; 2] = ["Fail", "Ignore"];
/// Whether a policy or webhook runs again after others changed the object.
const REINVOCATION_POLICIES: [&str; 2] = ["IfNeeded", "Never"];

/// Validation of a kind in this group; `None` if only its metadata is validated.
pub(super) fn of(kind: &str) -> Option<Box<dyn Validation>> {
    let validation: Box<dyn Validation> = match kind {
        "MutatingAdmissionPolicy" => Box::new(policy::MutatingAdmissionPolicy),
        "MutatingAdmissionPolicyBinding" => Box::new(policy_binding::MutatingAdmissionPolicyBinding),
        "MutatingWebhookConfiguration" | "ValidatingWebhookConfiguration" => {
            Box::new(webhook_configuration::WebhookConfiguration)
        }
        "ValidatingAdmissionPolicy" => Box::new(policy::ValidatingAdmissionPolicy),
        "ValidatingAdmissionPolicyBinding" => Box::new(policy_binding::ValidatingAdmissionPolicyBinding),
        _ => return None,
    };
    Some(Box::new(WithReservedNames(validation)))
}

/// `required_enum` of a Go pointer, for which an empty text counts as set.
fn required_enum_pointer(field: &FieldValue<'_>, allowed: &[&str], errors: &mut ErrorList) {
    if field.is_set() { optional_enum(field, allowed, errors) } else { errors.push(field.required("")) }
}

/// Suffix of the names of all objects in a `staticManifestsDir`.
pub const STATIC_SUFFIX: &str = ".static.k8s.io";

/// Validation of a kind, which also rejects a new object with a reserved name if manifests are enabled.
/// All other writes of such an object get a warning.
#[derive(Debug)]
struct WithReservedNames(Box<dyn Validation>);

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
