//! ResourceQuota.

use crate::validation::pod::{is_huge_page, validate_resource_name, validate_resource_quantity_value};
use pintle_meta::{FieldError, Value};
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, validate_object_meta, validate_object_meta_update,
};
use std::collections::BTreeSet;

/// core ResourceQuota.
#[derive(Debug)]
pub(super) struct ResourceQuota;

impl Validation for ResourceQuota {
    /// Upstream: core.ValidateResourceQuota
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        validate_object_meta(object, ctx, errors);
        validate_resource_quota_spec(&object.get("spec"), errors);
        validate_resource_quota_status(object, errors);
    }

    /// Upstream: core.ValidateResourceQuotaUpdate, core.ValidateResourceQuotaStatusUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        validate_object_meta_update(object, old, errors);
        if ctx.subresource == "status" {
            if object.get("metadata.resourceVersion").is_empty() {
                errors.push(object.error_path("resourceVersion").required(""));
            }
            validate_resource_quota_status(object, errors);
            return;
        }

        validate_resource_quota_spec(&object.get("spec"), errors);

        let scopes = object.get("spec.scopes");
        if scope_set(&scopes) != scope_set(&old.get("spec.scopes")) {
            errors.push(scopes.invalid("field is immutable"));
        }
    }
}

/// Scopes without order and duplicates.
fn scope_set<'a>(scopes: &FieldValue<'a>) -> BTreeSet<&'a str> {
    scopes.list().iter().filter_map(Value::as_str).collect()
}

/// Upstream: core.ValidateResourceQuotaStatus
fn validate_resource_quota_status(object: &FieldValue<'_>, errors: &mut ErrorList) {
    validate_resource_list(&object.get("status.hard"), errors);
    validate_resource_list(&object.get("status.used"), errors);
}

/// Upstream: core.ValidateResourceQuotaResourceName, core.ValidateResourceQuantityValue
fn validate_resource_list(amounts: &FieldValue<'_>, errors: &mut ErrorList) {
    for (name, amount) in amounts.entries() {
        validate_resource_name(name, &amount, errors);
        if !name.contains('/') && !is_standard_quota_resource(name) {
            errors.push(amount.with_value(&name.into()).invalid("must be a standard resource for quota"));
        }
        validate_resource_quantity_value(name, &amount, errors);
    }
}

/// Upstream: core.ValidateResourceQuotaSpec
fn validate_resource_quota_spec(spec: &FieldValue<'_>, errors: &mut ErrorList) {
    let hard = spec.get("hard");
    validate_resource_list(&hard, errors);
    validate_resource_quota_scopes(&spec.get("scopes"), &hard, errors);
    validate_scope_selector(spec, &hard, errors);
}

/// Whether the resource is a standard one for quota.
fn is_standard_quota_resource(name: &str) -> bool {
    is_huge_page(name.strip_prefix("requests.").unwrap_or(name))
        || matches!(
            name,
            "cpu"
                | "memory"
                | "ephemeral-storage"
                | "requests.cpu"
                | "requests.memory"
                | "requests.storage"
                | "requests.ephemeral-storage"
                | "limits.cpu"
                | "limits.memory"
                | "limits.ephemeral-storage"
                | "pods"
                | "resourcequotas"
                | "services"
                | "services.nodeports"
                | "services.loadbalancers"
                | "replicationcontrollers"
                | "secrets"
                | "configmaps"
                | "persistentvolumeclaims"
        )
}

/// Scopes that exclude each other.
const EXCLUSIVE: [[&str; 2]; 2] = [["BestEffort", "NotBestEffort"], ["NotTerminating", "Terminating"]];

/// `scopes`.
///
/// Upstream: core.validateResourceQuotaScopes
fn validate_resource_quota_scopes(scopes: &FieldValue<'_>, hard: &FieldValue<'_>, errors: &mut ErrorList) {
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
fn validate_scope_selector(spec: &FieldValue<'_>, hard: &FieldValue<'_>, errors: &mut ErrorList) {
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

#[cfg(test)]
mod tests {
    use crate::validation::testing::{check_create, check_update};
    use pintle_testkit::json_text;

    const KIND: &str = "v1/ResourceQuota";

    #[test]
    fn only_countable_resources_are_allowed() {
        check_create(
            KIND,
            r#"{"spec":{"hard":{"pods":"1","a.b/c":"1","requests.a.b/c":"1","limits.cpu":"1500m"}}}"#,
            &[],
        );

        check_create(
            KIND,
            r#"{"spec":{"hard":{"pods":"1500m","storage":"1","cpu":"-1"}}}"#,
            &[
                "spec.hard[cpu]: Invalid value: \"-1\": must be greater than or equal to 0",
                "spec.hard[pods]: Invalid value: \"1500m\": must be an integer",
                "spec.hard[storage]: Invalid value: \"storage\": must be a standard resource for quota",
            ],
        );
    }

    #[test]
    fn conflicting_scopes_are_rejected() {
        check_create(KIND, r#"{"spec":{"hard":{"pods":"1"},"scopes":["BestEffort","Terminating"]}}"#, &[]);

        check_create(
            KIND,
            r#"{"spec":{"hard":{"cpu":"1"},"scopes":["BestEffort","NotBestEffort"]}}"#,
            &[
                "spec.scopes: Invalid value: [\"BestEffort\",\"NotBestEffort\"]: unsupported scope applied to resource",
                "spec.scopes: Invalid value: [\"BestEffort\",\"NotBestEffort\"]: conflicting scopes",
            ],
        );

        check_update(
            KIND,
            "",
            r#"{"spec":{"scopes":["BestEffort"]}}"#,
            "{}",
            &["spec.scopes: Invalid value: null: field is immutable"],
        );
    }

    #[test]
    fn scope_selectors_need_matching_operators() {
        let select = |expression: &str| {
            json_text!({
                "spec": {"hard": {"services": "1"}, "scopeSelector": {"matchExpressions": [expression]}}
            })
        };
        let path = "spec.scopeSelector.matchExpressions";

        check_create(
            KIND,
            &select(r#"{"scopeName":"PriorityClass","operator":"In","values":["a"]}"#),
            &[&format!(
                "{path}: Invalid value: {{\"MatchExpressions\":[{{\"ScopeName\":\"PriorityClass\",\"Operator\":\"In\",\"Values\":[\"a\"]}}]}}: unsupported scope applied to resource"
            )],
        );

        check_create(
            KIND,
            &select(r#"{"scopeName":"Odd","operator":"Near"}"#),
            &[
                &format!("{path}.scopeName: Invalid value: \"Odd\": unsupported scope"),
                &format!("{path}.operator: Invalid value: \"Near\": not a valid selector operator"),
            ],
        );
    }
}
