//! Match conditions of policies and webhooks, and variables of policies.

use crate::admission_expressions::{Compiler, Purpose};
use pintle_cel::Compatibility;
use pintle_meta::{FieldError, FieldErrorKind, Value, names};
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue};

const CONDITIONS_MAX: usize = 64;

/// `matchConditions`.
///
/// Upstream: admissionregistration.validateMatchConditions, admissionregistration.validateMatchCondition
pub(super) fn validate_match_conditions(
    conditions: &FieldValue<'_>,
    has_params: bool,
    compatibility: &Compatibility,
    errors: &mut ErrorList,
) {
    let compiler = Compiler::new(has_params).with_compatibility(compatibility);
    if conditions.len() > CONDITIONS_MAX {
        errors.push(conditions.too_many(CONDITIONS_MAX));
    }

    let mut seen = Lookup::new();
    for (condition, value) in conditions.items().zip(conditions.list()) {
        validate_expression(&condition, &compiler, Purpose::Condition, errors);

        let name = condition.get("name");
        if name.is_empty() {
            errors.push(name.required(""));
            continue;
        }

        errors.extend(name.each_invalid(names::qualified_name(name.text())));
        if !seen.add(value.text_at(&["name"])) {
            errors.push(name.duplicate());
        }
    }
}

/// The CEL expression of `holder`, which must not be blank.
pub(super) fn validate_expression(
    holder: &FieldValue<'_>,
    compiler: &Compiler,
    purpose: Purpose,
    errors: &mut ErrorList,
) {
    let expression = holder.get("expression");
    let trimmed = expression.text().trim();
    if trimmed.is_empty() {
        errors.push(expression.required(""));
    } else if let Err(error) = compiler.compile(trimmed, purpose) {
        errors.push(compile_error(&expression.with_value(&Value::from(trimmed)), error));
    }
}

/// Upstream: admissionregistration.convertCELErrorToValidationError
pub(super) fn compile_error(expression: &FieldValue<'_>, error: String) -> FieldError {
    if error.starts_with(pintle_cel::INSTANTIATION_FAILED) {
        return FieldError::new(FieldErrorKind::Internal, expression.path(), error);
    }
    expression.invalid(error)
}

/// One of a policy's `variables`.
///
/// Upstream: admissionregistration.validateVariable
pub(super) fn validate_variable(variable: &FieldValue<'_>, compiler: &mut Compiler, errors: &mut ErrorList) {
    let name = variable.get("name");
    if name.text().trim().is_empty() {
        errors.push(name.required("name is not specified"));
    } else if !is_cel_identifier(name.text()) {
        errors.push(name.invalid("must be a valid CEL identifier"));
    }

    let expression = variable.get("expression");
    if expression.text().trim().is_empty() {
        errors.push(expression.required("expression is not specified"));
    } else if let Err(error) = compiler.add_variable(name.text(), expression.text()) {
        errors.push(compile_error(&expression, error));
    }
}

fn is_cel_identifier(text: &str) -> bool {
    let is_word_byte = |byte: u8| byte == b'_' || byte.is_ascii_alphanumeric();
    let has_valid_start =
        text.bytes().next().is_some_and(|first| is_word_byte(first) && !first.is_ascii_digit());
    has_valid_start && text.bytes().all(is_word_byte) && !pintle_cel::is_reserved(text)
}
