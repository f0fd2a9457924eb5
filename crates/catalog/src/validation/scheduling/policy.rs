//! Rules that PodGroup and Workload share. kube-apiserver generates them from tags of the types, so some texts differ
//! from those of other rules.

use pintle_meta::{FieldError, Value};
use pintle_schema::validation::{ErrorList, FieldValue};

/// Basic or gang scheduling.
pub(super) fn scheduling_policy(policy: &FieldValue<'_>, errors: &mut ErrorList) {
    one_member(policy, &["basic", "gang"], errors);
    if policy.get("gang").is_set() {
        let count = policy.get("gang.minCount");
        match count.int() {
            0 => errors.push(count.required("")),
            ..0 => errors.push(count.invalid("must be greater than or equal to 1")),
            _ => {}
        }
    }
}

/// Exactly one of `members` is set.
pub(super) fn one_member(union: &FieldValue<'_>, members: &[&str], errors: &mut ErrorList) {
    let set: Vec<&str> = members.iter().filter(|member| union.get(member).is_set()).copied().collect();
    let detail = |quantifier: &str| {
        let quoted: Vec<String> = members.iter().map(|member| format!("`{member}`")).collect();
        format!("must specify {quantifier}: {}", quoted.join(", "))
    };
    match set.len() {
        0 => errors.push(FieldError::invalid(union.path(), &"".into(), detail("one of"))),
        1 => {}
        _ => {
            let shown = format!("{{{}}}", set.join(", "));
            errors.push(FieldError::invalid(union.path(), &shown.into(), detail("exactly one of")));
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
pub(super) fn unchanged(value: &FieldValue<'_>, old: &FieldValue<'_>, errors: &mut ErrorList) {
    if !value.is_equal(old) {
        errors.push(FieldError::invalid(value.path(), &Value::Null, "field is immutable"));
    }
}
