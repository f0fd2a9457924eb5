//! metav1.Condition.

use super::{ErrorList, FieldValue};
use pintle_meta::{FieldError, KubernetesVersion, names};
use std::collections::HashSet;

/// Bytes of a reason.
const REASON_MAX: usize = 1024;
/// Bytes of a message.
const MESSAGE_MAX: usize = 32 * 1024;

/// Conditions with unique types.
///
/// Upstream: apimachinery/apis/meta/v1.ValidateConditions
pub fn validate_conditions(conditions: &FieldValue<'_>, errors: &mut ErrorList) {
    let is_since_1_37 = errors.version() >= KubernetesVersion::new(37);

    let mut types = HashSet::new();
    for condition in conditions.items() {
        let ty = condition.get("type");
        if !types.insert(condition.value().text_at(&["type"])) {
            let path = if is_since_1_37 { condition.path() } else { ty.path() };
            errors.push(FieldError { path, ..ty.duplicate() });
        }
        validate_condition(&condition, is_since_1_37, errors);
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
