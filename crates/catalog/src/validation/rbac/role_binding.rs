//! RoleBinding and ClusterRoleBinding.

use pintle_meta::{KubernetesVersion, names};
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, validate_object_meta, validate_object_meta_update,
};

const GROUP: &str = "rbac.authorization.k8s.io";

/// rbac.authorization.k8s.io RoleBinding and ClusterRoleBinding.
#[derive(Debug)]
pub(super) struct Binding;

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

        if name.text().is_empty() {
            errors.push(name.required(""));
        } else {
            errors.extend(name.each_invalid(names::path_segment_name(name.text())));
        }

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
            let detail = if ctx.gates.version() >= KubernetesVersion::new(37) {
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
    if name.text().is_empty() {
        errors.push(name.required(""));
    }

    match kind.text() {
        "ServiceAccount" => {
            if !name.text().is_empty() {
                errors.extend(name.each_invalid(names::dns1123_subdomain(name.text())));
            }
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
