//! Root of a schema.

use super::{flag, text};
use pintle_meta::Value;
use pintle_schema::validation::{ErrorList, FieldValue};

/// Members that the root cannot have beside the status subresource, whose schema is `properties.status` alone. The
/// first three are checked before the type.
const FORBIDDEN: [&str; 22] = [
    "id",
    "$schema",
    "$ref",
    "nullable",
    "default",
    "enum",
    "maxProperties",
    "minProperties",
    "allOf",
    "oneOf",
    "anyOf",
    "not",
    "additionalProperties",
    "patternProperties",
    "dependencies",
    "additionalItems",
    "definitions",
    "x-kubernetes-embedded-resource",
    "x-kubernetes-int-or-string",
    "x-kubernetes-list-map-keys",
    "x-kubernetes-list-type",
    "x-kubernetes-map-type",
];

/// Other members, by their names in Go.
const ALLOWED: &str = "Description Type Format Title Maximum ExclusiveMaximum Minimum ExclusiveMinimum MaxLength MinLength Pattern MaxItems MinItems UniqueItems MultipleOf Required Items Properties ExternalDocs Example XPreserveUnknownFields XValidations";

/// Upstream: apiextensions-apiserver/apis/apiextensions.validateCustomResourceDefinitionValidation
pub(super) fn validate_root(schema: &FieldValue<'_>, has_status: bool, errors: &mut ErrorList) {
    if has_status {
        validate_root_with_status(schema, errors);
    }
    if flag(schema, "nullable") {
        errors.push(schema.get("nullable").forbidden("nullable cannot be true at the root"));
    }
}

/// Only the first error is reported.
fn validate_root_with_status(schema: &FieldValue<'_>, errors: &mut ErrorList) {
    let is_set = |name: &&str| match schema.value().get(name).map(Value::plain) {
        None | Some(Value::Null) => false,
        Some(Value::Bool(false)) => matches!(*name, "default" | "additionalProperties" | "additionalItems"),
        Some(Value::String(text)) => !text.is_empty() || *name == "default",
        Some(_) => true,
    };

    let ty = text(schema, "type");
    if !FORBIDDEN[..3].iter().any(&is_set) && !matches!(ty, "" | "object") {
        let detail = r#"only "object" is allowed as the type at the root of the schema if the status subresource is enabled"#;
        errors.push(schema.get("type").invalid(detail));
    } else if FORBIDDEN.iter().any(&is_set) {
        errors.push(schema.invalid(format!(
            "only [{ALLOWED}] fields are allowed at the root of the schema if the status subresource is enabled"
        )));
    }
}
