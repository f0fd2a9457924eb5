//! `spec` of a CRD.

use super::names::{validate_dns_label, validate_names};
use super::options::Options;
use super::versions::{SchemaLocation, validate_columns, validate_subresources, validate_version};
use super::{conversion, schema, selectable_fields};
use crate::cells::is_set;
use pintle_meta::{FieldError, Value, names};
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue};

/// Upstream: apiextensions-apiserver/apis/apiextensions.validateCustomResourceDefinitionSpec
pub(super) fn validate_spec(spec: &FieldValue<'_>, options: &Options<'_>, errors: &mut ErrorList) {
    validate_group(&spec.get("group"), errors);

    let scope = spec.get("scope");
    match scope.text() {
        "" => errors.push(scope.required("")),
        "Cluster" | "Namespaced" => {}
        _ => errors.push(scope.not_supported(&["Cluster", "Namespaced"])),
    }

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
    selectable_fields::validate_selectable_fields(
        spec,
        SchemaLocation::Spec,
        compiled.as_deref(),
        &options,
        errors,
    );

    let strategy = spec.get("conversion.strategy");
    if !is_pruned && spec.get("conversion").is_set() && strategy.text() != "None" {
        errors.push(strategy.invalid("must be None if spec.preserveUnknownFields is true"));
    }
    conversion::validate_conversion(&spec.get("conversion"), &options, errors);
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
