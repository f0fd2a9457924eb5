//! Tolerations of node taints.

use crate::feature_gates::Gate;
use crate::validation::field_rules::validate_enum;
use crate::validation::pod::PodOptions;
use pintle_meta::field::go_quote;
use pintle_meta::names;
use pintle_schema::validation::{ErrorList, FieldValue};
use std::num::IntErrorKind;

/// Validates tolerations of pods and runtime classes.
///
/// Upstream: core.ValidateTolerations
pub(in crate::validation) fn validate_tolerations(
    tolerations: &FieldValue<'_>,
    options: &PodOptions<'_>,
    errors: &mut ErrorList,
) {
    tolerations.items().for_each(|toleration| validate_toleration(&toleration, options, errors));
}

fn validate_toleration(toleration: &FieldValue<'_>, options: &PodOptions<'_>, errors: &mut ErrorList) {
    let key = toleration.get("key");
    let operator = toleration.get("operator");
    let value = toleration.get("value");
    let effect = toleration.get("effect");

    if !key.text().is_empty() {
        errors.extend(key.each_invalid(names::qualified_name(key.text())));
    } else if operator.text() != "Exists" {
        errors.push(operator.invalid(
            "operator must be Exists when `key` is empty, which means \"match all values and all keys\"",
        ));
    }

    if toleration.get("tolerationSeconds").is_set() && effect.text() != "NoExecute" {
        errors.push(effect.invalid("effect must be 'NoExecute' when `tolerationSeconds` is set"));
    }

    // kube-apiserver reports the operator, not the value.
    let value_at_operator = operator.with_value(value.value());
    match operator.text() {
        "Equal" | "" => {
            let messages = names::label_value(value.text());
            if !messages.is_empty() {
                errors.push(value_at_operator.invalid(messages.join(";")));
            }
        }
        "Exists" if value.text().is_empty() => {}
        "Exists" => errors.push(value_at_operator.invalid("value must be empty when `operator` is 'Exists'")),
        "Lt" | "Gt"
            if options.allows(Gate::TaintTolerationComparisonOperators, uses_comparison_operators) =>
        {
            validate_decimal_integer(&value, errors)
        }
        "Lt" | "Gt" => errors.push(operator.not_supported(&["Equal", "Exists", "Lt", "Gt"])),
        _ => errors.push(operator.not_supported(&["Equal", "Exists"])),
    }

    if !effect.text().is_empty() {
        validate_taint_effect(&effect, errors);
    }
}

fn uses_comparison_operators(spec: &FieldValue<'_>) -> bool {
    spec.get("tolerations").items().any(|toleration| matches!(toleration.get("operator").text(), "Lt" | "Gt"))
}

/// Operand of a comparison: a 64-bit integer without a plus sign or leading zeros.
///
/// See upstream: content.IsDecimalInteger
fn validate_decimal_integer(value: &FieldValue<'_>, errors: &mut ErrorList) {
    let text = value.text();
    let digits = text.strip_prefix('-').unwrap_or(text);
    let is_canonical = digits.starts_with(|first| matches!(first, '1'..='9'))
        && digits.bytes().all(|byte| byte.is_ascii_digit());

    if text.is_empty() {
        errors.push(value.invalid("must be non-empty"));
    } else if text != "0" && !is_canonical {
        errors.push(value.invalid("must be a valid decimal integer in canonical form"));
    }

    if let Err(error) = text.parse::<i64>() {
        let reason = match error.kind() {
            IntErrorKind::PosOverflow | IntErrorKind::NegOverflow => "value out of range",
            _ => "invalid syntax",
        };
        errors.push(value.invalid(format!("strconv.ParseInt: parsing {}: {reason}", go_quote(text))));
    }
}

/// Effect of a taint or toleration.
///
/// Upstream: core.validateTaintEffect
pub(in crate::validation) fn validate_taint_effect(effect: &FieldValue<'_>, errors: &mut ErrorList) {
    validate_enum(effect, &["NoSchedule", "PreferNoSchedule", "NoExecute"], errors);
}
