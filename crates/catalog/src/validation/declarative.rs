//! Rules that kube-apiserver generates from tags of the types. Some of their texts differ from those of other rules.
//!
//! Upstream: k8s.io/apimachinery/pkg/api/validate

mod beta;
mod formats;
mod kinds;
mod rules;
#[cfg(test)]
mod tests;

pub(super) use beta::with_beta_rules;
pub(super) use formats::{driver_name_errors, validate_pool_name};
pub(super) use rules::{Rule, validate_rules};

use pintle_meta::{FieldError, Value};
use pintle_schema::validation::{ErrorList, FieldValue};
use std::collections::HashSet;

/// Exactly one of `members` is set. An empty list is not.
pub(super) fn validate_union(union: &FieldValue<'_>, members: &[&str], errors: &mut ErrorList) {
    let is_set = |value: &Value| match value {
        Value::List(items) => !items.is_empty(),
        other => !other.is_null(),
    };
    let set_members: Vec<&str> =
        members.iter().filter(|member| is_set(union.get(member).value())).copied().collect();
    let detail = |quantifier: &str| {
        let quoted: Vec<String> = members.iter().map(|member| format!("`{member}`")).collect();
        format!("must specify {quantifier}: {}", quoted.join(", "))
    };

    match set_members.len() {
        0 => errors.push(FieldError::invalid(union.path(), &"".into(), detail("one of"))),
        1 => {}
        _ => {
            let bad_value = format!("{{{}}}", set_members.join(", "));
            errors.push(FieldError::invalid(union.path(), &bad_value.into(), detail("exactly one of")));
        }
    }
}

/// Name that is required.
pub(super) fn required_name(name: &FieldValue<'_>, rule: fn(&str) -> Vec<String>, errors: &mut ErrorList) {
    if name.text().is_empty() {
        errors.push(name.required(""));
    } else {
        errors.extend(name.each_invalid(rule(name.text())));
    }
}

/// Immutable value.
pub(super) fn validate_immutable(value: &FieldValue<'_>, old: &FieldValue<'_>, errors: &mut ErrorList) {
    if !value.is_equal(old) {
        errors.push(FieldError::invalid(value.path(), &Value::Null, "field is immutable"));
    }
}

/// Field of a feature that this server lacks: an update can keep or remove a stored value, but not change it.
///
/// See upstream: validate.ForbiddenPointer
pub(super) fn forbid_change(field: &FieldValue<'_>, old: &FieldValue<'_>, errors: &mut ErrorList) {
    if field.is_set() && !field.is_equal(old) {
        errors.push(field.forbidden(""));
    }
}

/// Name that is valid if it is set.
pub(super) fn optional_name(name: &FieldValue<'_>, rule: fn(&str) -> Vec<String>, errors: &mut ErrorList) {
    if name.is_set() {
        errors.extend(name.each_invalid(rule(name.text())));
    }
}

/// Optional number of at least `min`.
pub(super) fn validate_minimum(number: &FieldValue<'_>, min: i64, errors: &mut ErrorList) {
    if number.is_set() && number.int() < min {
        errors.push(number.invalid(format!("must be greater than or equal to {min}")));
    }
}

/// Optional number of at most `max`.
pub(super) fn validate_maximum(number: &FieldValue<'_>, max: i64, errors: &mut ErrorList) {
    if number.is_set() && number.int() > max {
        errors.push(number.invalid(format!("must be less than or equal to {max}")));
    }
}

/// List of at most `max` items. Returns whether it is one: the items of a longer list are not validated.
pub(super) fn validate_max_items(list: &FieldValue<'_>, max: usize, errors: &mut ErrorList) -> bool {
    if list.len() > max {
        errors.push(list.too_many(max));
    }
    list.len() <= max
}

/// Items that differ in the texts of their fields `keys`, which commas separate. A list of texts has the key "".
pub(super) fn unique(list: &FieldValue<'_>, keys: &str, errors: &mut ErrorList) {
    let mut seen = HashSet::new();
    for (item, value) in list.items().zip(list.list()) {
        let texts: Vec<Option<&str>> =
            keys.split(',').map(|key| value.get(key).unwrap_or(value).as_str()).collect();
        if !seen.insert(texts) {
            errors.push(FieldError::duplicate(item.path(), value));
        }
    }
}
