//! Rules of structural schemas: each value has one type, which is outside of `allOf`, `anyOf`, `oneOf` and `not`.

use super::{as_schema, completeness, flag, has, text};
use pintle_meta::regexp;
use pintle_meta::{FieldError, Value};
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
pub(super) fn errors(schema: &FieldValue<'_>) -> Vec<FieldError> {
    let mut errors = ErrorList::new();
    invariants(schema, Level::Root, &mut errors);
    completeness::completeness(schema, &mut errors);
    let mut errors = errors.into_vec();
    errors.sort_by_cached_key(ToString::to_string);
    errors
}

/// See upstream: apiserver/schema.validateStructuralInvariants
fn invariants(schema: &FieldValue<'_>, level: Level, errors: &mut ErrorList) {
    if errors.is_full() {
        return;
    }
    let ty = text(schema, "type");
    let properties = schema.get("properties");
    let items = schema.get("items");
    if items.is_set() {
        as_schema(&items, |items| invariants(items, Level::Item, errors));
    } else if ty == "array" {
        errors.push(items.required("must be specified"));
    }
    properties.entries().for_each(|(_, property)| invariants(&property, Level::Field, errors));
    let values = schema.get("additionalProperties");
    if values.is_set() {
        if level == Level::Root {
            errors.push(values.forbidden("must not be used at the root"));
        }
        if values.value().as_map().is_some() {
            as_schema(&values, |values| invariants(values, Level::Field, errors));
        }
    }
    let int_or_string = flag(schema, "x-kubernetes-int-or-string");
    let preserves = flag(schema, "x-kubernetes-preserve-unknown-fields");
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
    value_rules(schema, skips, errors);

    let type_field = schema.get("type");
    if is_embedded && ty != "object" {
        let words = "must be object if x-kubernetes-embedded-resource is true";
        errors.push(if ty.is_empty() { type_field.required(words) } else { type_field.invalid(words) });
    } else if ty.is_empty() && !int_or_string && !preserves {
        errors.push(type_field.required(match level {
            Level::Root => "must not be empty at the root",
            Level::Item => "must not be empty for specified array items",
            Level::Field => "must not be empty for specified object fields",
        }));
    }
    if is_embedded && values.is_set() {
        errors.push(values.forbidden("must not be used if x-kubernetes-embedded-resource is set"));
    }
    if level == Level::Root && !matches!(ty, "" | "object") {
        errors.push(type_field.invalid("must be object at the root"));
    }
    object_members(&properties, level, is_embedded, errors);
    if is_embedded && !preserves && properties.is_empty() {
        errors.push(properties.required(
            "must not be empty if x-kubernetes-embedded-resource is true without x-kubernetes-preserve-unknown-fields",
        ));
    }
}

/// `kind`, `apiVersion` and `metadata` of an object.
///
/// See upstream: apiserver/schema.validateStructuralMetadataInvariants
fn object_members(properties: &FieldValue<'_>, level: Level, is_embedded: bool, errors: &mut ErrorList) {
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
    if level == Level::Root
        && !metadata.value().as_map().is_some_and(|map| map.iter().all(restricts_names_only))
    {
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
    let is = |schema: &Value, ty: &str| {
        schema.text_at(&["type"]) == ty && schema.as_map().is_some_and(|map| map.len() == 1)
    };
    matches!(any_of.and_then(Value::as_list).map(|list| &**list), Some([first, second]) if is(first, "integer") && is(second, "string"))
}

fn first_any_of(schema: &Value) -> Option<&Value> {
    schema.get("allOf")?.as_list()?.first()?.get("anyOf")
}

/// See upstream: apiserver/schema.validateValueValidation
fn value_rules(schema: &FieldValue<'_>, skips: Skips, errors: &mut ErrorList) {
    for name in ["anyOf", "allOf", "oneOf"] {
        if !has(schema, name) || name == "anyOf" && skips.any_of {
            continue;
        }
        let nested = schema.get(name);
        for (index, one) in nested.items().enumerate() {
            let any_of = name == "allOf" && index == 0 && skips.first_all_of;
            nested_rules(&one, Skips { any_of, first_all_of: false }, errors);
        }
    }
    if has(schema, "not") {
        nested_rules(&schema.get("not"), Skips::default(), errors);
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
fn nested_rules(schema: &FieldValue<'_>, skips: Skips, errors: &mut ErrorList) {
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
    value_rules(schema, skips, errors);
    if has(schema, "items") {
        as_schema(&schema.get("items"), |items| nested_rules(items, Skips::default(), errors));
    }
    if has(schema, "properties") {
        let properties = schema.get("properties");
        properties.entries().for_each(|(_, property)| nested_rules(&property, Skips::default(), errors));
        if properties.key("metadata").is_set() {
            errors.push(properties.key("metadata").forbidden("must not be specified in a nested context"));
        }
    }
    for (name, words) in FORBIDDEN {
        let value = schema.value().get(name);
        let is_set = match value {
            // The only one that may be false.
            Some(Value::Bool(false)) => name == "default",
            value => value.is_some_and(|value| !value.is_null()),
        };
        if is_set {
            errors.push(schema.get(name).forbidden(words));
        }
    }
    let values = schema.value().get("additionalProperties");
    if values.is_some_and(|values| !matches!(values, Value::Null | Value::Bool(false))) {
        errors.push(schema.get("additionalProperties").forbidden("must be undefined to be structural"));
    }
    if schema.value().get("x-kubernetes-validations").is_some_and(|rules| !rules.is_empty()) {
        errors.push(schema.get("x-kubernetes-validations").forbidden("must be empty to be structural"));
    }
}
