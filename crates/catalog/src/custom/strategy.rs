//! Strategy of custom resources.

use super::{Schemas, schema_of};
use pintle_meta::{GroupVersionKind, Str, Value};
use pintle_schema::types::OpenSchema;
use pintle_schema::{ConversionWebhook, Strategy, structural};

/// Strategy of a custom resource. Its [`flags`](pintle_schema::resource::StrategyFlags) have most of it. Without a
/// webhook, all versions have the same members.
///
/// Upstream: customresource.customResourceStrategy
#[derive(Debug)]
pub(super) struct CustomStrategy {
    pub(super) schemas: Schemas,
    pub(super) webhook: Option<ConversionWebhook>,
}

/// Conversion webhook of a CRD in v1; `None` if all versions have the same members.
pub(super) fn conversion_webhook(crd: &Value) -> Option<ConversionWebhook> {
    let conversion = crd.at(&["spec", "conversion"])?;
    if conversion.text_at(&["strategy"]) != "Webhook" {
        return None;
    }

    let webhook = conversion.get("webhook")?;
    let versions = webhook.items_at(&["conversionReviewVersions"]).iter().filter_map(Value::as_str);
    Some(ConversionWebhook {
        client_config: webhook.get("clientConfig").cloned().unwrap_or_default(),
        review_versions: versions.map(Str::from).collect(),
    })
}

impl Strategy for CustomStrategy {
    fn conversion_webhook(&self) -> Option<&ConversionWebhook> {
        self.webhook.as_ref()
    }

    fn set_defaults(&self, version: &str, object: &mut Value) {
        if let Some(schema) = schema_of(&self.schemas, version).and_then(OpenSchema::structural) {
            // An object that would become too large keeps its missing members.
            let _ = structural::set_defaults(schema, object);
        }
    }

    fn unsupported_field_label(&self, _kind: &GroupVersionKind, field: &str) -> Option<String> {
        Some(format!("field label not supported: {field}"))
    }
}
