//! Validation of an audit policy.
//!
//! Upstream: k8s.io/apiserver/pkg/apis/audit/validation

use super::{Level, Stage, items};
use pintle_meta::names::name_is_dns_subdomain;
use pintle_meta::{FieldError, Value};

/// Errors of a policy in canonical form.
///
/// Upstream: validation.ValidatePolicy
pub(super) fn validate(policy: &Value) -> Vec<FieldError> {
    let mut errors = omit_stages(policy, "omitStages");
    for (at, rule) in items(policy, "rules").enumerate() {
        validate_rule(rule, &format!("rules[{at}]"), &mut errors);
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

    let urls = format!("{path}.nonResourceURLs");
    for (at, url) in items(rule, "nonResourceURLs").enumerate() {
        validate_url(url, &format!("{urls}[{at}]"), errors);
    }
    for resources in items(rule, "resources") {
        validate_resources(resources, &format!("{path}.resources"), errors);
    }
    errors.extend(omit_stages(rule, &format!("{path}.omitStages")));

    if let Some(listed) = rule.get("nonResourceURLs").filter(|urls| !urls.is_empty())
        && items(rule, "resources").chain(items(rule, "namespaces")).next().is_some()
    {
        let detail = "rules cannot apply to both regular resources and non-resource URLs";
        errors.push(FieldError::invalid(urls, listed, detail));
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
    if let Some(names) = resources.get("resourceNames").filter(|names| !names.is_empty())
        && items(resources, "resources").next().is_none()
    {
        let detail = "using resourceNames requires at least one resource";
        errors.push(FieldError::invalid(format!("{path}.resourceNames"), names, detail));
    }
}

/// Upstream: validation.validateOmitStages
fn omit_stages(document: &Value, path: &str) -> Vec<FieldError> {
    let stages = Stage::ALL.map(Stage::as_str);
    let unknown = items(document, "omitStages").enumerate().filter(|(_, stage)| {
        let name = stage.as_str().unwrap_or_default();
        !stages.contains(&name)
    });
    let detail = format!("allowed stages are {}", stages.join(","));
    unknown.map(|(at, stage)| FieldError::invalid(format!("{path}[{at}]"), stage, detail.as_str())).collect()
}
