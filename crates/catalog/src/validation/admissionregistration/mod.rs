//! Validation of admissionregistration.k8s.io.

mod conditions;
mod excluded_resources;
mod matching;
mod policy;
mod policy_binding;
mod reserved_name;
mod webhook_configuration;

pub use excluded_resources::{excluded_resources_named_by_rule, is_excluded_resource};
pub use reserved_name::STATIC_SUFFIX;

use pintle_schema::Validation;
use pintle_schema::validation::{ErrorList, FieldValue};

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
    Some(Box::new(reserved_name::WithReservedNames(validation)))
}

/// Required value out of `allowed`.
fn required_enum(field: &FieldValue<'_>, allowed: &[&str], errors: &mut ErrorList) {
    if field.is_empty() { errors.push(field.required("")) } else { optional_enum(field, allowed, errors) }
}

/// [`required_enum`] of a Go pointer, for which an empty text counts as set.
fn required_enum_pointer(field: &FieldValue<'_>, allowed: &[&str], errors: &mut ErrorList) {
    if field.is_set() { optional_enum(field, allowed, errors) } else { errors.push(field.required("")) }
}

/// Optional value out of `allowed`.
fn optional_enum(field: &FieldValue<'_>, allowed: &[&str], errors: &mut ErrorList) {
    if field.is_set() && !allowed.contains(&field.text()) {
        errors.push(field.not_supported(allowed));
    }
}
