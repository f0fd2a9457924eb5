//! Rules that select requests for policies and webhooks.

use super::{optional_enum, required_enum_pointer};
use pintle_meta::names;
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue, label_selector};

/// Whether rules match requests for equivalent resources in other versions.
pub(super) const MATCH_POLICIES: [&str; 2] = ["Equivalent", "Exact"];
const OPERATIONS: [&str; 5] = ["*", "CONNECT", "CREATE", "DELETE", "UPDATE"];
/// Operations of mutating policies: an object that is deleted cannot be mutated.
const MUTATING_OPERATIONS: [&str; 4] = ["*", "CONNECT", "CREATE", "UPDATE"];
const SCOPES: [&str; 3] = ["*", "Cluster", "Namespaced"];

/// `matchConstraints` of a policy, or `matchResources` of a binding.
///
/// Upstream: admissionregistration.validateMatchResources
pub(super) fn match_resources(field: &FieldValue<'_>, errors: &mut ErrorList) {
    required_enum_pointer(&field.get("matchPolicy"), &MATCH_POLICIES, errors);
    for selector in ["namespaceSelector", "objectSelector"] {
        let selector = field.get(selector);
        if selector.is_set() {
            label_selector(&selector, false, errors);
        } else {
            errors.push(selector.required(""));
        }
    }
    for list in ["resourceRules", "excludeResourceRules"] {
        field.get(list).items().for_each(|rule| named_rule(&rule, errors));
    }
}

/// Operations that mutating policies support.
pub(super) fn mutating_operations(field: &FieldValue<'_>, errors: &mut ErrorList) {
    let error_path = field.error_path("resourceRules.operations");
    let rules = field.get("resourceRules");
    for operation in rules.items().flat_map(|rule| rule.get("operations").list().to_vec()) {
        if !MUTATING_OPERATIONS.contains(&operation.as_str().unwrap_or_default()) {
            errors.push(error_path.with_value(&operation).not_supported(&MUTATING_OPERATIONS));
        }
    }
}

/// Upstream: admissionregistration.validateNamedRuleWithOperations
fn named_rule(rule: &FieldValue<'_>, errors: &mut ErrorList) {
    let objects = rule.get("resourceNames");
    let mut seen = Lookup::new();
    for (name, value) in objects.items().zip(objects.list()) {
        errors.extend(name.each_invalid(names::path_segment_name(name.text())));
        if !seen.add(value.as_str().unwrap_or_default()) {
            errors.push(name.duplicate());
        }
    }
    self::rule(rule, errors);
}

/// A rule with its operations.
///
/// Upstream: admissionregistration.validateRuleWithOperations, admissionregistration.validateRule
pub(super) fn rule(rule: &FieldValue<'_>, errors: &mut ErrorList) {
    wildcard_or_items(&rule.get("operations"), "operations", errors);
    for operation in rule.get("operations").items() {
        if !OPERATIONS.contains(&operation.text()) {
            errors.push(operation.not_supported(&OPERATIONS));
        }
    }
    wildcard_or_items(&rule.get("apiGroups"), "API groups", errors);
    wildcard_or_items(&rule.get("apiVersions"), "API versions", errors);
    for version in rule.get("apiVersions").items().filter(FieldValue::is_empty) {
        errors.push(version.required(""));
    }
    rule_resources(&rule.get("resources"), errors);
    optional_enum(&rule.get("scope"), &SCOPES, errors);
}

/// Checks that the list is not empty, and that `*` is its only item.
fn wildcard_or_items(list: &FieldValue<'_>, what: &str, errors: &mut ErrorList) {
    if list.is_empty() {
        errors.push(list.required(""));
    }
    if list.len() > 1 && has(list, "*") {
        errors.push(list.invalid(format!("if '*' is present, must not specify other {what}")));
    }
}

fn has(list: &FieldValue<'_>, word: &str) -> bool {
    list.list().iter().any(|item| item.as_str() == Some(word))
}

/// Resources and subresources, none of which covers another one: `pods`, `pods/status`, `pods/*`, `*/scale`, `*`,
/// `*/*`.
///
/// Upstream: admissionregistration.validateResources
fn rule_resources(list: &FieldValue<'_>, errors: &mut ErrorList) {
    if list.is_empty() {
        errors.push(list.required(""));
    }
    let mut all_of_resource = Lookup::new();
    let mut of_all_resources = Lookup::new();
    let mut last_is_bare = false;
    for (item, value) in list.items().zip(list.list()) {
        let text = value.as_str().unwrap_or_default();
        if text.is_empty() {
            errors.push(item.required(""));
            continue;
        }
        let Some((resource, sub)) = text.split_once('/') else {
            last_is_bare = text != "*";
            continue;
        };
        if all_of_resource.has(resource) {
            errors.push(item.invalid(format!("if '{resource}/*' is present, must not specify {text}")));
        }
        if of_all_resources.has(sub) {
            errors.push(item.invalid(format!("if '*/{sub}' is present, must not specify {text}")));
        }
        if sub == "*" {
            all_of_resource.add(resource);
        }
        if resource == "*" {
            of_all_resources.add(sub);
        }
    }
    if list.len() > 1 && has(list, "*/*") {
        errors.push(list.invalid("if '*/*' is present, must not specify other resources"));
    }
    if has(list, "*") && last_is_bare {
        let detail = "if '*' is present, must not specify other resources without subresources";
        errors.push(list.invalid(detail));
    }
}
