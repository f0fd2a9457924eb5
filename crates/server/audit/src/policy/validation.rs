//! Validation of an audit policy.
//!
//! Upstream: k8s.io/apiserver/pkg/apis/audit/validation

use super::{Level, Stage};
use pintle_meta::names::name_is_dns_subdomain;
use pintle_meta::{FieldError, Value};

/// Errors of a policy in canonical form.
///
/// Upstream: validation.ValidatePolicy
pub(super) fn validate(policy: &Value) -> Vec<FieldError> {
    let mut errors = Vec::new();
    validate_omit_stages(policy, "omitStages", &mut errors);

    for (index, rule) in policy.items_at(&["rules"]).iter().enumerate() {
        validate_rule(rule, &format!("rules[{index}]"), &mut errors);
    }
    errors
}

/// Upstream: validation.validatePolicyRule
fn validate_rule(rule: &Value, path: &str, errors: &mut Vec<FieldError>) {
    let level = rule.text_at(&["level"]);
    if level.is_empty() {
        errors.push(FieldError::required(format!("{path}.level"), ""));
    } else if Level::ALL.iter().all(|known| known.as_str() != level) {
        let levels = Level::ALL.map(Level::as_str);
        errors.push(FieldError::not_supported(format!("{path}.level"), &level.into(), &levels));
    }

    let urls = rule.items_at(&["nonResourceURLs"]);
    let urls_path = format!("{path}.nonResourceURLs");
    for (index, url) in urls.iter().enumerate() {
        validate_url(url, &format!("{urls_path}[{index}]"), errors);
    }

    let resources = rule.items_at(&["resources"]);
    for group_resources in resources {
        validate_resources(group_resources, &format!("{path}.resources"), errors);
    }

    validate_omit_stages(rule, &format!("{path}.omitStages"), errors);

    let is_for_resources = !resources.is_empty() || !rule.items_at(&["namespaces"]).is_empty();
    if is_for_resources && !urls.is_empty() {
        let detail = "rules cannot apply to both regular resources and non-resource URLs";
        errors.push(FieldError::invalid(urls_path, &rule["nonResourceURLs"], detail));
    }
}

/// Upstream: validation.validateNonResourceURLs
fn validate_url(url: &Value, path: &str, errors: &mut Vec<FieldError>) {
    let text = url.as_str().unwrap_or_default();
    if text == "*" {
        return;
    }

    if !text.starts_with('/') {
        let detail = "non-resource URL rules must begin with a '/' character";
        errors.push(FieldError::invalid(path, url, detail));
    }
    if text.strip_suffix('*').unwrap_or(text).contains('*') {
        let detail = "non-resource URL wildcards '*' must be the final character of the rule";
        errors.push(FieldError::invalid(path, url, detail));
    }
}

/// The path has no index, as upstream.
///
/// Upstream: validation.validateResources
fn validate_resources(resources: &Value, path: &str, errors: &mut Vec<FieldError>) {
    let group = resources.text_at(&["group"]);
    if !matches!(group, "" | "*") {
        let problems = name_is_dns_subdomain(group, false);
        if !problems.is_empty() {
            errors.push(FieldError::invalid(format!("{path}.group"), &group.into(), problems.join(",")));
        }
    }

    let has_names = !resources.items_at(&["resourceNames"]).is_empty();
    if has_names && resources.items_at(&["resources"]).is_empty() {
        let detail = "using resourceNames requires at least one resource";
        errors.push(FieldError::invalid(
            format!("{path}.resourceNames"),
            &resources["resourceNames"],
            detail,
        ));
    }
}

/// Upstream: validation.validateOmitStages
fn validate_omit_stages(document: &Value, path: &str, errors: &mut Vec<FieldError>) {
    let allowed = Stage::ALL.map(Stage::as_str);

    for (index, stage) in document.items_at(&["omitStages"]).iter().enumerate() {
        let name = stage.as_str().unwrap_or_default();
        if !allowed.contains(&name) {
            let detail = format!("allowed stages are {}", allowed.join(","));
            errors.push(FieldError::invalid(format!("{path}[{index}]"), stage, detail));
        }
    }
}
