//! Scopes of a ResourceQuota: a list, or a selector.

use super::is_standard_quota_resource;
use pintle_meta::FieldError;
use pintle_schema::validation::{ErrorList, FieldValue};

/// Scopes that exclude each other.
const EXCLUSIVE: [[&str; 2]; 2] = [["BestEffort", "NotBestEffort"], ["NotTerminating", "Terminating"]];

/// `scopes`.
///
/// Upstream: core.validateResourceQuotaScopes
pub(super) fn validate_resource_quota_scopes(
    scopes: &FieldValue<'_>,
    hard: &FieldValue<'_>,
    errors: &mut ErrorList,
) {
    let resources = standard_resources(hard);
    for scope in scopes.list() {
        let scope = scope.as_str().unwrap_or_default();
        if !is_standard_scope(scope) {
            let has_room = push_bounded(scopes.invalid("unsupported scope"), errors);
            if !has_room {
                return;
            }
        }

        for _ in not_in_scope(&resources, scope) {
            let has_room = push_bounded(scopes.invalid("unsupported scope applied to resource"), errors);
            if !has_room {
                return;
            }
        }
    }

    let has_scope = |scope: &str| scopes.list().iter().any(|other| other.as_str() == Some(scope));
    let conflicts = EXCLUSIVE.into_iter().filter(|pair| pair.iter().all(|scope| has_scope(scope)));
    errors.extend(conflicts.map(|_| scopes.invalid("conflicting scopes")));
}

/// `scopeSelector`. Errors name the list, not its items.
///
/// Upstream: core.validateScopeSelector, core.validateScopedResourceSelectorRequirement
pub(super) fn validate_scope_selector(spec: &FieldValue<'_>, hard: &FieldValue<'_>, errors: &mut ErrorList) {
    let selector = spec.get("scopeSelector");
    let expressions = selector.get("matchExpressions");
    let resources = standard_resources(hard);

    for expression in expressions.items() {
        let scope = expression.get("scopeName");
        let error_path = expressions.error_path("scopeName");
        if !is_standard_scope(scope.text()) {
            errors.push(scope.reported_at(&error_path).invalid("unsupported scope"));
        }

        for _ in not_in_scope(&resources, scope.text()) {
            let error = selector.reported_at(&expressions).invalid("unsupported scope applied to resource");
            let has_room = push_bounded(error, errors);
            if !has_room {
                return;
            }
        }

        validate_operator(&expression, &expressions, errors);
    }

    let has_scope =
        |scope: &str| expressions.list().iter().any(|other| other.text_at(&["scopeName"]) == scope);
    let conflicts = EXCLUSIVE.into_iter().filter(|pair| pair.iter().all(|scope| has_scope(scope)));
    let scopes = spec.get("scopes");
    errors.extend(conflicts.map(|_| scopes.reported_at(&expressions).invalid("conflicting scopes")));
}

fn validate_operator(expression: &FieldValue<'_>, expressions: &FieldValue<'_>, errors: &mut ErrorList) {
    let operator = expression.get("operator");
    let operator_path = expressions.error_path("operator");
    let values = expression.get("values");
    let values_path = expressions.error_path("values");
    let operator = operator.reported_at(&operator_path);
    let values = values.reported_at(&values_path);

    let takes_values =
        matches!(expression.get("scopeName").text(), "PriorityClass" | "VolumeAttributesClass");
    if is_standard_scope(expression.get("scopeName").text()) && !takes_values && operator.text() != "Exists" {
        errors.push(operator.invalid(
            "must be 'Exists' when scope is any of ResourceQuotaScopeTerminating, ResourceQuotaScopeNotTerminating, ResourceQuotaScopeBestEffort, ResourceQuotaScopeNotBestEffort or ResourceQuotaScopeCrossNamespacePodAffinity",
        ));
    }

    match operator.text() {
        "In" | "NotIn" if values.is_empty() => {
            let detail = "must be at least one value when `operator` is 'In' or 'NotIn' for scope selector";
            errors.push(values.required(detail));
        }
        "Exists" | "DoesNotExist" if !values.is_empty() => {
            let detail = "must be no value when `operator` is 'Exist' or 'DoesNotExist' for scope selector";
            errors.push(values.invalid(detail));
        }
        "In" | "NotIn" | "Exists" | "DoesNotExist" => {}
        _ => errors.push(operator.invalid("not a valid selector operator")),
    }
}

fn is_standard_scope(scope: &str) -> bool {
    matches!(
        scope,
        "Terminating"
            | "NotTerminating"
            | "BestEffort"
            | "NotBestEffort"
            | "PriorityClass"
            | "VolumeAttributesClass"
            | "CrossNamespacePodAffinity"
    )
}

/// Adds an error that shows a whole list. Returns false if the list of errors is full, so that the caller can stop.
fn push_bounded(error: FieldError, errors: &mut ErrorList) -> bool {
    let error_count = errors.len();
    errors.push(error);
    errors.len() > error_count
}

/// Standard resources in `hard`.
fn standard_resources<'a>(hard: &'a FieldValue<'_>) -> Vec<&'a str> {
    hard.entries().map(|(name, _)| name).filter(|name| is_standard_quota_resource(name)).collect()
}

/// Resources that the scope does not cover.
fn not_in_scope<'a>(resources: &'a [&str], scope: &'a str) -> impl Iterator<Item = &'a &'a str> {
    resources.iter().filter(move |name| !is_in_scope(scope, name))
}

fn is_in_scope(scope: &str, resource: &str) -> bool {
    let is_compute = || {
        let bare = resource.strip_prefix("requests.").or_else(|| resource.strip_prefix("limits."));
        matches!(bare.unwrap_or(resource), "cpu" | "memory")
    };

    match scope {
        "BestEffort" => resource == "pods",
        "VolumeAttributesClass" => matches!(resource, "persistentvolumeclaims" | "requests.storage"),
        _ if is_standard_scope(scope) => resource == "pods" || is_compute(),
        _ => true,
    }
}
