//! `spec` of a CRD.

use super::names::{label, names};
use super::options::Options;
use super::versions::{SchemaLocation, columns, subresources, version};
use super::{conversion, schema, selectable_fields};
use crate::cells::is_set;
use pintle_meta::{FieldError, Value, names as rules};
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue};

/// Upstream: apiextensions-apiserver/apis/apiextensions.validateCustomResourceDefinitionSpec
pub(super) fn spec(spec: &FieldValue<'_>, options: &Options<'_>, errors: &mut ErrorList) {
    group(&spec.get("group"), errors);
    let scope = spec.get("scope");
    match scope.text() {
        "" => errors.push(scope.required("")),
        "Cluster" | "Namespaced" => {}
        _ => errors.push(scope.not_supported(&["Cluster", "Namespaced"])),
    }
    // A missing value means true in the storage version.
    let preserve = spec.get("preserveUnknownFields");
    let is_pruned = preserve.is_set() && !preserve.flag();
    missing_schemas(spec, is_pruned, options, errors);
    let mut options = *options;
    if is_pruned {
        options.requires_structural_schemas = true;
    } else {
        if schema::of_spec(spec.value()).any(schema::has_defaults) {
            options.requires_structural_schemas = true;
            let detail = "must be false in order to use defaults in the schema";
            errors.push(FieldError::invalid(preserve.path(), &true.into(), detail));
        }
        options.requires_structural_schemas |= schema::of_spec(spec.value()).any(schema::has_extensions);
    }

    let versions = spec.get("versions");
    // Without any in a version, the subresources in the spec are those of all versions.
    let have_own = versions.list().iter().any(|version| is_set(version, &["subresources"]));
    let mut seen = Lookup::new();
    let mut is_unique = true;
    let mut stored = 0;
    for (field, value) in versions.items().zip(versions.list()) {
        stored += usize::from(field.get("storage").flag());
        is_unique &= seen.add(value.text_at(&["name"]));
        label(&field.get("name"), value.text_at(&["name"]), "", errors);
        let has_status = declares_status(if have_own { value } else { spec.value() });
        version(&field, has_status, &options, errors);
    }
    if !is_unique {
        errors.push(versions.invalid("must contain unique version names"));
    }
    if stored != 1 {
        errors.push(versions.invalid("must have exactly one version marked as storage version"));
    }
    // Name of the first version.
    let first = spec.get("version");
    if !first.is_empty() {
        label(&first, first.text(), "", errors);
    }

    let own_names = spec.get("names");
    for name in ["plural", "singular", "kind", "listKind"] {
        if own_names.get(name).is_empty() {
            errors.push(own_names.get(name).required(""));
        }
    }
    names(&own_names, errors);
    let has_status = versions.list().iter().chain([spec.value()]).any(declares_status);
    let compiled = schema::validation(&spec.get("validation"), first.text(), has_status, &options, errors);
    subresources(&spec.get("subresources"), errors);
    columns(&spec.get("additionalPrinterColumns"), errors);
    selectable_fields::selectable_fields(spec, SchemaLocation::Spec, compiled.as_deref(), &options, errors);

    let strategy = spec.get("conversion.strategy");
    if !is_pruned && spec.get("conversion").is_set() && strategy.text() != "None" {
        errors.push(strategy.invalid("must be None if spec.preserveUnknownFields is true"));
    }
    conversion::conversion(&spec.get("conversion"), &options, errors);
}

fn group(group: &FieldValue<'_>, errors: &mut ErrorList) {
    let messages = rules::dns1123_subdomain(group.text());
    if group.is_empty() {
        errors.push(group.required(""));
    } else if !messages.is_empty() {
        errors.push(group.invalid(messages.join(",")));
    } else if !group.text().contains('.') {
        errors.push(group.invalid("should be a domain with at least one dot"));
    }
}

/// Versions without a schema, unless all have the one in the spec.
fn missing_schemas(spec: &FieldValue<'_>, is_pruned: bool, options: &Options<'_>, errors: &mut ErrorList) {
    const PATH: &str = "schema.openAPIV3Schema";
    let words = match (options.requires_schemas, is_pruned) {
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
            errors.push(version.get(PATH).required(words));
        }
    }
}

/// Whether a version, or a spec for all versions, declares the status subresource.
///
/// See upstream: apiextensions.getSubresourcesForVersion, apiextensions.hasAnyStatusEnabled
fn declares_status(holder: &Value) -> bool {
    is_set(holder, &["subresources", "status"])
}
