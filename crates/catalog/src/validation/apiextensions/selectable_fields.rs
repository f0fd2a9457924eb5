//! Fields by which lists and watches can be filtered.

use super::options::Options;
use super::versions::SchemaLocation;
use pintle_meta::{FieldError, Value};
use pintle_schema::structural::{SchemaType, Structural};
use pintle_schema::validation::{ErrorList, FieldValue};
use pintle_schema::validation_rules::find_field;
use std::collections::HashSet;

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
