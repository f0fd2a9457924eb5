//! Rules of structural schemas: each value has one type, which is outside of `allOf`, `anyOf`, `oneOf` and `not`.

use super::{as_schema, flag, has, text};
use pintle_meta::{FieldError, Value, regexp};
use pintle_schema::validation::{ErrorList, FieldValue};

/// Position of a schema.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Level {
    Root,
    Item,
    Field,
}

/// Errors sorted by their text.
///
/// See upstream: apiserver/schema.ValidateStructural
pub(super) fn validate_structural(schema: &FieldValue<'_>) -> Vec<FieldError> {
    let mut errors = ErrorList::new();
    validate_structural_invariants(schema, Level::Root, &mut errors);
    validate_structural_completeness(schema, &mut errors);

    let mut errors = errors.into_vec();
    errors.sort_by_cached_key(ToString::to_string);
    errors
}

/// See upstream: apiserver/schema.validateStructuralInvariants
fn validate_structural_invariants(schema: &FieldValue<'_>, level: Level, errors: &mut ErrorList) {
    if errors.is_full() {
        return;
    }

    let ty = text(schema, "type");
    let properties = schema.get("properties");
    let items = schema.get("items");
    if items.is_set() {
        as_schema(&items, |items| validate_structural_invariants(items, Level::Item, errors));
    } else if ty == "array" {
        errors.push(items.required("must be specified"));
    }
    properties
        .entries()
        .for_each(|(_, property)| validate_structural_invariants(&property, Level::Field, errors));

    let additional = schema.get("additionalProperties");
    if additional.is_set() {
        if level == Level::Root {
            errors.push(additional.forbidden("must not be used at the root"));
        }
        if additional.value().as_map().is_some() {
            as_schema(&additional, |additional| {
                validate_structural_invariants(additional, Level::Field, errors)
            });
        }
    }

    let int_or_string = flag(schema, "x-kubernetes-int-or-string");
    let preserves_unknown_fields = flag(schema, "x-kubernetes-preserve-unknown-fields");
    let is_embedded = flag(schema, "x-kubernetes-embedded-resource");
    for name in ["x-kubernetes-preserve-unknown-fields", "x-kubernetes-embedded-resource"] {
        if int_or_string && flag(schema, name) {
            errors.push(schema.get(name).invalid("must be false if x-kubernetes-int-or-string is true"));
        }
    }

    let skips = Skips {
        any_of: is_int_or_string(schema.value().get("anyOf")),
        first_all_of: is_int_or_string(first_any_of(schema.value())),
    };
    validate_value_validation(schema, skips, errors);

    let type_field = schema.get("type");
    if is_embedded && ty != "object" {
        let detail = "must be object if x-kubernetes-embedded-resource is true";
        errors.push(if ty.is_empty() { type_field.required(detail) } else { type_field.invalid(detail) });
    } else if ty.is_empty() && !int_or_string && !preserves_unknown_fields {
        errors.push(type_field.required(match level {
            Level::Root => "must not be empty at the root",
            Level::Item => "must not be empty for specified array items",
            Level::Field => "must not be empty for specified object fields",
        }));
    }

    if is_embedded && additional.is_set() {
        errors.push(additional.forbidden("must not be used if x-kubernetes-embedded-resource is set"));
    }
    if level == Level::Root && !matches!(ty, "" | "object") {
        errors.push(type_field.invalid("must be object at the root"));
    }

    validate_metadata_invariants(&properties, level, is_embedded, errors);
    if is_embedded && !preserves_unknown_fields && properties.is_empty() {
        errors.push(properties.required(
            "must not be empty if x-kubernetes-embedded-resource is true without x-kubernetes-preserve-unknown-fields",
        ));
    }
}

/// `kind`, `apiVersion` and `metadata` of an object.
///
/// See upstream: apiserver/schema.validateStructuralMetadataInvariants
fn validate_metadata_invariants(
    properties: &FieldValue<'_>,
    level: Level,
    is_embedded: bool,
    errors: &mut ErrorList,
) {
    let is_object = level == Level::Root || is_embedded;
    for name in ["kind", "apiVersion"] {
        let property = properties.key(name);
        if is_object && property.is_set() && text(&property, "type") != "string" {
            errors.push(property.get("type").invalid("must be string"));
        }
    }

    let metadata = properties.key("metadata");
    if !metadata.is_set() {
        return;
    }
    if is_object && text(&metadata, "type") != "object" {
        errors.push(metadata.get("type").invalid("must be object"));
    }

    let restricts_names_only = |(name, value): (&pintle_meta::Str, &Value)| match name.as_str() {
        "type" | "default" => true,
        "properties" => {
            let mut names = value.as_map().into_iter().flat_map(|map| map.keys());
            names.all(|name| matches!(name.as_str(), "name" | "generateName"))
        }
        "additionalProperties" => value.is_null(),
        _ => matches!(value, Value::Null | Value::Bool(false)) || value.as_str() == Some(""),
    };
    let is_allowed = |map: &pintle_meta::Map| map.iter().all(restricts_names_only);
    if level == Level::Root && !metadata.value().as_map().is_some_and(is_allowed) {
        errors.push(metadata.forbidden(
            "must not specify anything other than name and generateName, but metadata is implicitly specified",
        ));
    }
}

/// The two places in which an int-or-string may repeat its types.
#[derive(Clone, Copy, Default)]
struct Skips {
    /// `anyOf` of the schema.
    any_of: bool,
    /// `anyOf` of the first schema in `allOf`.
    first_all_of: bool,
}

/// Whether `anyOf` is exactly an integer or a string.
fn is_int_or_string(any_of: Option<&Value>) -> bool {
    let has_only_type = |schema: &Value, ty: &str| {
        schema.text_at(&["type"]) == ty && schema.as_map().is_some_and(|map| map.len() == 1)
    };
    let Some([first, second]) = any_of.and_then(Value::as_list).map(|list| &**list) else { return false };
    has_only_type(first, "integer") && has_only_type(second, "string")
}

fn first_any_of(schema: &Value) -> Option<&Value> {
    schema.get("allOf")?.as_list()?.first()?.get("anyOf")
}

/// See upstream: apiserver/schema.validateValueValidation
fn validate_value_validation(schema: &FieldValue<'_>, skips: Skips, errors: &mut ErrorList) {
    for name in ["anyOf", "allOf", "oneOf"] {
        if !has(schema, name) || (name == "anyOf" && skips.any_of) {
            continue;
        }
        let nested = schema.get(name);
        for (index, subschema) in nested.items().enumerate() {
            let any_of = name == "allOf" && index == 0 && skips.first_all_of;
            validate_nested_value_validation(&subschema, Skips { any_of, first_all_of: false }, errors);
        }
    }
    if has(schema, "not") {
        validate_nested_value_validation(&schema.get("not"), Skips::default(), errors);
    }

    let pattern = text(schema, "pattern");
    if !pattern.is_empty()
        && let Err(error) = regexp::compile(pattern)
    {
        let detail = format!("must be a valid regular expression, but isn't: {error}");
        errors.push(schema.get("pattern").invalid(detail));
    }
}

/// Schema in `allOf`, `anyOf`, `oneOf` or `not`, which can only restrict values.
///
/// See upstream: apiserver/schema.validateNestedValueValidation
fn validate_nested_value_validation(schema: &FieldValue<'_>, skips: Skips, errors: &mut ErrorList) {
    const FORBIDDEN: [(&str, &str); 11] = [
        ("type", "must be empty to be structural"),
        ("default", "must be undefined to be structural"),
        ("title", "must be empty to be structural"),
        ("description", "must be empty to be structural"),
        ("nullable", "must be false to be structural"),
        ("x-kubernetes-preserve-unknown-fields", "must be false to be structural"),
        ("x-kubernetes-embedded-resource", "must be false to be structural"),
        ("x-kubernetes-int-or-string", "must be false to be structural"),
        ("x-kubernetes-list-map-keys", "must be empty to be structural"),
        ("x-kubernetes-list-type", "must be undefined to be structural"),
        ("x-kubernetes-map-type", "must be undefined to be structural"),
    ];

    if errors.is_full() {
        return;
    }

    validate_value_validation(schema, skips, errors);
    if has(schema, "items") {
        as_schema(&schema.get("items"), |items| {
            validate_nested_value_validation(items, Skips::default(), errors)
        });
    }
    if has(schema, "properties") {
        let properties = schema.get("properties");
        properties
            .entries()
            .for_each(|(_, property)| validate_nested_value_validation(&property, Skips::default(), errors));
        if properties.key("metadata").is_set() {
            errors.push(properties.key("metadata").forbidden("must not be specified in a nested context"));
        }
    }

    for (name, detail) in FORBIDDEN {
        let value = schema.value().get(name);
        let is_set = match value {
            // `false` is the zero value of a flag, but a value like any other for `default`.
            Some(Value::Bool(false)) => name == "default",
            value => value.is_some_and(|value| !value.is_null()),
        };
        if is_set {
            errors.push(schema.get(name).forbidden(detail));
        }
    }

    let additional = schema.value().get("additionalProperties");
    if additional.is_some_and(|additional| !matches!(additional, Value::Null | Value::Bool(false))) {
        errors.push(schema.get("additionalProperties").forbidden("must be undefined to be structural"));
    }
    if schema.value().get("x-kubernetes-validations").is_some_and(|rules| !rules.is_empty()) {
        errors.push(schema.get("x-kubernetes-validations").forbidden("must be empty to be structural"));
    }
}

/// Each value that is restricted in `allOf`, `anyOf`, `oneOf` or `not` must also be declared outside of them.
///
/// See upstream: apiserver/schema.validateStructuralCompleteness
fn validate_structural_completeness(schema: &FieldValue<'_>, errors: &mut ErrorList) {
    validate_value_validation_completeness(schema, schema, errors);
}

/// Restrictions in `rules` of the value that `declared` describes.
///
/// See upstream: apiserver/schema.validateValueValidationCompleteness
fn validate_value_validation_completeness(
    rules: &FieldValue<'_>,
    declared: &FieldValue<'_>,
    errors: &mut ErrorList,
) {
    for name in ["allOf", "anyOf", "oneOf"] {
        if has(rules, name) {
            let junctor = rules.get(name);
            junctor.items().for_each(|rule| validate_nested_completeness(&rule, declared, errors));
        }
    }
    if has(rules, "not") {
        validate_nested_completeness(&rules.get("not"), declared, errors);
    }
}

/// See upstream: apiserver/schema.validateNestedValueValidationCompleteness
fn validate_nested_completeness(rule: &FieldValue<'_>, declared: &FieldValue<'_>, errors: &mut ErrorList) {
    if errors.is_full() {
        return;
    }
    if !declared.is_set() {
        errors.push(declared.required(format!("because it is defined in {}", rule.path())));
        return;
    }

    validate_value_validation_completeness(rule, declared, errors);
    if has(rule, "items") {
        as_schema(&rule.get("items"), |rule| {
            as_schema(&declared.get("items"), |declared| {
                validate_nested_completeness(rule, declared, errors)
            });
        });
    }
    if has(rule, "properties") {
        let rules = rule.get("properties");
        let properties = declared.get("properties");
        rules
            .entries()
            .for_each(|(name, rule)| validate_nested_completeness(&rule, &properties.key(name), errors));
    }
}
