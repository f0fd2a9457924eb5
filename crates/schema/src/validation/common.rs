//! Validation that many kinds share.

use super::object_meta;
use super::{ErrorList, FieldValue, ValidationContext};
use crate::decode::raw;

/// Metadata of a new object, with the name rule of its kind.
///
/// Upstream: core.ValidateObjectMeta, core.ValidateObjectMetaWithOpts
pub fn validate_object_meta(object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
    validate_object_meta_with_any_finalizer(object, ctx, errors);
    errors.extend(object_meta::unqualified_finalizer_errors(object.value()));
}

/// [`validate_object_meta`] of kinds that do not validate `generateName`.
pub fn validate_object_meta_with_generated_name(
    object: &FieldValue<'_>,
    ctx: &ValidationContext<'_>,
    errors: &mut ErrorList,
) {
    let name_check =
        |name: &str, is_prefix: bool| if is_prefix { Vec::new() } else { (ctx.name_check)(name, false) };
    validate_object_meta_with_name_check(object, ctx.namespaced, name_check, errors);
    errors.extend(object_meta::unqualified_finalizer_errors(object.value()));
}

/// [`validate_object_meta`] of kinds that accept finalizers without a domain.
pub fn validate_object_meta_with_any_finalizer(
    object: &FieldValue<'_>,
    ctx: &ValidationContext<'_>,
    errors: &mut ErrorList,
) {
    validate_object_meta_with_name_check(object, ctx.namespaced, ctx.name_check, errors);
}

fn validate_object_meta_with_name_check(
    object: &FieldValue<'_>,
    namespaced: bool,
    name_check: impl Fn(&str, bool) -> Vec<String>,
    errors: &mut ErrorList,
) {
    if object.is_checked_root() {
        errors.extend(object_meta::name_errors(&object.value()["metadata"], namespaced, name_check));
    } else {
        errors.extend(object_meta::validate(object.value(), namespaced, name_check, errors.version()));
    }
}

/// Metadata as an update of that of `old`.
///
/// Upstream: core.ValidateObjectMetaUpdate
pub fn validate_object_meta_update(object: &FieldValue<'_>, old: &FieldValue<'_>, errors: &mut ErrorList) {
    validate_object_meta_update_with_any_finalizer(object, old, errors);
    errors.extend(object_meta::unqualified_finalizer_errors(object.value()));
}

/// [`validate_object_meta_update`] of kinds that accept finalizers without a domain.
pub fn validate_object_meta_update_with_any_finalizer(
    object: &FieldValue<'_>,
    old: &FieldValue<'_>,
    errors: &mut ErrorList,
) {
    if !object.is_checked_root() || !old.is_checked_root() {
        errors.extend(object_meta::validate_update(object.value(), old.value(), errors.version()));
    }
}

/// Labels, or a map that selects labels.
///
/// Upstream: apimachinery/apis/meta/v1.ValidateLabels, apimachinery/apis/meta/v1.ValidateLabelName
pub fn validate_labels(labels: &FieldValue<'_>, errors: &mut ErrorList) {
    if let Some(map) = labels.value().as_map() {
        object_meta::label_errors(map, &|| labels.path(), errors);
    }
}

/// Annotations and their total size.
///
/// Upstream: core.ValidateAnnotations
pub fn validate_annotations(annotations: &FieldValue<'_>, errors: &mut ErrorList) {
    if let Some(map) = annotations.value().as_map() {
        object_meta::annotation_errors(map, &|| annotations.path(), errors);
    }
}

/// Number of at least 0.
///
/// Upstream: core.ValidateNonnegativeField, apimachinery/api.ValidateNonnegativeField
pub fn validate_nonnegative_field(field: &FieldValue<'_>, errors: &mut ErrorList) {
    if field.int() < 0 {
        errors.push(field.invalid("must be greater than or equal to 0"));
    }
}

/// Number of at least 1.
///
/// Upstream: core.ValidatePositiveField
pub fn validate_positive_field(field: &FieldValue<'_>, errors: &mut ErrorList) {
    if field.int() <= 0 {
        errors.push(field.invalid("must be greater than zero"));
    }
}

/// Value that cannot change.
///
/// Upstream: core.ValidateImmutableField, apimachinery/api.ValidateImmutableField
pub fn validate_immutable_field(field: &FieldValue<'_>, old: &FieldValue<'_>, errors: &mut ErrorList) {
    if !field.is_equal(old) || raw::hides_change(field.value(), old.value()) {
        errors.push(field.invalid("field is immutable"));
    }
}
