//! Rules for a single field that many kinds share.

use pintle_schema::validation::{ErrorList, FieldValue};

/// Errors of a text.
type Rule = fn(&str) -> Vec<String>;

/// Text, list or map that is not empty.
pub(super) fn required(field: &FieldValue<'_>, errors: &mut ErrorList) {
    if field.is_empty() {
        errors.push(field.required(""));
    }
}

/// Text that a rule accepts.
pub(super) fn matches_rule(field: &FieldValue<'_>, rule: Rule, errors: &mut ErrorList) {
    errors.extend(field.each_invalid(rule(field.text())));
}

/// Text that is empty or that a rule accepts.
pub(super) fn optional_name(field: &FieldValue<'_>, rule: Rule, errors: &mut ErrorList) {
    if !field.text().is_empty() {
        matches_rule(field, rule, errors);
    }
}

/// Text that is not empty and that a rule accepts.
pub(super) fn required_name(field: &FieldValue<'_>, rule: Rule, errors: &mut ErrorList) {
    if field.text().is_empty() {
        errors.push(field.required(""));
    } else {
        matches_rule(field, rule, errors);
    }
}

/// Required value out of `allowed`.
pub(super) fn required_enum(field: &FieldValue<'_>, allowed: &[&str], errors: &mut ErrorList) {
    if field.text().is_empty() {
        errors.push(field.required(""));
    } else {
        validate_enum(field, allowed, errors);
    }
}

/// Optional value out of `allowed`.
pub(super) fn optional_enum(field: &FieldValue<'_>, allowed: &[&str], errors: &mut ErrorList) {
    if field.is_set() {
        validate_enum(field, allowed, errors);
    }
}

/// Value out of `allowed`. A missing value is reported as an unsupported one.
pub(super) fn validate_enum(field: &FieldValue<'_>, allowed: &[&str], errors: &mut ErrorList) {
    if !allowed.contains(&field.text()) {
        errors.push(field.not_supported(allowed));
    }
}
