//! Role and ClusterRole.

use crate::validation::selectors;
use pintle_meta::Value;
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, validate_label_selector, validate_object_meta,
    validate_object_meta_update,
};

/// rbac.authorization.k8s.io Role.
#[derive(Debug)]
pub(super) struct Role;

impl Validation for Role {
    /// Upstream: rbac.ValidateRole
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        validate_object_meta(object, ctx, errors);
        object.get("rules").items().for_each(|rule| validate_policy_rule(&rule, true, errors));
    }

    /// Upstream: rbac.ValidateRoleUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        self.validate(object, ctx, errors);
        validate_object_meta_update(object, old, errors);
    }
}

/// rbac.authorization.k8s.io ClusterRole.
#[derive(Debug)]
pub(super) struct ClusterRole;

impl Validation for ClusterRole {
    /// Upstream: rbac.ValidateClusterRole
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        validate_cluster_role(object, ctx, false, errors);
    }

    /// Upstream: rbac.ValidateClusterRoleUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        let old_selectors = old.get("aggregationRule.clusterRoleSelectors");
        let allow_invalid_label_values =
            old_selectors.items().any(|selector| selectors::is_invalid(&selector));
        validate_cluster_role(object, ctx, allow_invalid_label_values, errors);
        validate_object_meta_update(object, old, errors);
    }
}

/// `allow_invalid_label_values`: the selectors of the old role have invalid label values.
fn validate_cluster_role(
    object: &FieldValue<'_>,
    ctx: &ValidationContext<'_>,
    allow_invalid_label_values: bool,
    errors: &mut ErrorList,
) {
    validate_object_meta(object, ctx, errors);
    object.get("rules").items().for_each(|rule| validate_policy_rule(&rule, false, errors));

    let aggregation = object.get("aggregationRule");
    let role_selectors = aggregation.get("clusterRoleSelectors");
    if aggregation.is_set() && role_selectors.is_empty() {
        errors.push(
            role_selectors
                .required("at least one clusterRoleSelector required if aggregationRule is non-nil"),
        );
    }
    for selector in role_selectors.items() {
        validate_label_selector(&selector, allow_invalid_label_values, errors);
        if selectors::is_invalid(&selector) {
            errors.push(selector.with_value(&Value::Null).invalid("invalid label selector."));
        }
    }
}

/// Verbs on resources or on non-resource URLs.
///
/// Upstream: rbac.ValidatePolicyRule
fn validate_policy_rule(rule: &FieldValue<'_>, namespaced: bool, errors: &mut ErrorList) {
    let verbs = rule.get("verbs");
    let urls = rule.get("nonResourceURLs");
    let groups = rule.get("apiGroups");
    let resources = rule.get("resources");

    if verbs.is_empty() {
        errors.push(verbs.required("verbs must contain at least one value"));
    }

    if !urls.is_empty() {
        if namespaced {
            errors.push(urls.invalid("namespaced rules cannot apply to non-resource URLs"));
        }
        if groups.len() + resources.len() + rule.get("resourceNames").len() > 0 {
            let detail = "rules cannot apply to both regular resources and non-resource URLs";
            errors.push(urls.invalid(detail));
        }
        return;
    }

    if groups.is_empty() {
        errors.push(groups.required("resource rules must supply at least one api group"));
    }
    if resources.is_empty() {
        errors.push(resources.required("resource rules must supply at least one resource"));
    }
}

#[cfg(test)]
mod tests {
    use crate::validation::testing::{check_create, check_update};

    const ROLE: &str = "rbac.authorization.k8s.io/v1/Role";
    const CLUSTER_ROLE: &str = "rbac.authorization.k8s.io/v1/ClusterRole";

    #[test]
    fn rule_has_resources_or_urls() {
        check_create(CLUSTER_ROLE, r#"{"rules":[{"verbs":["get"],"nonResourceURLs":["/x"]}]}"#, &[]);
        check_create(
            ROLE,
            r#"{"rules":[{"verbs":["get"],"nonResourceURLs":["/x"],"resources":["pods"]},{}]}"#,
            &[
                "rules[0].nonResourceURLs: Invalid value: [\"/x\"]: namespaced rules cannot apply to non-resource URLs",
                "rules[0].nonResourceURLs: Invalid value: [\"/x\"]: rules cannot apply to both regular resources and non-resource URLs",
                "rules[1].verbs: Required value: verbs must contain at least one value",
                "rules[1].apiGroups: Required value: resource rules must supply at least one api group",
                "rules[1].resources: Required value: resource rules must supply at least one resource",
            ],
        );
    }

    #[test]
    fn aggregation_rule_needs_selectors() {
        check_create(
            CLUSTER_ROLE,
            r#"{"aggregationRule":{}}"#,
            &[
                "aggregationRule.clusterRoleSelectors: Required value: at least one clusterRoleSelector required if aggregationRule is non-nil",
            ],
        );

        let invalid = r#"{"aggregationRule":{"clusterRoleSelectors":[{"matchExpressions":[{"key":"a","operator":"In","values":["-"]}]}]}}"#;
        let error = "aggregationRule.clusterRoleSelectors[0]: Invalid value: null: invalid label selector.";
        check_update(CLUSTER_ROLE, "", invalid, invalid, &[error]);
    }
}
