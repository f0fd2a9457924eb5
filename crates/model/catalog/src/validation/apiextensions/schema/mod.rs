//! `openAPIV3Schema` of a CRD.

mod defaults;
pub(super) mod keywords;
mod rules;
mod structural;

use super::options::Options;
use crate::cells::is_set;
use crate::fields;
use pintle_meta::field::aggregate;
use pintle_meta::{FieldError, Value};
use pintle_schema::Struct;
use pintle_schema::structural::{Structural, has_unknown_members};
use pintle_schema::validation::{ErrorList, FieldValue};
use rules::Expressions;
use std::sync::{Arc, LazyLock};

/// Type of a schema in the storage version.
static SCHEMA: LazyLock<&'static Struct> = LazyLock::new(|| {
    fields::definition("io.k8s.apiextensions-apiserver.pkg.apis.apiextensions.v1beta1.JSONSchemaProps")
});

/// Validates the schema in the CustomResourceValidation of a version, and returns it compiled if it can be.
///
/// Upstream: apiextensions-apiserver/apis/apiextensions.validateCustomResourceDefinitionValidation
pub(super) fn validate_schema(
    holder: &FieldValue<'_>,
    version: &str,
    has_status: bool,
    options: &Options<'_>,
    errors: &mut ErrorList,
) -> Option<Arc<Structural>> {
    let schema = holder.get("openAPIV3Schema");
    if !schema.is_set() {
        return None;
    }

    let errors_before = errors.len();
    validate_root(&schema, has_status, errors);
    let errors_after_root = errors.len();

    let kubernetes = options.compatibility.version();
    let mut compiled =
        Structural::compile_for_validation(schema.value(), kubernetes, options.requires_known_types);
    // It has passed all checks below, but perhaps in an earlier release, in which they were less strict.
    if options.was_pruned() && options.keeps_schema(version, holder.value()) {
        return compiled.ok();
    }
    // The compiler ignores an empty one, which earlier releases have stored.
    if schema_has(schema.value(), &|schema| is_set(schema, &["additionalItems"])) {
        compiled = Err("OpenAPIV3Schema 'additionalItems' is not supported".to_owned());
    }

    if options.requires_structural_schemas
        && let Ok(compiled) = &compiled
    {
        let structural_errors = structural::validate_structural(&schema);
        if structural_errors.is_empty() {
            defaults::validate_defaults(&schema, compiled, options, errors);
        } else {
            errors.extend(structural_errors);
        }
    }
    let has_structural_errors = errors.len() > errors_after_root;

    // Rules are compiled for valid structural schemas only: their errors would not help otherwise.
    let checks_expressions =
        options.requires_structural_schemas && compiled.is_ok() && !has_structural_errors;
    let expressions = if checks_expressions {
        Some(Expressions::new(options.keeps_schema(version, holder.value()), options.compatibility.clone()))
    } else {
        None
    };
    keywords::validate_keywords(&schema, compiled.as_deref().ok(), expressions, options, errors);

    match compiled {
        Ok(compiled) => Some(compiled),
        Err(error) => {
            // The compile error is a fallback: the checks above report most mistakes in kube-apiserver's words.
            if options.requires_structural_schemas && errors.len() == errors_before {
                errors.push(FieldError::invalid(schema.path(), &"".into(), error));
            }
            None
        }
    }
}

/// Calls `visit` with a field that is a schema, although its type allows other values too.
fn as_schema(field: &FieldValue<'_>, visit: impl FnOnce(&FieldValue<'_>)) {
    let schema = FieldValue::root(field.value(), *SCHEMA);
    visit(&schema.reported_at(field));
}

/// Text of a member of a schema, or "".
fn text<'a>(schema: &FieldValue<'a>, member: &str) -> &'a str {
    schema.value().get(member).and_then(Value::as_str).unwrap_or_default()
}

/// Flag of a schema.
fn flag(schema: &FieldValue<'_>, member: &str) -> bool {
    schema.value().get(member).and_then(Value::as_bool).unwrap_or_default()
}

/// Whether a schema has a member that is not null.
fn has(schema: &FieldValue<'_>, member: &str) -> bool {
    schema.value().get(member).is_some_and(|value| !value.is_null())
}

/// Schemas of a spec: the common one, or those of its versions.
pub(super) fn of_spec(spec: &Value) -> impl Iterator<Item = &Value> {
    let versions = spec.items_at(&["versions"]);
    let of_versions = versions.iter().map(|version| version.at(&["schema", "openAPIV3Schema"]));
    let all = std::iter::once(spec.at(&["validation", "openAPIV3Schema"])).chain(of_versions);
    all.flatten().filter(|schema| !schema.is_null())
}

/// See upstream: apiextensions.allVersionsSpecifyOpenAPISchema
pub(super) fn all_versions_specify_schema(spec: &Value) -> bool {
    is_set(spec, &["validation", "openAPIV3Schema"])
        || spec.items_at(&["versions"]).iter().all(|version| is_set(version, &["schema", "openAPIV3Schema"]))
}

/// Whether a schema has defaults.
pub(super) fn has_defaults(schema: &Value) -> bool {
    schema_has(schema, &|schema| is_set(schema, &["default"]))
}

/// Whether a schema uses extensions that need a structural schema.
///
/// See upstream: apiextensions.schemaHasKubernetesExtensions
pub(super) fn has_kubernetes_extensions(schema: &Value) -> bool {
    const EXTENSIONS: [&str; 6] = [
        "x-kubernetes-embedded-resource",
        "x-kubernetes-preserve-unknown-fields",
        "x-kubernetes-int-or-string",
        "x-kubernetes-list-map-keys",
        "x-kubernetes-list-type",
        "x-kubernetes-validations",
    ];
    let has = |schema: &Value, name: &&str| schema.get(name).is_some_and(|value| !value.is_empty());
    schema_has(schema, &|schema| EXTENSIONS.iter().any(|name| has(schema, name)))
}

/// Whether a stored schema is structural.
///
/// See upstream: apiextensions.schemaIsNonStructural
pub(super) fn is_structural(schema: &Value) -> bool {
    Structural::compile(schema).is_ok()
        && structural::validate_structural(&FieldValue::root(schema, *SCHEMA)).is_empty()
}

/// Whether a stored schema has a default with unknown fields.
///
/// See upstream: apiextensions.schemaHasUnprunedDefaults
pub(super) fn has_unpruned_defaults(schema: &Value) -> bool {
    fn is_unpruned(schema: &Structural) -> bool {
        let mut children =
            schema.properties.iter().map(|(_, schema)| schema).chain(&schema.items).chain(schema.values());
        has_unknown_members(schema, &schema.default) || children.any(|schema| is_unpruned(schema))
    }
    // kube-apiserver gives up if the default of the root is no object.
    let is_searched = |schema: &Structural| matches!(schema.default, Value::Null | Value::Map(_));

    has_defaults(schema)
        && Structural::compile(schema).is_ok_and(|schema| is_searched(&schema) && is_unpruned(&schema))
}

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

/// Validates the root of a schema.
///
/// Upstream: apiextensions-apiserver/apis/apiextensions.validateCustomResourceDefinitionValidation
fn validate_root(schema: &FieldValue<'_>, has_status: bool, errors: &mut ErrorList) {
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
        Some(Value::String(text)) => !text.is_empty() || matches!(*name, "default" | "$ref"),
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

const CRD: &str = "io.k8s.apiextensions-apiserver.pkg.apis.apiextensions.v1.CustomResourceDefinition";

/// Status, reason and message of the condition NonStructuralSchema for a CRD in v1; `None` if it has to have no such
/// condition. Only CRDs that were created in v1beta1 have it: v1 rejects what it reports.
///
/// See upstream: nonstructuralschema.calculateCondition
pub(crate) fn non_structural_condition(crd: &Value) -> Option<(&'static str, &'static str, String)> {
    let crd = FieldValue::root(crd, fields::definition(CRD));
    let mut errors = Vec::new();

    let preserves_unknown = crd.get("spec.preserveUnknownFields");
    if preserves_unknown.flag() {
        errors.push(preserves_unknown.invalid("must be false"));
    }

    let versions = crd.get("spec.versions");
    for version in versions.items() {
        let schema = version.get("schema.openAPIV3Schema");
        if !schema.is_set() {
            continue;
        }
        if let Err(error) = Structural::compile(schema.value()) {
            let name = version.value().text_at(&["name"]);
            let message = format!("failed to check validation schema for version {name}: {error}");
            return Some(("Unknown", "StructuralError", message));
        }
        errors.extend(structural::validate_structural(&schema));
    }

    if errors.is_empty() {
        return None;
    }
    Some(("True", "Violations", aggregate(errors)))
}

/// Whether `predicate` holds for a schema, or for one in it.
///
/// See upstream: apiextensions.SchemaHas
pub(super) fn schema_has(schema: &Value, predicate: &dyn Fn(&Value) -> bool) -> bool {
    predicate(schema) || children(schema).any(|schema| schema_has(schema, predicate))
}

/// Calls `visit` with a schema and all in it.
pub(super) fn each_schema<'a>(schema: &'a Value, visit: &mut dyn FnMut(&'a Value)) {
    visit(schema);
    children(schema).for_each(|schema| each_schema(schema, visit));
}

/// Schemas directly in a schema.
fn children(schema: &Value) -> impl Iterator<Item = &Value> {
    let member = |name: &str| schema.get(name);
    let lists =
        ["items", "allOf", "anyOf", "oneOf"].into_iter().filter_map(member).filter_map(Value::as_list);
    let single = ["items", "not", "additionalProperties", "additionalItems"].into_iter().filter_map(member);
    let maps =
        ["properties", "patternProperties", "definitions", "dependencies"].into_iter().filter_map(member);

    let in_lists = lists.flat_map(|list| list.iter());
    let in_maps = maps.filter_map(Value::as_map).flat_map(|map| map.values());
    // Instead of a schema, some members can be a list or a boolean.
    in_lists.chain(single).chain(in_maps).filter(|schema| schema.as_map().is_some())
}
