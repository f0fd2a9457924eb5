//! Conversion between the versions of a CRD.

use super::options::Options;
use crate::validation::webhook;
use pintle_meta::{Value, base64};
use pintle_schema::validation::{ErrorList, FieldValue};

/// Upstream: apiextensions-apiserver/apis/apiextensions.validateCustomResourceConversion
pub(super) fn validate_conversion(
    conversion: &FieldValue<'_>,
    options: &Options<'_>,
    errors: &mut ErrorList,
) {
    if !conversion.is_set() {
        return;
    }

    let strategy = conversion.get("strategy");
    match strategy.text() {
        "" => errors.push(strategy.required("")),
        "None" | "Webhook" => {}
        _ => errors.push(strategy.not_supported(&["None", "Webhook"])),
    }

    let client_config = conversion.get("webhookClientConfig");
    let review_versions = conversion.get("conversionReviewVersions");
    if strategy.text() != "Webhook" {
        let detail = "should not be set when strategy is not set to Webhook";
        if client_config.is_set() {
            errors.push(client_config.forbidden(detail));
        }
        if !review_versions.is_empty() {
            errors.push(review_versions.forbidden(detail));
        }
        return;
    }

    if client_config.is_set() {
        webhook::validate_client_config(&client_config, errors);
        let bundle = client_config.get("caBundle");
        if !options.allows_invalid_ca_bundle
            && let Some(error) = ca_bundle_error(bundle.text())
        {
            errors.push(bundle.invalid(error));
        }
    } else {
        errors.push(client_config.required("required when strategy is set to Webhook"));
    }

    validate_conversion_review_versions(&review_versions, options.requires_known_reviews, errors);
}

/// Upstream: apiextensions-apiserver/apis/apiextensions.validateConversionReviewVersions
fn validate_conversion_review_versions(
    versions: &FieldValue<'_>,
    requires_known: bool,
    errors: &mut ErrorList,
) {
    if versions.is_empty() {
        errors.push(versions.required(""));
        return;
    }
    webhook::validate_review_versions(versions, requires_known, errors);
}

/// Whether a stored conversion has a known version of ConversionReview, or none at all.
///
/// See upstream: apiextensions.hasValidConversionReviewVersionOrEmpty
pub(super) fn has_known_review_or_none(conversion: Option<&Value>) -> bool {
    let versions = conversion.and_then(|conversion| conversion.get("conversionReviewVersions"));
    versions.is_none_or(|versions| versions.is_empty() || webhook::has_known_review(versions))
}

/// Whether the CA bundle of a stored conversion is malformed.
///
/// Upstream: apiextensions-apiserver/apis/apiextensions.allowInvalidCABundle
pub(super) fn has_invalid_ca_bundle(conversion: Option<&Value>) -> bool {
    let bundle = conversion.map(|conversion| conversion.text_at(&["webhookClientConfig", "caBundle"]));
    bundle.and_then(ca_bundle_error).is_some()
}

/// Whether the CA bundle of the conversion webhook of a CRD in v1 is malformed.
pub(crate) fn has_invalid_webhook_ca_bundle(crd: &Value) -> bool {
    ca_bundle_error(crd.text_at(&["spec", "conversion", "webhook", "clientConfig", "caBundle"])).is_some()
}

/// Error of a bundle in base64 without a certificate; an empty one is valid.
///
/// See upstream: webhook.ValidateCABundle
fn ca_bundle_error(bundle: &str) -> Option<String> {
    let text = base64::decode(bundle.as_bytes()).unwrap_or_default();
    if text.is_empty() {
        return None;
    }
    pintle_x509::root_certificates(&text).err().map(|error| error.to_string())
}
