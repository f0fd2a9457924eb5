//! Keywords of all schemas in a schema, including the topology of lists and maps: `x-kubernetes-list-type`,
//! `x-kubernetes-list-map-keys` and `x-kubernetes-map-type`.

use super::super::options::Options;
use super::rules::{Expressions, SchemaNode, validate_rules};
use super::{as_schema, flag, has, text};
use pintle_cel::{DeclaredKind, DeclaredType};
use pintle_meta::{FieldError, Value};
use pintle_schema::Lookup;
use pintle_schema::structural::{SchemaType, Structural};
use pintle_schema::validation::{ErrorList, FieldValue};
use pintle_schema::validation_rules::declared_type;

/// Types, sorted.
const TYPES: [&str; 6] = ["array", "boolean", "integer", "number", "object", "string"];

/// Errors of a schema: first those of its keywords, then those of `expressions`, which is `None` if they are not
/// checked.
pub(super) fn validate_keywords(
    schema: &FieldValue<'_>,
    compiled: Option<&Structural>,
    expressions: Option<Expressions>,
    options: &Options<'_>,
    errors: &mut ErrorList,
) {
    let mut walker = Walker { options, errors: ErrorList::new(), expressions };
    let node = SchemaNode::root(schema, compiled);
    walker.validate_schema(
        &node,
        Scope { no_defaults: None, in_metadata: false, is_root: true, rules_above: 0 },
    );

    errors.extend(walker.errors);
    if let Some(expressions) = walker.expressions {
        expressions.finish(schema, errors);
    }
}

/// What applies to a schema because of those above it.
#[derive(Clone, Copy)]
struct Scope<'a> {
    /// Why there can be no default, if so.
    no_defaults: Option<&'a str>,
    /// Whether the schema is that of an object's type or metadata, or in it.
    in_metadata: bool,
    is_root: bool,
    /// Number of schemas above that have rules.
    rules_above: usize,
}

struct Walker<'a> {
    options: &'a Options<'a>,
    errors: ErrorList,
    expressions: Option<Expressions>,
}

impl Walker<'_> {
    /// Upstream: apiextensions-apiserver/apis/apiextensions.ValidateCustomResourceDefinitionOpenAPISchema
    fn validate_schema(&mut self, node: &SchemaNode<'_>, scope: Scope<'_>) {
        if self.errors.is_full() {
            return;
        }

        let schema = node.field;
        let errors_before = self.errors.len();
        let has_rules = has(schema, "x-kubernetes-validations");
        let rules_above = scope.rules_above;
        let scope = Scope { rules_above: rules_above + usize::from(has_rules), ..scope };

        self.validate_supported(schema, scope);
        if flag(schema, "uniqueItems") {
            self.errors.push(schema.get("uniqueItems").forbidden(
                "uniqueItems cannot be set to true since the runtime complexity becomes quadratic",
            ));
        }

        let scope_below = Scope { is_root: false, ..scope };
        self.validate_members(node, scope);
        if has(schema, "not") {
            self.validate_nested(&schema.get("not"), scope_below);
        }
        for name in ["allOf", "oneOf", "anyOf"] {
            if has(schema, name) {
                schema.get(name).items().for_each(|subschema| self.validate_nested(&subschema, scope_below));
            }
        }
        if has(schema, "definitions") {
            schema
                .get("definitions")
                .entries()
                .for_each(|(_, subschema)| self.validate_nested(&subschema, scope_below));
        }
        self.validate_items(node, scope_below);
        // Both forms are errors already.
        let (items, dependencies) = (schema.get("items"), schema.get("dependencies"));
        for nested in items.items().chain(dependencies.entries().map(|(_, dependency)| dependency)) {
            as_schema(&nested, |nested| self.validate_nested(nested, scope_below));
        }

        if let Some(Value::Bool(false)) = schema.value().get("x-kubernetes-preserve-unknown-fields") {
            let field = schema.get("x-kubernetes-preserve-unknown-fields");
            self.errors.push(field.invalid("must be true or undefined"));
        }
        validate_map_type(schema, &mut self.errors);
        validate_list_type(schema, self.options.requires_atomic_set_items, &mut self.errors);
        if self.options.requires_list_keys {
            validate_map_list_keys(schema, &mut self.errors);
        }

        if !has_rules || self.errors.is_full() {
            return;
        }
        validate_rules(node, rules_above, &mut self.errors);
        // Expressions are compiled only for a schema without errors, which would cause misleading ones in them.
        if self.errors.len() == errors_before
            && let Some(expressions) = &mut self.expressions
        {
            expressions.check(node);
        }
    }

    /// `additionalProperties` and `properties`.
    fn validate_members(&mut self, node: &SchemaNode<'_>, scope: Scope<'_>) {
        let schema = node.field;
        let properties = schema.get("properties");
        let additional =
            schema.value().get("additionalProperties").filter(|additional| !additional.is_null());
        if additional.is_some_and(|additional| *additional != Value::Bool(true)) && !properties.is_empty() {
            let detail = "additionalProperties and properties are mutual exclusive";
            self.errors.push(schema.get("additionalProperties").forbidden(detail));
        }

        if additional.is_some_and(|additional| additional.as_map().is_some()) {
            let no_defaults = if scope.in_metadata {
                Some("inside additionalProperties applying to object metadata")
            } else {
                scope.no_defaults
            };
            let compiled = node.compiled.and_then(Structural::values).map(|values| &**values);
            as_schema(&schema.get("additionalProperties"), |field| {
                self.validate_schema(
                    &node.below(field, compiled),
                    Scope { no_defaults, is_root: false, ..scope },
                );
            });
        }

        let is_object = scope.is_root || flag(schema, "x-kubernetes-embedded-resource");
        let object_type = match node.compiled {
            Some(schema) if is_object && scope.rules_above > 0 => declared_type(schema, true),
            _ => None,
        };
        let has_known_map_type = !has(schema, "x-kubernetes-map-type")
            || matches!(text(schema, "x-kubernetes-map-type"), "atomic" | "granular");

        for (name, field) in properties.entries() {
            let is_metadata = is_object && matches!(name, "metadata" | "kind" | "apiVersion");
            let reason = format!("in top-level {name}");
            let no_defaults =
                if is_metadata && scope.is_root { Some(reason.as_str()) } else { scope.no_defaults };
            let in_metadata = scope.in_metadata || is_metadata;

            let compiled = node.compiled.and_then(|schema| schema.property(name)).map(|property| &**property);
            let mut below = node.below(&field, compiled);
            let parent_type = if is_metadata { object_type.as_ref() } else { node.inherited_type };
            below.inherited_type = parent_type.and_then(|ty| field_type(ty, name));
            if !has_known_map_type {
                below.uncorrelatable = below.uncorrelatable.or(Some(schema));
            }
            self.validate_schema(&below, Scope { no_defaults, in_metadata, is_root: false, ..scope });
        }
    }

    fn validate_items(&mut self, node: &SchemaNode<'_>, scope: Scope<'_>) {
        let schema = node.field;
        let items = schema.get("items");
        if items.value().as_map().is_none() {
            return;
        }

        // Items are only found in the old object by their keys.
        let is_correlatable = text(schema, "x-kubernetes-list-type") == "map";
        let compiled = node.compiled.and_then(|schema| schema.items.as_deref());
        as_schema(&items, |field| {
            let mut below = node.below(field, compiled);
            if !is_correlatable {
                below.uncorrelatable = below.uncorrelatable.or(Some(schema));
            }
            self.validate_schema(&below, scope);
        });
    }

    /// Schema that only restricts values: it cannot have expressions.
    fn validate_nested(&mut self, field: &FieldValue<'_>, scope: Scope<'_>) {
        let expressions = self.expressions.take();
        self.validate_schema(&SchemaNode::root(field, None), scope);
        self.expressions = expressions;
    }

    /// Upstream: apiextensions-apiserver/apis/apiextensions.specStandardValidatorV3.validate
    fn validate_supported(&mut self, schema: &FieldValue<'_>, scope: Scope<'_>) {
        const UNSUPPORTED: [&str; 6] =
            ["id", "additionalItems", "patternProperties", "definitions", "dependencies", "$ref"];
        let ty = text(schema, "type");
        if self.options.requires_known_types && !ty.is_empty() && SchemaType::parse(ty).is_none() {
            self.errors.push(schema.get("type").not_supported(&TYPES));
        }
        if let Some(reason) = scope.no_defaults
            && has(schema, "default")
        {
            self.errors.push(schema.get("default").forbidden(format!("must not be set {reason}")));
        }

        for name in UNSUPPORTED {
            let value = schema.value().get(name);
            let is_set = match value.map(Value::plain) {
                Some(Value::Bool(_)) => true,
                Some(Value::String(_)) if name == "$ref" => true,
                Some(Value::Map(_)) if matches!(name, "dependencies" | "additionalItems") => true,
                value => value.is_some_and(|value| !value.is_empty()),
            };
            if is_set {
                self.errors.push(schema.get(name).forbidden(format!("{name} is not supported")));
            }
        }

        if ty == "null" {
            let detail = "type cannot be set to null, use nullable as an alternative";
            self.errors.push(schema.get("type").forbidden(detail));
        }
        if schema.value().get("items").is_some_and(|items| items.as_list().is_some()) {
            self.errors.push(schema.get("items").forbidden("items must be a schema object and not an array"));
        }
        if scope.in_metadata && flag(schema, "x-kubernetes-embedded-resource") {
            let field = schema.get("x-kubernetes-embedded-resource");
            self.errors.push(field.forbidden("must not be used inside of resource meta"));
        }
    }
}

/// See upstream: apiextensions.propertyTypeInfoAccessor
fn field_type<'a>(ty: &'a DeclaredType, name: &str) -> Option<&'a DeclaredType> {
    let DeclaredKind::Object(object) = &ty.kind else { return None };
    object.field(name).map(|field| &field.ty)
}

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
fn validate_map_type(schema: &FieldValue<'_>, errors: &mut ErrorList) {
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
fn validate_list_type(schema: &FieldValue<'_>, requires_atomic_items: bool, errors: &mut ErrorList) {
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
fn validate_map_list_keys(schema: &FieldValue<'_>, errors: &mut ErrorList) {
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
