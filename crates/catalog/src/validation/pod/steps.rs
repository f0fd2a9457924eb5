//! Rules that many fields of pod specs share.

use pintle_meta::{Value, names};
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue};

/// Number of equal errors that show a long value. kube-apiserver has no limit, so that a small request could get a huge
/// response.
pub(super) const REPEATED_MAX: usize = 10;

/// Errors of a text.
pub(super) type Rule = fn(&str) -> Vec<String>;

/// Text, list or map that is not empty.
pub(in crate::validation) fn required(field: &FieldValue<'_>, errors: &mut ErrorList) {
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
pub(in crate::validation) fn required_name(field: &FieldValue<'_>, rule: Rule, errors: &mut ErrorList) {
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
        optional_enum(field, allowed, errors);
    }
}

/// Optional value out of `allowed`.
pub(super) fn optional_enum(field: &FieldValue<'_>, allowed: &[&str], errors: &mut ErrorList) {
    if field.is_set() && !allowed.contains(&field.text()) {
        errors.push(field.not_supported(allowed));
    }
}

/// Optional user or group id.
pub(in crate::validation) fn validate_id(field: &FieldValue<'_>, errors: &mut ErrorList) {
    const MAX: i64 = i32::MAX as i64;
    if field.is_set() && !(0..=MAX).contains(&field.int()) {
        errors.push(field.invalid(names::range_message(0, MAX)));
    }
}

/// When images are pulled.
///
/// Upstream: core.validatePullPolicy
pub(super) fn validate_pull_policy(field: &FieldValue<'_>, errors: &mut ErrorList) {
    required_enum(field, &["Always", "IfNotPresent", "Never"], errors);
}

/// Lists of containers in the order in which kube-apiserver visits them.
pub(super) const CONTAINERS: [&str; 3] = ["initContainers", "containers", "ephemeralContainers"];

/// Calls `visit` for each container of a pod spec.
pub(super) fn visit_containers(spec: &FieldValue<'_>, mut visit: impl FnMut(&FieldValue<'_>)) {
    for list in CONTAINERS {
        for container in spec.get(list).items() {
            visit(&container);
        }
    }
}

/// Names of the containers in these lists of a pod spec.
pub(super) fn container_names<'v>(spec: &'v Value, lists: &[&str]) -> Lookup<&'v str> {
    let containers = lists.iter().flat_map(|list| spec.items_at(&[list]));
    Lookup::of(containers.map(|container| container.text_at(&["name"])))
}
