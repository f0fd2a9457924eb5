//! Device taints and tolerations.

use crate::validation::field_rules::required_enum;
use pintle_meta::names;
use pintle_schema::validation::{ErrorList, FieldValue};

const EFFECTS: [&str; 3] = ["NoExecute", "NoSchedule", "None"];

/// A taint.
///
/// Upstream: resource.validateDeviceTaint
pub(super) fn validate_device_taint(taint: &FieldValue<'_>, errors: &mut ErrorList) {
    validate_key_and_value(taint, errors);
    validate_effect(&taint.get("effect"), errors);
}

/// Key and value of a taint.
pub(super) fn validate_key_and_value(taint: &FieldValue<'_>, errors: &mut ErrorList) {
    let key = taint.get("key");
    let value = taint.get("value");
    errors.extend(key.each_invalid(names::qualified_name(key.text())));
    errors.extend(value.each_invalid(names::label_value(value.text())));
}

/// Effect of a taint.
pub(super) fn validate_effect(effect: &FieldValue<'_>, errors: &mut ErrorList) {
    required_enum(effect, &EFFECTS, errors);
}

/// An empty key matches all taints.
///
/// Upstream: resource.validateDeviceToleration
pub(super) fn validate_device_toleration(toleration: &FieldValue<'_>, errors: &mut ErrorList) {
    let key = toleration.get("key");
    let operator = toleration.get("operator");
    let value = toleration.get("value");
    let effect = toleration.get("effect");

    if !key.is_empty() {
        errors.extend(key.each_invalid(names::qualified_name(key.text())));
    }

    match operator.text() {
        "Exists" if !value.is_empty() => errors.push(value.invalid("must be empty for operator `Exists`")),
        "Exists" => {}
        "Equal" => errors.extend(value.each_invalid(names::label_value(value.text()))),
        "" => errors.push(operator.required("")),
        _ => errors.push(operator.not_supported(&["Equal", "Exists"])),
    }

    if !effect.is_empty() && !EFFECTS.contains(&effect.text()) {
        errors.push(effect.not_supported(&EFFECTS));
    }
}
