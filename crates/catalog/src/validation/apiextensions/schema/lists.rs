//! Topology of lists and maps: `x-kubernetes-list-type`, `x-kubernetes-list-map-keys`, `x-kubernetes-map-type`.

use super::{as_schema, has, text};
use pintle_meta::{FieldError, Value};
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue};

const LIST_TYPE: &str = "x-kubernetes-list-type";
const LIST_KEYS: &str = "x-kubernetes-list-map-keys";
const MAP_TYPE: &str = "x-kubernetes-map-type";

/// Reports a `type` that is not the one that `extension` requires.
fn report_wrong_type(schema: &FieldValue<'_>, required_type: &str, extension: &str, errors: &mut ErrorList) {
    let ty = schema.get("type");
    let detail = format!("must be {required_type} if {extension} is specified");
    match text(schema, "type") {
        "" => errors.push(ty.required(detail)),
        _ => errors.push(ty.invalid(detail)),
    }
}

/// Upstream: apiextensions-apiserver/apis/apiextensions.ValidateCustomResourceDefinitionOpenAPISchema
pub(super) fn validate_map_type(schema: &FieldValue<'_>, errors: &mut ErrorList) {
    if !has(schema, MAP_TYPE) {
        return;
    }

    if text(schema, "type") != "object" {
        report_wrong_type(schema, "object", MAP_TYPE, errors);
    }
    if !matches!(text(schema, MAP_TYPE), "atomic" | "granular") {
        errors.push(schema.get(MAP_TYPE).not_supported(&["atomic", "granular"]));
    }
}

/// Upstream: apiextensions-apiserver/apis/apiextensions.ValidateCustomResourceDefinitionOpenAPISchema
pub(super) fn validate_list_type(
    schema: &FieldValue<'_>,
    requires_atomic_items: bool,
    errors: &mut ErrorList,
) {
    let list_type = text(schema, LIST_TYPE);
    let items = schema.get("items");
    if has(schema, LIST_TYPE) && text(schema, "type") != "array" {
        report_wrong_type(schema, "array", LIST_TYPE, errors);
    } else if requires_atomic_items && list_type == "set" {
        validate_set_items(&items, errors);
    }

    if has(schema, LIST_TYPE) && !matches!(list_type, "atomic" | "set" | "map") {
        errors.push(schema.get(LIST_TYPE).not_supported(&["atomic", "set", "map"]));
    }

    let keys = schema.get(LIST_KEYS);
    if !keys.is_empty() && list_type != "map" {
        let field = schema.get(LIST_TYPE);
        let detail = "must be map if x-kubernetes-list-map-keys is non-empty";
        errors.push(if has(schema, LIST_TYPE) { field.invalid(detail) } else { field.required(detail) });
    }

    if list_type != "map" {
        return;
    }
    if keys.is_empty() {
        errors.push(keys.required("must not be empty if x-kubernetes-list-type is map"));
    }
    if !items.is_set() {
        errors.push(items.required("must have a schema if x-kubernetes-list-type is map"));
        return;
    }
    if items.value().as_map().is_none() {
        let detail = "must only have a single schema if x-kubernetes-list-type is map";
        errors.push(items.invalid(detail));
        return;
    }
    as_schema(&items, |items| validate_map_items(items, &keys, errors));
}

/// Items of a set must be atomic.
fn validate_set_items(items: &FieldValue<'_>, errors: &mut ErrorList) {
    const DETAIL: &str = "must be atomic as item of a list with x-kubernetes-list-type=set";
    if items.value().as_map().is_none() {
        return;
    }

    as_schema(items, |items| {
        // Errors about maps show the list type, too.
        let list_type = items.value().get(LIST_TYPE).unwrap_or(&Value::Null);
        let name = match text(items, "type") {
            "array" if !matches!(text(items, LIST_TYPE), "" | "atomic") => LIST_TYPE,
            "object" if text(items, MAP_TYPE) != "atomic" => MAP_TYPE,
            _ => return,
        };
        errors.push(FieldError::invalid(items.get(name).path(), list_type, DETAIL));
    });
}

/// Items of a list of type `map`.
fn validate_map_items(items: &FieldValue<'_>, keys: &FieldValue<'_>, errors: &mut ErrorList) {
    if text(items, "type") != "object" {
        let detail = "must be object if parent array's x-kubernetes-list-type is map";
        errors.push(items.get("type").invalid(detail));
        return;
    }

    let properties = items.get("properties");
    let mut seen = Lookup::new();
    for key in keys.list().iter().filter_map(Value::as_str) {
        if errors.is_full() {
            return;
        }
        let property = properties.key(key);
        if !property.is_set() {
            errors.push(keys.invalid("entries must all be names of item properties"));
        } else if matches!(text(&property, "type"), "array" | "object") {
            // The error shows the type of the items.
            let detail = "must be a scalar type if parent array's x-kubernetes-list-type is map";
            errors.push(FieldError::invalid(property.get("type").path(), &"object".into(), detail));
        }
        if !seen.add(key) {
            errors.push(keys.invalid("must not contain duplicate entries"));
        }
    }
}

/// Items of sets and maps cannot be null, and those of maps always have their keys.
///
/// Upstream: apiextensions-apiserver/apis/apiextensions.validateMapListKeysMapSet
pub(super) fn validate_map_list_keys(schema: &FieldValue<'_>, errors: &mut ErrorList) {
    let list_type = text(schema, LIST_TYPE);
    let items = schema.get("items");
    if !matches!(list_type, "set" | "map") || items.value().as_map().is_none() {
        return;
    }

    as_schema(&items, |items| {
        if items.get("nullable").flag() {
            let detail = format!("cannot be nullable when x-kubernetes-list-type is {list_type}");
            errors.push(items.get("nullable").forbidden(detail));
        }

        if list_type != "map" {
            return;
        }
        let properties = items.get("properties");
        let required = items.get("required");
        let required = Lookup::of(required.list().iter().filter_map(Value::as_str));
        let keys = schema.get(LIST_KEYS);
        for key in keys.list().iter().filter_map(Value::as_str) {
            if errors.is_full() {
                return;
            }
            let property = properties.key(key);
            if !property.is_set() {
                continue;
            }
            if !required.has(key) && !has(&property, "default") {
                errors.push(property.get("default").required("this property is in x-kubernetes-list-map-keys, so it must have a default or be a required property"));
            }
            if property.get("nullable").flag() {
                let detail = "this property is in x-kubernetes-list-map-keys, so it cannot be nullable";
                errors.push(property.get("nullable").forbidden(detail));
            }
        }
    });
}

/// Whether a schema is that of a set whose items are not atomic.
///
/// See upstream: apiextensions.hasNonAtomicSetType
pub(in super::super) fn has_non_atomic_set_type(schema: &Value) -> bool {
    let mut errors = ErrorList::new();
    if schema.text_at(&[LIST_TYPE]) == "set" {
        validate_set_items(&FieldValue::root(schema, *super::SCHEMA).get("items"), &mut errors);
    }
    !errors.is_empty()
}

/// Whether a schema is that of a list whose items can be null, or without their keys.
///
/// Upstream: apiextensions-apiserver/apis/apiextensions.hasInvalidMapListKeysMapSet
pub(in super::super) fn has_invalid_map_list_keys(schema: &Value) -> bool {
    let mut errors = ErrorList::new();
    validate_map_list_keys(&FieldValue::root(schema, *super::SCHEMA), &mut errors);
    !errors.is_empty()
}
