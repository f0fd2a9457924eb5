//! ValidatingWebhookConfiguration and MutatingWebhookConfiguration: any difference in their webhooks increments the
//! generation.

use crate::fields::{bump_when_unequal, definition};
use pintle_meta::Value;
use pintle_schema::{Strategy, ValidationContext};

/// MutatingWebhookConfiguration.
pub(super) const MUTATING_WEBHOOKS: WebhookConfiguration =
    WebhookConfiguration("io.k8s.api.admissionregistration.v1.MutatingWebhookConfiguration");
/// ValidatingWebhookConfiguration.
pub(super) const VALIDATING_WEBHOOKS: WebhookConfiguration =
    WebhookConfiguration("io.k8s.api.admissionregistration.v1.ValidatingWebhookConfiguration");

/// Webhook configuration with this OpenAPI name.
#[derive(Debug)]
pub(super) struct WebhookConfiguration(&'static str);

impl Strategy for WebhookConfiguration {
    fn prepare_for_update(&self, object: &mut Value, old: &Value, _ctx: &ValidationContext<'_>) {
        bump_when_unequal(definition(self.0), object, old, "webhooks");
    }
}
