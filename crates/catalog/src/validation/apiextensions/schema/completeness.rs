//! Each value that is restricted in `allOf`, `anyOf`, `oneOf` or `not` must also be declared outside of them.

use super::{as_schema, has};
use pintle_schema::validation::{ErrorList, FieldValue};

/// See upstream: apiserver/schema.validateStructuralCompleteness
pub(super) fn completeness(schema: &FieldValue<'_>, errors: &mut ErrorList) {
    nested(schema, schema, errors);
}

/// Restrictions in `rules` of the value that `declared` describes.
///
/// See upstream: apiserver/schema.validateValueValidationCompleteness
fn nested(rules: &FieldValue<'_>, declared: &FieldValue<'_>, errors: &mut ErrorList) {
    for name in ["allOf", "anyOf", "oneOf"] {
        if has(rules, name) {
            let all = rules.get(name);
            all.items().for_each(|one| one_rule(&one, declared, errors));
        }
    }
    if has(rules, "not") {
        one_rule(&rules.get("not"), declared, errors);
    }
}

/// See upstream: apiserver/schema.validateNestedValueValidationCompleteness
fn one_rule(rule: &FieldValue<'_>, declared: &FieldValue<'_>, errors: &mut ErrorList) {
    if errors.is_full() {
        return;
    }
    if !declared.is_set() {
        return errors.push(declared.required(format!("because it is defined in {}", rule.path())));
    }
    nested(rule, declared, errors);
    if has(rule, "items") {
        as_schema(&rule.get("items"), |rule| {
            as_schema(&declared.get("items"), |declared| one_rule(rule, declared, errors));
        });
    }
    if has(rule, "properties") {
        let rules = rule.get("properties");
        let properties = declared.get("properties");
        rules.entries().for_each(|(name, rule)| one_rule(&rule, &properties.key(name), errors));
    }
}
