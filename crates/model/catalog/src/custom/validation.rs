//! Validation of custom objects: their kind and metadata, the schema of the CRD, and replicas.

use super::subresources::path;
use super::{Schemas, schema_of};
use pintle_meta::field::FieldErrorKind;
use pintle_meta::{FieldError, Object, Str, Value, names};
use pintle_schema::Validation;
use pintle_schema::patch::strategic::go_map_text;
use pintle_schema::structural::{Scope, validate_embedded_metadata, validate_lists, validate_values};
use pintle_schema::types::CompiledSchema;
use pintle_schema::validation::{
    ErrorList, FieldValue, ValidationContext, nesting, validate_object_meta_update_with_any_finalizer,
    validate_object_meta_with_any_finalizer,
};
use std::collections::BTreeSet;

/// Finalizers that need no domain.
const STANDARD_FINALIZERS: [&str; 3] = ["orphan", "foregroundDeletion", "kubernetes"];

/// Errors after which validation rules would not find the values that they expect.
///
/// Upstream: customresource.hasBlockingErr
const BLOCKING: [FieldErrorKind; 5] = [
    FieldErrorKind::NotSupported,
    FieldErrorKind::Required,
    FieldErrorKind::TooLong,
    FieldErrorKind::TooMany,
    FieldErrorKind::TypeInvalid,
];

/// Rules of a CRD.
///
/// Upstream: customresource.customResourceValidator
#[derive(Debug)]
pub(super) struct CustomValidation {
    pub(super) kind: Str,
    pub(super) schemas: Schemas,
    /// Versions with a scale subresource.
    pub(super) scales: Vec<ScaleRules>,
    /// Reason why no objects can be created.
    pub(super) create_forbidden: Option<&'static str>,
}

/// Fields of a Scale, with their paths as the CRD has them.
#[derive(Debug)]
pub(super) struct ScaleRules {
    api_version: String,
    spec_replicas: Str,
    status_replicas: Str,
    /// Empty if there is none.
    selector: Str,
}

impl ScaleRules {
    pub(super) fn new(api_version: String, scale: &Value) -> ScaleRules {
        let text = |key: &str| Str::from(scale.text_at(&[key]));
        ScaleRules {
            api_version,
            spec_replicas: text("specReplicasPath"),
            status_replicas: text("statusReplicasPath"),
            selector: text("labelSelectorPath"),
        }
    }

    /// Upstream: customresource.ValidateScaleSpec
    fn validate_scale_spec(&self, object: &Value, errors: &mut ErrorList) {
        errors.extend(replicas_error(&self.spec_replicas, object));
    }

    /// Upstream: customresource.ValidateScaleStatus
    fn validate_scale_status(&self, object: &Value, errors: &mut ErrorList) {
        errors.extend(replicas_error(&self.status_replicas, object));

        if let Some(selector) = value_at(object, &self.selector)
            && selector.as_str().is_none()
        {
            let detail = wrong_type(&self.selector, selector, "string");
            errors.push(FieldError::invalid(self.selector.as_str(), &Value::from(""), detail));
        }
    }
}

impl CustomValidation {
    /// Error of the kind. If there is one, nothing else is validated. The version was compared when the body was
    /// decoded.
    fn kind_error(&self, object: &Value) -> Option<FieldError> {
        if object.kind() == self.kind.as_str() {
            return None;
        }
        Some(FieldError::invalid("kind", &Value::from(object.kind()), format!("must be {}", self.kind)))
    }

    /// Validates by the schema of the version: values, replicas, embedded objects, lists, and validation rules. Earlier
    /// errors of this object begin at `errors_before`.
    fn validate_by_schema(
        &self,
        object: &Value,
        old: Option<&Value>,
        scope: Scope,
        ctx: &ValidationContext<'_>,
        errors_before: usize,
        errors: &mut ErrorList,
    ) {
        nesting(object, old, errors);

        let compiled =
            object.api_version().split_once('/').and_then(|(_, version)| schema_of(&self.schemas, version));
        if let Some(reason) = compiled.as_deref().and_then(CompiledSchema::error) {
            let detail = format!("the schema of the CRD does not compile, and must be corrected: {reason}");
            errors.push(FieldError::new(FieldErrorKind::Internal, "<nil>", detail));
            return;
        }

        let schema = compiled.as_deref().and_then(CompiledSchema::structural);
        if let Some(schema) = schema {
            validate_values(
                schema,
                object,
                old,
                scope,
                ctx.gates.min_compatibility_version(),
                ctx.budget,
                errors,
            );
        }

        if let Some(scale) = self.scale(object) {
            if scope == Scope::Object {
                scale.validate_scale_spec(object, errors);
            }
            scale.validate_scale_status(object, errors);
        }

        if let Some(schema) = schema {
            if scope == Scope::Object {
                validate_embedded_metadata(schema, object, errors);
            }
            validate_lists(schema, object, old, errors);
        }

        let Some(rules) = compiled.as_deref().and_then(CompiledSchema::rules) else { return };
        if errors[errors_before..].iter().any(|error| BLOCKING.contains(&error.kind)) {
            let detail = "some validation rules were not checked because the object was invalid; correct the existing \
                          errors to complete validation";
            errors.push(FieldError::invalid("<nil>", &Value::Null, detail));
        } else {
            rules.validate(object, old, ctx.budget, errors);
        }
    }

    fn scale(&self, object: &Value) -> Option<&ScaleRules> {
        self.scales.iter().find(|scale| scale.api_version == object.api_version())
    }
}

impl Validation for CustomValidation {
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        if let Some(error) = self.kind_error(object.value()) {
            errors.push(error);
            return;
        }

        let errors_before = errors.len();
        validate_object_meta_with_any_finalizer(object, ctx, errors);
        self.validate_by_schema(object.value(), None, Scope::Object, ctx, errors_before, errors);
    }

    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        if let Some(error) = self.kind_error(object.value()) {
            errors.push(error);
            return;
        }

        let errors_before = errors.len();
        validate_object_meta_update_with_any_finalizer(object, old, errors);

        let scope = if ctx.subresource == "status" { Scope::Status } else { Scope::Object };
        self.validate_by_schema(object.value(), Some(old.value()), scope, ctx, errors_before, errors);
    }

    fn create_forbidden(&self) -> Option<&'static str> {
        self.create_forbidden
    }

    /// Upstream: customresource.generateWarningsFromObj
    fn warnings(&self, object: &FieldValue<'_>, old: Option<&FieldValue<'_>>) -> Vec<String> {
        let old_finalizers: BTreeSet<&str> =
            old.map(|old| old.value().finalizers().collect()).unwrap_or_default();
        let added: BTreeSet<&str> =
            object.value().finalizers().filter(|name| !old_finalizers.contains(name)).collect();
        added.into_iter().flat_map(validate_kube_finalizer_name).collect()
    }

    fn subresource_warnings(
        &self,
        _object: &FieldValue<'_>,
        _old: &FieldValue<'_>,
        _subresource: &str,
    ) -> Vec<String> {
        Vec::new()
    }
}

/// Upstream: customresource.validateKubeFinalizerName
fn validate_kube_finalizer_name(name: &str) -> Vec<String> {
    let warning = |text: &str| format!("metadata.finalizers: {}: {text}", pintle_meta::field::go_quote(name));
    let mut warnings: Vec<String> = names::qualified_name(name).iter().map(|text| warning(text)).collect();

    if !name.contains('/') && !STANDARD_FINALIZERS.contains(&name) {
        let path = if name.contains('.') { " including a path (/)" } else { "" };
        warnings.push(warning(&format!(
            "prefer a domain-qualified finalizer name{path} to avoid accidental conflicts with other finalizer writers"
        )));
    }
    warnings
}

fn replicas_error(field: &Str, object: &Value) -> Option<FieldError> {
    let value = value_at(object, field)?;
    let invalid =
        |replicas: i64, detail: String| FieldError::invalid(field.as_str(), &Value::Int(replicas), detail);

    Some(match value.as_int() {
        None => invalid(0, wrong_type(field, value, "int64")),
        Some(count) if count < 0 => invalid(count, "should be a non-negative integer".to_owned()),
        Some(count) if count > i64::from(i32::MAX) => {
            invalid(count, format!("should be less than or equal to {}", i32::MAX))
        }
        Some(_) => return None,
    })
}

/// Value at a path such as `.spec.replicas`; `None` if the path is empty or the value is missing.
fn value_at<'a>(object: &'a Value, field: &str) -> Option<&'a Value> {
    let mut names = path(field);
    let first = object.get(names.next()?)?;
    names.try_fold(first, |value, name| value.get(name))
}

/// Error of apimachinery's accessors of unstructured objects.
fn wrong_type(field: &str, value: &Value, expected: &str) -> String {
    format!(
        "{field} accessor error: {} is of the type {}, expected {expected}",
        go_map_text(value),
        value.go_type()
    )
}
