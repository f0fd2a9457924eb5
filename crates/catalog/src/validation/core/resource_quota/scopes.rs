//! Scopes of a ResourceQuota: a list, or a selector.

use super::is_countable;
use pintle_meta::FieldError;
use pintle_schema::validation::{ErrorList, FieldValue};

/// Scopes that exclude each other.
const EXCLUSIVE: [[&str; 2]; 2] = [["BestEffort", "NotBestEffort"], ["NotTerminating", "Terminating"]];

/// `scopes`.
///
/// Upstream: core.validateResourceQuotaScopes
pub(super) fn listed(scopes: &FieldValue<'_>, hard: &FieldValue<'_>, errors: &mut ErrorList) {
    let counted = standard_resources(hard);
    for scope in scopes.list() {
        let scope = scope.as_str().unwrap_or_default();
        let unknown = (!is_scope(scope)).then_some("unsupported scope");
        let unfit = not_in_scope(&counted, scope).map(|_| "unsupported scope applied to resource");
        if !unknown.into_iter().chain(unfit).all(|detail| push_bounded(scopes.invalid(detail), errors)) {
            return;
        }
    }
    let has = |scope: &str| scopes.list().iter().any(|given| given.as_str() == Some(scope));
    let conflicts = EXCLUSIVE.into_iter().filter(|pair| pair.iter().all(|scope| has(scope)));
    errors.extend(conflicts.map(|_| scopes.invalid("conflicting scopes")));
}

/// `scopeSelector`. Errors name the list, not its items.
///
/// Upstream: core.validateScopeSelector, core.validateScopedResourceSelectorRequirement
pub(super) fn selected(spec: &FieldValue<'_>, hard: &FieldValue<'_>, errors: &mut ErrorList) {
    let selector = spec.get("scopeSelector");
    let expressions = selector.get("matchExpressions");
    let counted = standard_resources(hard);
    for expression in expressions.items() {
        let scope = expression.get("scopeName");
        let error_path = expressions.error_path("scopeName");
        if !is_scope(scope.text()) {
            errors.push(scope.reported_at(&error_path).invalid("unsupported scope"));
        }
        let unfit = || selector.reported_at(&expressions).invalid("unsupported scope applied to resource");
        if !not_in_scope(&counted, scope.text()).all(|_| push_bounded(unfit(), errors)) {
            return;
        }
        operator(&expression, &expressions, errors);
    }
    let has = |scope: &str| expressions.list().iter().any(|given| given.text_at(&["scopeName"]) == scope);
    let conflicts = EXCLUSIVE.into_iter().filter(|pair| pair.iter().all(|scope| has(scope)));
    let scopes = spec.get("scopes");
    errors.extend(conflicts.map(|_| scopes.reported_at(&expressions).invalid("conflicting scopes")));
}

fn operator(expression: &FieldValue<'_>, expressions: &FieldValue<'_>, errors: &mut ErrorList) {
    let operator = expression.get("operator");
    let operator_told = expressions.error_path("operator");
    let values = expression.get("values");
    let values_told = expressions.error_path("values");
    let operator = operator.reported_at(&operator_told);
    let values = values.reported_at(&values_told);
    let takes_values =
        matches!(expression.get("scopeName").text(), "PriorityClass" | "VolumeAttributesClass");
    if is_scope(expression.get("scopeName").text()) && !takes_values && operator.text() != "Exists" {
        errors.push(operator.invalid(
            "must be 'Exists' when scope is any of ResourceQuotaScopeTerminating, ResourceQuotaScopeNotTerminating, ResourceQuotaScopeBestEffort, ResourceQuotaScopeNotBestEffort or ResourceQuotaScopeCrossNamespacePodAffinity",
        ));
    }
    match operator.text() {
        "In" | "NotIn" if values.is_empty() => errors
            .push(values.required(
                "must be at least one value when `operator` is 'In' or 'NotIn' for scope selector",
            )),
        "Exists" | "DoesNotExist" if !values.is_empty() => errors.push(
            values
                .invalid("must be no value when `operator` is 'Exist' or 'DoesNotExist' for scope selector"),
        ),
        "In" | "NotIn" | "Exists" | "DoesNotExist" => {}
        _ => errors.push(operator.invalid("not a valid selector operator")),
    }
}

fn is_scope(scope: &str) -> bool {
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
    let before = errors.len();
    errors.push(error);
    errors.len() > before
}

/// Standard resources in `hard`.
fn standard_resources<'a>(hard: &'a FieldValue<'_>) -> Vec<&'a str> {
    hard.entries().map(|(name, _)| name).filter(|name| is_countable(name)).collect()
}

/// Resources that the scope does not cover.
fn not_in_scope<'a>(counted: &'a [&str], scope: &'a str) -> impl Iterator<Item = &'a &'a str> {
    counted.iter().filter(move |name| !is_in_scope(scope, name))
}

fn is_in_scope(scope: &str, resource: &str) -> bool {
    let is_compute = || {
        let bare = resource.strip_prefix("requests.").or_else(|| resource.strip_prefix("limits."));
        matches!(bare.unwrap_or(resource), "cpu" | "memory")
    };
    match scope {
        "BestEffort" => resource == "pods",
        "VolumeAttributesClass" => matches!(resource, "persistentvolumeclaims" | "requests.storage"),
        _ if is_scope(scope) => resource == "pods" || is_compute(),
        _ => true,
    }
}
