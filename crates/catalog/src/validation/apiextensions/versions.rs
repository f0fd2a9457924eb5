//! Versions of a CRD, and what all of them can have in common.

use super::options::Options;
use super::{schema, selectable_fields};
use pintle_meta::field::is_printable;
use pintle_schema::validation::{ErrorList, FieldValue};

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
    selectable_fields::validate_selectable_fields(
        version,
        SchemaLocation::Version,
        compiled.as_deref(),
        options,
        errors,
    );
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

        if name.is_empty() {
            errors.push(name.required(""));
        }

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
