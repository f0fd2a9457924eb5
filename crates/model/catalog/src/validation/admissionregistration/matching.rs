//! Rules that select requests for policies and webhooks.

use super::required_enum_pointer;
use crate::validation::field_rules::{optional_enum, required, validate_enum};
use pintle_meta::names;
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue, validate_label_selector};

/// Whether rules match requests for equivalent resources in other versions.
pub(super) const MATCH_POLICIES: [&str; 2] = ["Equivalent", "Exact"];
const OPERATIONS: [&str; 5] = ["*", "CONNECT", "CREATE", "DELETE", "UPDATE"];
/// Operations of mutating policies: an object that is deleted cannot be mutated.
const MUTATING_OPERATIONS: [&str; 4] = ["*", "CONNECT", "CREATE", "UPDATE"];
const SCOPES: [&str; 3] = ["*", "Cluster", "Namespaced"];

/// `matchConstraints` of a policy, or `matchResources` of a binding.
///
/// Upstream: admissionregistration.validateMatchResources
pub(super) fn validate_match_resources(field: &FieldValue<'_>, errors: &mut ErrorList) {
    required_enum_pointer(&field.get("matchPolicy"), &MATCH_POLICIES, errors);

    for selector in ["namespaceSelector", "objectSelector"] {
        let selector = field.get(selector);
        if selector.is_set() {
            validate_label_selector(&selector, false, errors);
        } else {
            errors.push(selector.required(""));
        }
    }

    for list in ["resourceRules", "excludeResourceRules"] {
        field.get(list).items().for_each(|rule| validate_named_rule_with_operations(&rule, errors));
    }
}

/// Operations that mutating policies support.
pub(super) fn validate_mutating_operations(field: &FieldValue<'_>, errors: &mut ErrorList) {
    let error_path = field.error_path("resourceRules.operations");
    let rules = field.get("resourceRules");
    for operation in rules.items().flat_map(|rule| rule.get("operations").list().to_vec()) {
        if !MUTATING_OPERATIONS.contains(&operation.as_str().unwrap_or_default()) {
            errors.push(error_path.with_value(&operation).not_supported(&MUTATING_OPERATIONS));
        }
    }
}

/// Upstream: admissionregistration.validateNamedRuleWithOperations
fn validate_named_rule_with_operations(rule: &FieldValue<'_>, errors: &mut ErrorList) {
    let resource_names = rule.get("resourceNames");
    let mut seen = Lookup::new();
    for (name, value) in resource_names.items().zip(resource_names.list()) {
        errors.extend(name.each_invalid(names::path_segment_name(name.text())));
        if !seen.add(value.as_str().unwrap_or_default()) {
            errors.push(name.duplicate());
        }
    }

    validate_rule_with_operations(rule, errors);
}

/// A rule with its operations.
///
/// Upstream: admissionregistration.validateRuleWithOperations, admissionregistration.validateRule
pub(super) fn validate_rule_with_operations(rule: &FieldValue<'_>, errors: &mut ErrorList) {
    validate_wildcard_or_items(&rule.get("operations"), "operations", errors);
    for operation in rule.get("operations").items() {
        validate_enum(&operation, &OPERATIONS, errors);
    }

    validate_wildcard_or_items(&rule.get("apiGroups"), "API groups", errors);
    validate_wildcard_or_items(&rule.get("apiVersions"), "API versions", errors);
    for version in rule.get("apiVersions").items().filter(FieldValue::is_empty) {
        errors.push(version.required(""));
    }

    validate_resources(&rule.get("resources"), errors);
    optional_enum(&rule.get("scope"), &SCOPES, errors);
}

/// Checks that the list is not empty, and that `*` is its only item.
fn validate_wildcard_or_items(list: &FieldValue<'_>, what: &str, errors: &mut ErrorList) {
    required(list, errors);
    if list.len() > 1 && contains(list, "*") {
        errors.push(list.invalid(format!("if '*' is present, must not specify other {what}")));
    }
}

fn contains(list: &FieldValue<'_>, word: &str) -> bool {
    list.list().iter().any(|item| item.as_str() == Some(word))
}

/// Resources and subresources, none of which covers another one: `pods`, `pods/status`, `pods/*`, `*/scale`, `*`,
/// `*/*`.
///
/// Upstream: admissionregistration.validateResources
fn validate_resources(list: &FieldValue<'_>, errors: &mut ErrorList) {
    required(list, errors);

    let mut with_wildcard_subresource = Lookup::new();
    let mut with_wildcard_resource = Lookup::new();
    let mut has_resource_without_subresource = false;
    for (item, value) in list.items().zip(list.list()) {
        let text = value.as_str().unwrap_or_default();
        if text.is_empty() {
            errors.push(item.required(""));
            continue;
        }
        let Some((resource, subresource)) = text.split_once('/') else {
            // kube-apiserver overwrites the flag too, so only the last item without a slash counts.
            has_resource_without_subresource = text != "*";
            continue;
        };

        if with_wildcard_subresource.has(resource) {
            errors.push(item.invalid(format!("if '{resource}/*' is present, must not specify {text}")));
        }
        if with_wildcard_resource.has(subresource) {
            errors.push(item.invalid(format!("if '*/{subresource}' is present, must not specify {text}")));
        }

        if subresource == "*" {
            with_wildcard_subresource.add(resource);
        }
        if resource == "*" {
            with_wildcard_resource.add(subresource);
        }
    }

    if list.len() > 1 && contains(list, "*/*") {
        errors.push(list.invalid("if '*/*' is present, must not specify other resources"));
    }
    if contains(list, "*") && has_resource_without_subresource {
        let detail = "if '*' is present, must not specify other resources without subresources";
        errors.push(list.invalid(detail));
    }
}
