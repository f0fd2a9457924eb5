//! Each value that is restricted in `allOf`, `anyOf`, `oneOf` or `not` must also be declared outside of them.

use super::{as_schema, has};
use pintle_schema::validation::{ErrorList, FieldValue};

/// See upstream: apiserver/schema.validateStructuralCompleteness
pub(super) fn validate_structural_completeness(schema: &FieldValue<'_>, errors: &mut ErrorList) {
    validate_value_validation_completeness(schema, schema, errors);
}

/// Restrictions in `rules` of the value that `declared` describes.
///
/// See upstream: apiserver/schema.validateValueValidationCompleteness
fn validate_value_validation_completeness(
    rules: &FieldValue<'_>,
    declared: &FieldValue<'_>,
    errors: &mut ErrorList,
) {
    for name in ["allOf", "anyOf", "oneOf"] {
        if has(rules, name) {
            let junctor = rules.get(name);
            junctor.items().for_each(|rule| validate_nested_completeness(&rule, declared, errors));
        }
    }
    if has(rules, "not") {
        validate_nested_completeness(&rules.get("not"), declared, errors);
    }
}

/// See upstream: apiserver/schema.validateNestedValueValidationCompleteness
fn validate_nested_completeness(rule: &FieldValue<'_>, declared: &FieldValue<'_>, errors: &mut ErrorList) {
    if errors.is_full() {
        return;
    }
    if !declared.is_set() {
        errors.push(declared.required(format!("because it is defined in {}", rule.path())));
        return;
    }

    validate_value_validation_completeness(rule, declared, errors);
    if has(rule, "items") {
        as_schema(&rule.get("items"), |rule| {
            as_schema(&declared.get("items"), |declared| {
                validate_nested_completeness(rule, declared, errors)
            });
        });
    }
    if has(rule, "properties") {
        let rules = rule.get("properties");
        let properties = declared.get("properties");
        rules
            .entries()
            .for_each(|(name, rule)| validate_nested_completeness(&rule, &properties.key(name), errors));
    }
}
