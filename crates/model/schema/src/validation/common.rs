//! Validation that many kinds share, including that of quantities, metav1.LabelSelector and metav1.Condition.

use super::{ErrorList, FieldValue, ValidationContext, object_meta};
use crate::decode::raw;
use pintle_meta::{FieldError, Quantity, UngatedChange, names};
use std::collections::HashSet;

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

/// Value of a quantity; zero if it is not set.
pub fn quantity(field: &FieldValue<'_>) -> Quantity {
    Quantity::from_value(field.value()).unwrap_or_default()
}

/// Quantity of at least 0.
///
/// Upstream: core.ValidateNonnegativeQuantity
pub fn non_negative_quantity(field: &FieldValue<'_>, errors: &mut ErrorList) {
    if quantity(field).sign() < 0 {
        errors.push(field.invalid("must be greater than or equal to 0"));
    }
}

/// Quantity above 0.
///
/// Upstream: core.ValidatePositiveQuantityValue
pub fn positive_quantity(field: &FieldValue<'_>, errors: &mut ErrorList) {
    if quantity(field).sign() <= 0 {
        errors.push(field.invalid("must be greater than zero"));
    }
}

/// Label selector, if set. `lenient`: label values are not validated, because the old object has invalid ones.
///
/// Upstream: apimachinery/apis/meta/v1.ValidateLabelSelector
pub fn validate_label_selector(selector: &FieldValue<'_>, lenient: bool, errors: &mut ErrorList) {
    validate_labels(&selector.get("matchLabels"), errors);
    for expression in selector.get("matchExpressions").items() {
        validate_label_selector_requirement(&expression, lenient, errors);
    }
}

/// Item of `matchExpressions`.
///
/// Upstream: apimachinery/apis/meta/v1.ValidateLabelSelectorRequirement
pub fn validate_label_selector_requirement(
    requirement: &FieldValue<'_>,
    lenient: bool,
    errors: &mut ErrorList,
) {
    let key = requirement.get("key");
    let operator = requirement.get("operator");
    let values = requirement.get("values");

    match operator.text() {
        "In" | "NotIn" if values.is_empty() => {
            errors.push(values.required("must be specified when `operator` is 'In' or 'NotIn'"));
        }
        "In" | "NotIn" => {}
        "Exists" | "DoesNotExist" if !values.is_empty() => {
            let detail = "may not be specified when `operator` is 'Exists' or 'DoesNotExist'";
            errors.push(values.forbidden(detail));
        }
        "Exists" | "DoesNotExist" => {}
        _ => errors.push(operator.invalid("not a valid selector operator")),
    }

    errors.extend(key.each_invalid(names::qualified_name(key.text())));
    if !lenient {
        for value in values.items() {
            errors.extend(value.each_invalid(names::label_value(value.text())));
        }
    }
}

/// Bytes of a reason.
const REASON_MAX: usize = 1024;
/// Bytes of a message.
const MESSAGE_MAX: usize = 32 * 1024;

/// Conditions with unique types.
///
/// Upstream: apimachinery/apis/meta/v1.ValidateConditions
pub fn validate_conditions(conditions: &FieldValue<'_>, errors: &mut ErrorList) {
    let is_declarative = UngatedChange::ConditionErrorsAreDeclarative.applies(errors.version());

    let mut types = HashSet::new();
    for condition in conditions.items() {
        let ty = condition.get("type");
        if !types.insert(condition.value().text_at(&["type"])) {
            let path = if is_declarative { condition.path() } else { ty.path() };
            errors.push(FieldError { path, ..ty.duplicate() });
        }
        validate_condition(&condition, is_declarative, errors);
    }
}

/// Upstream: apimachinery/apis/meta/v1.ValidateCondition
fn validate_condition(condition: &FieldValue<'_>, reports_required: bool, errors: &mut ErrorList) {
    let ty = condition.get("type");
    if reports_required && ty.text().is_empty() {
        errors.push(ty.required("is required"));
    } else {
        errors.extend(ty.each_invalid(names::qualified_name(ty.text())));
    }

    let status = condition.get("status");
    if reports_required && status.text().is_empty() {
        errors.push(status.required(""));
    } else if !matches!(status.text(), "True" | "False" | "Unknown") {
        errors.push(status.not_supported(&["False", "True", "Unknown"]));
    }

    let observed_generation = condition.get("observedGeneration");
    if observed_generation.int() < 0 {
        errors.push(observed_generation.invalid("must be greater than or equal to zero"));
    }

    let last_transition_time = condition.get("lastTransitionTime");
    if !last_transition_time.is_set() {
        errors.push(last_transition_time.required(""));
    }

    validate_condition_reason(&condition.get("reason"), REASON_MAX, errors);

    let message = condition.get("message");
    if message.byte_len() > MESSAGE_MAX {
        errors.push(message.too_long(MESSAGE_MAX));
    }
}

/// Required reason of a condition, of at most `max` bytes.
///
/// Upstream: apimachinery/apis/meta/v1.IsValidConditionReason
pub fn validate_condition_reason(reason: &FieldValue<'_>, max: usize, errors: &mut ErrorList) {
    if reason.text().is_empty() {
        errors.push(reason.required(""));
    } else if !is_reason(reason.text()) {
        errors.push(reason.invalid(names::regex_message(
            "a condition reason must start with alphabetic character, optionally followed by a string of \
             alphanumeric characters or '_,:', and must end with an alphanumeric character or '_'",
            "[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?",
            &["my_name", "MY_NAME", "MyName", "ReasonA,ReasonB", "ReasonA:ReasonB"],
        )));
    }
    if reason.byte_len() > max {
        errors.push(reason.too_long(max));
    }
}

fn is_reason(text: &str) -> bool {
    let is_word = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'_';
    let bytes = text.as_bytes();
    bytes.first().is_some_and(u8::is_ascii_alphabetic)
        && bytes.last().is_some_and(|last| is_word(*last))
        && bytes.iter().all(|byte| is_word(*byte) || matches!(byte, b',' | b':'))
}
