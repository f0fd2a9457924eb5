//! `spec` of a CRD, with the names of its resource and the conversion between its versions.

use super::options::Options;
use super::schema;
use super::versions::{self, SchemaLocation, validate_columns, validate_subresources, validate_version};
use crate::cells::is_set;
use crate::validation::field_rules::required_enum;
use crate::validation::webhook;
use pintle_meta::names::{self, dns1035_label};
use pintle_meta::{FieldError, Value, base64};
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue};

/// Upstream: apiextensions-apiserver/apis/apiextensions.validateCustomResourceDefinitionSpec
pub(super) fn validate_spec(spec: &FieldValue<'_>, options: &Options<'_>, errors: &mut ErrorList) {
    validate_group(&spec.get("group"), errors);

    required_enum(&spec.get("scope"), &["Cluster", "Namespaced"], errors);

    // A missing value means true in the storage version.
    let preserve = spec.get("preserveUnknownFields");
    let is_pruned = preserve.is_set() && !preserve.flag();
    validate_required_schemas(spec, is_pruned, options, errors);

    let mut options = *options;
    if is_pruned {
        options.requires_structural_schemas = true;
    } else {
        if schema::of_spec(spec.value()).any(schema::has_defaults) {
            options.requires_structural_schemas = true;
            let detail = "must be false in order to use defaults in the schema";
            errors.push(FieldError::invalid(preserve.path(), &true.into(), detail));
        }
        options.requires_structural_schemas |=
            schema::of_spec(spec.value()).any(schema::has_kubernetes_extensions);
    }

    let versions = spec.get("versions");
    // If no version has subresources, those in the spec apply to all versions.
    let has_per_version_subresources =
        versions.list().iter().any(|version| is_set(version, &["subresources"]));
    let mut seen = Lookup::new();
    let mut is_unique = true;
    let mut storage_versions = 0;
    for (field, value) in versions.items().zip(versions.list()) {
        storage_versions += usize::from(field.get("storage").flag());
        is_unique &= seen.add(value.text_at(&["name"]));
        validate_dns_label(&field.get("name"), value.text_at(&["name"]), "", errors);
        let has_status = declares_status(if has_per_version_subresources { value } else { spec.value() });
        validate_version(&field, has_status, &options, errors);
    }

    if !is_unique {
        errors.push(versions.invalid("must contain unique version names"));
    }
    if storage_versions != 1 {
        errors.push(versions.invalid("must have exactly one version marked as storage version"));
    }

    // `spec.version` repeats the name of the first version.
    let first_version = spec.get("version");
    if !first_version.is_empty() {
        validate_dns_label(&first_version, first_version.text(), "", errors);
    }

    let crd_names = spec.get("names");
    for name in ["plural", "singular", "kind", "listKind"] {
        if crd_names.get(name).is_empty() {
            errors.push(crd_names.get(name).required(""));
        }
    }
    validate_names(&crd_names, errors);

    let has_status = versions.list().iter().chain([spec.value()]).any(declares_status);
    let compiled =
        schema::validate_schema(&spec.get("validation"), first_version.text(), has_status, &options, errors);
    validate_subresources(&spec.get("subresources"), errors);
    validate_columns(&spec.get("additionalPrinterColumns"), errors);
    versions::validate_selectable_fields(spec, SchemaLocation::Spec, compiled.as_deref(), &options, errors);

    let strategy = spec.get("conversion.strategy");
    if !is_pruned && spec.get("conversion").is_set() && strategy.text() != "None" {
        errors.push(strategy.invalid("must be None if spec.preserveUnknownFields is true"));
    }
    validate_conversion(&spec.get("conversion"), &options, errors);
}

fn validate_group(group: &FieldValue<'_>, errors: &mut ErrorList) {
    let messages = names::dns1123_subdomain(group.text());
    if group.is_empty() {
        errors.push(group.required(""));
    } else if !messages.is_empty() {
        errors.push(group.invalid(messages.join(",")));
    } else if !group.text().contains('.') {
        errors.push(group.invalid("should be a domain with at least one dot"));
    }
}

/// Versions without a schema, unless all have the one in the spec.
fn validate_required_schemas(
    spec: &FieldValue<'_>,
    is_pruned: bool,
    options: &Options<'_>,
    errors: &mut ErrorList,
) {
    const PATH: &str = "schema.openAPIV3Schema";
    let detail = match (options.requires_schemas, is_pruned) {
        (true, _) => "",
        (false, true) => "because otherwise all fields are pruned",
        (false, false) => return,
    };
    if spec.get("validation.openAPIV3Schema").is_set() {
        return;
    }

    let versions = spec.get("versions");
    for version in versions.items() {
        let is_required = options.requires_schemas || version.get("served").flag();
        if is_required && !version.get(PATH).is_set() {
            errors.push(version.get(PATH).required(detail));
        }
    }
}

/// Whether a version, or a spec for all versions, declares the status subresource.
///
/// See upstream: apiextensions.getSubresourcesForVersion, apiextensions.hasAnyStatusEnabled
fn declares_status(holder: &Value) -> bool {
    is_set(holder, &["subresources", "status"])
}

/// Names that may be missing, as in the status.
///
/// Upstream: apiextensions-apiserver/apis/apiextensions.ValidateCustomResourceDefinitionNames
pub(super) fn validate_names(names: &FieldValue<'_>, errors: &mut ErrorList) {
    for name in ["plural", "singular"] {
        let field = names.get(name);
        if !field.is_empty() {
            validate_dns_label(&field, field.text(), "", errors);
        }
    }

    for name in ["kind", "listKind"] {
        let field = names.get(name);
        if !field.is_empty() {
            let prefix = "may have mixed case, but should otherwise match: ";
            validate_dns_label(&field, &field.text().to_lowercase(), prefix, errors);
        }
    }

    let short_names = names.get("shortNames");
    short_names.items().for_each(|name| validate_dns_label(&name, name.text(), "", errors));

    let kind = names.get("kind");
    let list_kind = names.get("listKind");
    if !kind.is_empty() && kind.text() == list_kind.text() {
        errors.push(list_kind.invalid("kind and listKind may not be the same"));
    }

    let categories = names.get("categories");
    categories.items().for_each(|name| validate_dns_label(&name, name.text(), "", errors));
}

/// Text that must be a DNS label. All messages are in one error, after `prefix`.
fn validate_dns_label(field: &FieldValue<'_>, text: &str, prefix: &str, errors: &mut ErrorList) {
    let messages = dns1035_label(text);
    if !messages.is_empty() {
        errors.push(field.invalid(format!("{prefix}{}", messages.join(","))));
    }
}

/// Upstream: apiextensions-apiserver/apis/apiextensions.validateCustomResourceConversion
fn validate_conversion(conversion: &FieldValue<'_>, options: &Options<'_>, errors: &mut ErrorList) {
    if !conversion.is_set() {
        return;
    }

    let strategy = conversion.get("strategy");
    required_enum(&strategy, &["None", "Webhook"], errors);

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
