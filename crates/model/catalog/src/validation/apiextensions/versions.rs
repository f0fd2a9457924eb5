//! Versions of a CRD, what all of them can have in common, and the fields by which lists and watches can be filtered.

use super::options::Options;
use super::schema;
use crate::validation::field_rules::required;
use pintle_meta::field::is_printable;
use pintle_meta::{FieldError, Value};
use pintle_schema::structural::{SchemaType, Structural};
use pintle_schema::validation::{ErrorList, FieldValue};
use pintle_schema::validation_rules::find_field;
use std::collections::HashSet;

/// Types of columns, sorted.
const COLUMN_TYPES: [&str; 5] = ["boolean", "date", "integer", "number", "string"];
/// Formats of columns, sorted.
const COLUMN_FORMATS: [&str; 8] =
    ["byte", "date", "date-time", "double", "float", "int32", "int64", "password"];
/// Bytes of a deprecation warning.
const WARNING_MAX: usize = 256;

/// Where schemas and selectable fields are.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SchemaLocation {
    /// In the spec, because all versions have the same.
    Spec,
    /// In a version.
    Version,
}

/// Upstream: apiextensions-apiserver/apis/apiextensions.validateCustomResourceDefinitionVersion
pub(super) fn validate_version(
    version: &FieldValue<'_>,
    has_status: bool,
    options: &Options<'_>,
    errors: &mut ErrorList,
) {
    validate_deprecation_warning(
        &version.get("deprecationWarning"),
        version.get("deprecated").flag(),
        errors,
    );

    let compiled = schema::validate_schema(
        &version.get("schema"),
        version.get("name").text(),
        has_status,
        options,
        errors,
    );
    validate_subresources(&version.get("subresources"), errors);
    validate_columns(&version.get("additionalPrinterColumns"), errors);
    validate_selectable_fields(version, SchemaLocation::Version, compiled.as_deref(), options, errors);
}

/// See upstream: apiextensions.validateDeprecationWarning
fn validate_deprecation_warning(warning: &FieldValue<'_>, is_deprecated: bool, errors: &mut ErrorList) {
    if !warning.is_set() {
        return;
    }
    if !is_deprecated {
        errors.push(warning.invalid("can only be set for deprecated versions"));
        return;
    }

    if warning.byte_len() > WARNING_MAX {
        errors.push(warning.invalid("must be <= 256 characters long"));
    }
    if warning.text().is_empty() {
        errors.push(warning.invalid("must not be an empty string"));
    }
    if let Some((index, _)) = warning.text().char_indices().find(|(_, letter)| !is_printable(*letter)) {
        errors.push(warning.invalid(format!(
            "must only contain printable UTF-8 characters; non-printable character found at index {index}"
        )));
    }
}

/// Upstream: apiextensions-apiserver/apis/apiextensions.ValidateCustomResourceDefinitionSubresources
pub(super) fn validate_subresources(subresources: &FieldValue<'_>, errors: &mut ErrorList) {
    let scale = subresources.get("scale");
    if !scale.is_set() {
        return;
    }

    for (name, parent) in [("specReplicasPath", ".spec"), ("statusReplicasPath", ".status")] {
        let path = scale.get(name);
        if path.is_empty() {
            errors.push(path.required(""));
        } else if let Some(detail) = json_path_error(path.text()) {
            errors.push(path.invalid(detail));
        } else if !is_below(path.text(), parent) {
            errors.push(path.invalid(format!("should be a json path under {parent}")));
        }
    }

    let selector = scale.get("labelSelectorPath");
    if selector.is_empty() {
        return;
    }
    if let Some(detail) = json_path_error(selector.text()) {
        errors.push(selector.invalid(detail));
    } else if !is_below(selector.text(), ".spec") && !is_below(selector.text(), ".status") {
        errors.push(selector.invalid("should be a json path under either .spec or .status"));
    }
}

fn is_below(path: &str, parent: &str) -> bool {
    path.strip_prefix(parent).is_some_and(|rest| rest.starts_with('.'))
}

/// Upstream: apiextensions-apiserver/apis/apiextensions.validateSimpleJSONPath
fn json_path_error(path: &str) -> Option<&'static str> {
    if path.starts_with('.') { None } else { Some("must be a simple json path starting with .") }
}

/// Upstream: apiextensions-apiserver/apis/apiextensions.ValidateCustomResourceColumnDefinition
pub(super) fn validate_columns(columns: &FieldValue<'_>, errors: &mut ErrorList) {
    for column in columns.items() {
        let name = column.get("name");
        let ty = column.get("type");
        let format = column.get("format");
        let path = column.get("JSONPath");

        required(&name, errors);

        let detail = format!("must be one of {}", COLUMN_TYPES.join(","));
        if ty.is_empty() {
            errors.push(ty.required(detail));
        } else if !COLUMN_TYPES.contains(&ty.text()) {
            errors.push(ty.invalid(detail));
        }
        if !format.is_empty() && !COLUMN_FORMATS.contains(&format.text()) {
            errors.push(format.invalid(format!("must be one of {}", COLUMN_FORMATS.join(","))));
        }

        if path.is_empty() {
            errors.push(path.required(""));
        } else if let Some(detail) = json_path_error(path.text()) {
            errors.push(path.invalid(detail));
        }
    }
}

/// Selectable fields of a version.
const FIELDS_MAX: usize = 8;

/// Selectable fields in `holder`, whose schema is `schema`.
///
/// Upstream: apiextensions-apiserver/apis/apiextensions.ValidateCustomResourceSelectableFields
pub(super) fn validate_selectable_fields(
    holder: &FieldValue<'_>,
    location: SchemaLocation,
    schema: Option<&Structural>,
    options: &Options<'_>,
    errors: &mut ErrorList,
) {
    let fields = holder.get("selectableFields");
    if fields.is_empty() {
        return;
    }

    let (schema_path, detail) = match location {
        SchemaLocation::Spec => {
            ("validation.openAPIV3Schema", "may only be set when validations.schema is included")
        }
        SchemaLocation::Version => (
            "schema.openAPIV3Schema",
            "may only be set when `version.schema.openAPIV3Schema` is not included",
        ),
    };
    let Some(schema) = schema else {
        // A schema that does not compile has its own errors.
        if !holder.get(schema_path).is_set() {
            errors.push(FieldError::invalid(fields.path(), &"".into(), detail));
        }
        return;
    };

    let mut seen = HashSet::new();
    for field in fields.items() {
        let path = field.get("jsonPath");
        if path.is_empty() {
            errors.push(path.required(""));
            continue;
        }
        let (normalized_path, field_schema) = match resolve_path(path.text(), schema) {
            Ok(resolved) => resolved,
            Err(error) => {
                errors.push(path.invalid(format!("is an invalid path: {error}")));
                continue;
            }
        };

        if normalized_path.split(['.', '[']).next() == Some("metadata") {
            errors.push(path.invalid("must not point to fields in metadata"));
        }
        if !matches!(field_schema.ty, Some(SchemaType::String | SchemaType::Boolean | SchemaType::Integer)) {
            errors.push(path.invalid("must point to a field of type string, boolean or integer. Enum string fields and strings with formats are allowed."));
        }
        if !seen.insert(normalized_path) {
            errors.push(path.duplicate());
        }
    }

    if seen.len() > FIELDS_MAX && !had_too_many(holder, location, options) {
        errors.push(FieldError::too_many(fields.path(), seen.len(), FIELDS_MAX));
    }
}

/// Normalized path and schema of the field at a path without brackets.
fn resolve_path<'a>(path: &str, schema: &'a Structural) -> Result<(String, &'a Structural), String> {
    let dotted_prefix = path.split('[').next().unwrap_or_default();
    let found = find_field(dotted_prefix, schema).map_err(|error| error.to_string())?;
    if dotted_prefix == path { Ok(found) } else { Err("array notation is not allowed".to_owned()) }
}

/// Whether an update keeps too many fields.
///
/// See upstream: apiextensions.findTooManySelectableFieldsAllowed
fn had_too_many(holder: &FieldValue<'_>, location: SchemaLocation, options: &Options<'_>) -> bool {
    let old = options.old_spec.and_then(|old| match location {
        SchemaLocation::Spec => Some(old),
        SchemaLocation::Version => {
            let name = holder.value().text_at(&["name"]);
            old.items_at(&["versions"]).iter().find(|version| version.text_at(&["name"]) == name)
        }
    });

    let fields = |holder: &Value| holder.get("selectableFields").cloned().unwrap_or_default();
    old.is_some_and(|old| {
        let old = fields(old);
        let new = fields(holder.value());
        old == new && old.as_list().is_some_and(|old| old.len() > FIELDS_MAX)
    })
}
