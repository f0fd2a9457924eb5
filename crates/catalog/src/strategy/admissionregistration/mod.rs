//! admissionregistration.k8s.io.

mod policy;
mod policy_binding;
mod webhook_configuration;

use pintle_schema::Strategy;

/// Strategy of a kind in this group; `None` for the default one.
pub(super) fn of(kind: &str) -> Option<Box<dyn Strategy>> {
    match kind {
        "MutatingWebhookConfiguration" => Some(Box::new(webhook_configuration::MUTATING_WEBHOOKS)),
        "ValidatingWebhookConfiguration" => Some(Box::new(webhook_configuration::VALIDATING_WEBHOOKS)),
        "MutatingAdmissionPolicy" => Some(Box::new(policy::Policy)),
        "MutatingAdmissionPolicyBinding" => Some(Box::new(policy_binding::PolicyBinding)),
        "ValidatingAdmissionPolicy" => Some(Box::new(policy::Policy)),
        "ValidatingAdmissionPolicyBinding" => Some(Box::new(policy_binding::PolicyBinding)),
        _ => None,
    }
}
