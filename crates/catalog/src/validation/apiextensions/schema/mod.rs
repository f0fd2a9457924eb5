//! `openAPIV3Schema` of a CRD.

mod completeness;
mod condition;
mod defaults;
mod expressions;
mod keywords;
pub(super) mod lists;
mod root;
mod rules;
mod structural;
pub(super) mod walk;

pub(crate) use condition::non_structural_condition;

use super::options::Options;
use crate::cells::is_set;
use crate::fields;
use expressions::Expressions;
use pintle_meta::{FieldError, Value};
use pintle_schema::Struct;
use pintle_schema::structural::{Structural, has_unknown_members};
use pintle_schema::validation::{ErrorList, FieldValue};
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
    root::validate_root(&schema, has_status, errors);
    let errors_after_root = errors.len();

    let kubernetes = options.compatibility.version();
    let compiled =
        Structural::compile_for_validation(schema.value(), kubernetes, options.requires_known_types);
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
    walk::schema_has(schema, &|schema| is_set(schema, &["default"]))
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
    walk::schema_has(schema, &|schema| EXTENSIONS.iter().any(|name| has(schema, name)))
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
