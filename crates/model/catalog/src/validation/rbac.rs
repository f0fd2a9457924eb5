//! Validation of roles and their bindings, in rbac.authorization.k8s.io.

use super::field_rules::{optional_name, required, required_name};
use crate::validation::selectors;
use pintle_meta::{UngatedChange, Value, names};
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, validate_label_selector, validate_object_meta,
    validate_object_meta_update,
};

/// Validation of a kind in this group; `None` if only its metadata is validated.
pub(super) fn of(kind: &str) -> Option<Box<dyn Validation>> {
    Some(match kind {
        "ClusterRole" => Box::new(ClusterRole),
        "ClusterRoleBinding" | "RoleBinding" => Box::new(Binding),
        "Role" => Box::new(Role),
        _ => return None,
    })
}

/// rbac.authorization.k8s.io Role.
#[derive(Debug)]
struct Role;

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
struct ClusterRole;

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

const GROUP: &str = "rbac.authorization.k8s.io";

/// rbac.authorization.k8s.io RoleBinding and ClusterRoleBinding.
#[derive(Debug)]
struct Binding;

impl Validation for Binding {
    /// Upstream: rbac.ValidateRoleBinding, rbac.ValidateClusterRoleBinding
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        validate_object_meta(object, ctx, errors);

        let role_ref = object.get("roleRef");
        let group = role_ref.get("apiGroup");
        let kind = role_ref.get("kind");
        let name = role_ref.get("name");
        if group.text() != GROUP {
            errors.push(group.not_supported(&[GROUP]));
        }

        match kind.text() {
            "ClusterRole" => {}
            "Role" if ctx.namespaced => {}
            _ if ctx.namespaced => errors.push(kind.not_supported(&["Role", "ClusterRole"])),
            _ => errors.push(kind.not_supported(&["ClusterRole"])),
        }

        required_name(&name, names::path_segment_name, errors);

        object
            .get("subjects")
            .items()
            .for_each(|subject| validate_role_binding_subject(&subject, ctx.namespaced, errors));
    }

    /// Upstream: rbac.ValidateRoleBindingUpdate, rbac.ValidateClusterRoleBindingUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        self.validate(object, ctx, errors);
        validate_object_meta_update(object, old, errors);

        let role_ref = object.get("roleRef");
        if role_ref.value() != old.get("roleRef").value() {
            let detail = if UngatedChange::RoleRefIsCalledImmutable.applies(ctx.gates) {
                "field is immutable"
            } else {
                "cannot change roleRef"
            };
            errors.push(role_ref.invalid(detail));
        }
    }
}

/// User, group or service account. The namespace of a service account is optional in a RoleBinding.
///
/// Upstream: rbac.ValidateRoleBindingSubject
fn validate_role_binding_subject(subject: &FieldValue<'_>, namespaced: bool, errors: &mut ErrorList) {
    let kind = subject.get("kind");
    let name = subject.get("name");
    let group = subject.get("apiGroup");
    required(&name, errors);

    match kind.text() {
        "ServiceAccount" => {
            optional_name(&name, names::dns1123_subdomain, errors);
            if !group.text().is_empty() {
                errors.push(group.not_supported(&[""]));
            }
            let namespace = subject.get("namespace");
            if !namespaced && namespace.text().is_empty() {
                errors.push(namespace.required(""));
            }
        }
        "User" | "Group" => {
            if group.text() != GROUP {
                errors.push(group.not_supported(&[GROUP]));
            }
        }
        _ => errors.push(kind.not_supported(&["ServiceAccount", "User", "Group"])),
    }
}

#[cfg(test)]
mod tests {
    use crate::validation::testing::{check_create, check_update};
    use pintle_testkit::{json_text, quoted};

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

    const KIND: &str = "rbac.authorization.k8s.io/v1/RoleBinding";
    const CLUSTER: &str = "rbac.authorization.k8s.io/v1/ClusterRoleBinding";

    #[test]
    fn rejects_unknown_subject_kinds() {
        let subjects = r#"{"roleRef":{"kind":"Role","name":"r"},"subjects":[{"kind":"User","name":"u"},
            {"kind":"ServiceAccount","name":"s"},{"kind":"ServiceAccount","name":"s","apiGroup":"x","namespace":"n"},
            {"kind":"Group","apiGroup":"x","name":""},{"kind":"Odd","name":"o"}]}"#;
        let errors = [
            "subjects[2].apiGroup: Unsupported value: \"x\": supported values: \"\"",
            "subjects[3].name: Required value",
            "subjects[3].apiGroup: Unsupported value: \"x\": supported values: \"rbac.authorization.k8s.io\"",
            "subjects[4].kind: Unsupported value: \"Odd\": supported values: \"ServiceAccount\", \"User\", \"Group\"",
        ];
        check_create(KIND, subjects, &errors);

        let cluster_errors = [
            "roleRef.kind: Unsupported value: \"Role\": supported values: \"ClusterRole\"",
            "subjects[1].namespace: Required value",
        ];
        check_create(CLUSTER, subjects, &[&cluster_errors[..], &errors[..]].concat());
    }

    #[test]
    fn role_ref_is_immutable() {
        let bound_to =
            |name: &str| json_text!({"roleRef": {"kind": "ClusterRole", "name": quoted!("{name}")}});
        check_update(
            KIND,
            "",
            &bound_to("view"),
            &bound_to("edit"),
            &[
                "roleRef: Invalid value: {\"APIGroup\":\"rbac.authorization.k8s.io\",\"Kind\":\"ClusterRole\",\"Name\":\"edit\"}: cannot change roleRef",
            ],
        );
    }
}
