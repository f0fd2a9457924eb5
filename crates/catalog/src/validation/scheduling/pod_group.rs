//! PodGroup.

use super::policy::{CLAIMS_MAX, validate_pod_group_spec};
use crate::feature_gates::Gate;
use crate::validation::declarative::{
    optional_name, required_name, unique, validate_immutable, validate_max_items, validate_union,
};
use pintle_meta::names;
use pintle_schema::Lookup;
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, validate_conditions, validate_object_meta,
    validate_object_meta_update,
};

/// Immutable fields in their order, with the gate without which a change is forbidden instead.
const IMMUTABLE: [(&str, Option<Gate>); 7] = [
    ("spec.podGroupTemplateRef", None),
    ("spec.schedulingPolicy", None),
    ("spec.schedulingConstraints", Some(Gate::TopologyAwareWorkloadScheduling)),
    ("spec.resourceClaims", None),
    ("spec.disruptionMode", Some(Gate::WorkloadAwarePreemption)),
    ("spec.priorityClassName", Some(Gate::WorkloadAwarePreemption)),
    ("spec.priority", Some(Gate::WorkloadAwarePreemption)),
];

/// scheduling.k8s.io PodGroup.
#[derive(Debug)]
pub(super) struct PodGroup;

impl Validation for PodGroup {
    /// Upstream: scheduling.ValidatePodGroup
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        validate_object_meta(object, ctx, errors);

        let template = object.get("spec.podGroupTemplateRef");
        if template.is_set() {
            validate_union(&template, &["workload"], errors);
            let workload = template.get("workload");
            if workload.is_set() {
                required_name(&workload.get("workloadName"), names::dns1123_subdomain, errors);
                required_name(&workload.get("podGroupTemplateName"), names::dns1123_label, errors);
            }
        }

        validate_pod_group_spec(&object.get("spec"), errors);
    }

    /// Upstream: scheduling.ValidatePodGroupUpdate, scheduling.ValidatePodGroupStatusUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        validate_object_meta_update(object, old, errors);
        if ctx.subresource == "status" {
            validate_conditions(&object.get("status.conditions"), errors);
            validate_resource_claim_statuses(object, errors);
            return;
        }

        for (member, gate) in IMMUTABLE {
            let field = object.get(member);
            let old_field = old.get(member);
            if gate.is_none_or(|gate| ctx.gates.is_enabled(gate)) {
                validate_immutable(&field, &old_field, errors);
            } else if field.is_set() && !field.is_equal(&old_field) {
                errors.push(field.forbidden(""));
            }
        }
    }
}

/// Upstream: scheduling.validatePodGroupResourceClaimStatuses
fn validate_resource_claim_statuses(group: &FieldValue<'_>, errors: &mut ErrorList) {
    let statuses = group.get("status.resourceClaimStatuses");
    let claims =
        Lookup::of(group.get("spec.resourceClaims").list().iter().map(|claim| claim.text_at(&["name"])));
    for status in statuses.items() {
        let name = status.get("name");
        if !claims.has(name.text()) {
            errors.push(name.invalid("must match the name of an entry in `spec.resourceClaims`"));
        }
    }

    if validate_max_items(&statuses, CLAIMS_MAX, errors) {
        unique(&statuses, "name", errors);
        for status in statuses.items() {
            optional_name(&status.get("resourceClaimName"), names::dns1123_subdomain, errors);
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::validation::testing::{check_create, check_update};

    const POD_GROUP: &str = "scheduling.k8s.io/v1alpha2/PodGroup";

    #[test]
    fn template_ref_and_policy_are_immutable() {
        let valid = r#"{"spec":{"podGroupTemplateRef":{"workload":{"workloadName":"w.x","podGroupTemplateName":"t"}},
            "schedulingPolicy":{"basic":{}}}}"#;
        check_create(POD_GROUP, valid, &[]);
        check_create(
            POD_GROUP,
            r#"{"spec":{"podGroupTemplateRef":{"workload":{"workloadName":"","podGroupTemplateName":"a.b"}},
                "schedulingPolicy":{"gang":{"minCount":-1}}}}"#,
            &[
                "spec.podGroupTemplateRef.workload.workloadName: Required value",
                "spec.podGroupTemplateRef.workload.podGroupTemplateName: Invalid value: \"a.b\": must not contain dots",
                "spec.schedulingPolicy.gang.minCount: Invalid value: -1: must be greater than or equal to 1",
            ],
        );

        check_update(
            POD_GROUP,
            "",
            valid,
            &valid.replace("w.x", "w"),
            &["spec.podGroupTemplateRef: Invalid value: null: field is immutable"],
        );
    }
}
