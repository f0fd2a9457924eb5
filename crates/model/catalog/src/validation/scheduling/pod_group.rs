//! PodGroup, and Workload, whose group templates have the same rules.

use crate::feature_gates::Gate;
use crate::validation::declarative::{
    name_if_set, unique, validate_immutable, validate_max_items, validate_maximum, validate_union,
};
use crate::validation::field_rules::{optional_enum, required_name};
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
            name_if_set(&status.get("resourceClaimName"), names::dns1123_subdomain, errors);
        }
    }
}

/// Pod group templates of a workload.
const TEMPLATES_MAX: usize = 8;

/// scheduling.k8s.io Workload. Its spec is immutable.
#[derive(Debug)]
pub(super) struct Workload;

impl Validation for Workload {
    /// Upstream: scheduling.ValidateWorkload
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        validate_object_meta(object, ctx, errors);

        let controller = object.get("spec.controllerRef");
        let templates = object.get("spec.podGroupTemplates");
        if controller.is_set() {
            let group = controller.get("apiGroup");
            if !group.text().is_empty() {
                errors.extend(group.each_invalid(names::dns1123_subdomain(group.text())));
            }
            required_name(&controller.get("kind"), names::path_segment_name, errors);
            required_name(&controller.get("name"), names::path_segment_name, errors);
        }

        if validate_template_count(&templates, errors) {
            validate_pod_group_templates(&templates, errors);
        }
    }

    /// Upstream: scheduling.ValidateWorkloadUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        _ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        validate_object_meta_update(object, old, errors);
        for member in ["spec.controllerRef", "spec.podGroupTemplates"] {
            validate_immutable(&object.get(member), &old.get(member), errors);
        }
        validate_template_count(&object.get("spec.podGroupTemplates"), errors);
    }
}

/// Returns whether the number of templates is valid.
fn validate_template_count(templates: &FieldValue<'_>, errors: &mut ErrorList) -> bool {
    if templates.is_empty() {
        errors.push(templates.required(""));
        return false;
    }
    validate_max_items(templates, TEMPLATES_MAX, errors)
}

fn validate_pod_group_templates(templates: &FieldValue<'_>, errors: &mut ErrorList) {
    unique(templates, "name", errors);
    for template in templates.items() {
        required_name(&template.get("name"), names::dns1123_label, errors);
        validate_pod_group_spec(&template, errors);
    }
}

/// Resource claims of a group.
const CLAIMS_MAX: usize = 4;
const TOPOLOGIES_MAX: usize = 1;
/// Highest priority that is not reserved for the system.
const PRIORITY_MAX: i64 = 1_000_000_000;
const DISRUPTION_MODES: [&str; 2] = ["Pod", "PodGroup"];

/// A new group or template. The strategy has dropped the fields whose feature gates are off.
fn validate_pod_group_spec(spec: &FieldValue<'_>, errors: &mut ErrorList) {
    validate_scheduling_policy(&spec.get("schedulingPolicy"), errors);

    let topologies = spec.get("schedulingConstraints.topology");
    if validate_max_items(&topologies, TOPOLOGIES_MAX, errors) {
        for topology in topologies.items() {
            required_name(&topology.get("key"), names::qualified_name, errors);
        }
    }

    let claims = spec.get("resourceClaims");
    if validate_max_items(&claims, CLAIMS_MAX, errors) {
        unique(&claims, "name", errors);
        claims.items().for_each(|claim| validate_resource_claim(&claim, errors));
    }

    optional_enum(&spec.get("disruptionMode"), &DISRUPTION_MODES, errors);
    name_if_set(&spec.get("priorityClassName"), names::dns1123_subdomain, errors);
    validate_maximum(&spec.get("priority"), PRIORITY_MAX, errors);
}

fn validate_resource_claim(claim: &FieldValue<'_>, errors: &mut ErrorList) {
    const SOURCES: [&str; 2] = ["resourceClaimName", "resourceClaimTemplateName"];

    validate_union(claim, &SOURCES, errors);
    required_name(&claim.get("name"), names::dns1123_label, errors);
    for source in SOURCES {
        name_if_set(&claim.get(source), names::dns1123_subdomain, errors);
    }
}

/// Basic or gang scheduling.
fn validate_scheduling_policy(policy: &FieldValue<'_>, errors: &mut ErrorList) {
    validate_union(policy, &["basic", "gang"], errors);
    if policy.get("gang").is_set() {
        let count = policy.get("gang.minCount");
        match count.int() {
            0 => errors.push(count.required("")),
            ..0 => errors.push(count.invalid("must be greater than or equal to 1")),
            _ => {}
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

    const WORKLOAD: &str = "scheduling.k8s.io/v1alpha2/Workload";

    #[test]
    fn templates_have_unique_names_and_one_policy() {
        let valid =
            r#"{"spec":{"podGroupTemplates":[{"name":"a","schedulingPolicy":{"gang":{"minCount":2}}}]}}"#;
        check_create(WORKLOAD, valid, &[]);
        check_create(
            WORKLOAD,
            r#"{"spec":{"controllerRef":{"kind":"","name":"a/b"},"podGroupTemplates":[
                {"name":"a","schedulingPolicy":{"basic":{},"gang":{"minCount":0}}},{"name":"a","schedulingPolicy":{}}]}}"#,
            &[
                "spec.controllerRef.kind: Required value",
                "spec.controllerRef.name: Invalid value: \"a/b\": may not contain '/'",
                "spec.podGroupTemplates[1]: Duplicate value: {\"name\":\"a\",\"schedulingPolicy\":{},\"schedulingConstraints\":null}",
                "spec.podGroupTemplates[0].schedulingPolicy: Invalid value: \"{basic, gang}\": must specify exactly one of: `basic`, `gang`",
                "spec.podGroupTemplates[0].schedulingPolicy.gang.minCount: Required value",
                "spec.podGroupTemplates[1].schedulingPolicy: Invalid value: \"\": must specify one of: `basic`, `gang`",
            ],
        );

        check_update(
            WORKLOAD,
            "",
            valid,
            &valid.replace('2', "3"),
            &["spec.podGroupTemplates: Invalid value: null: field is immutable"],
        );
    }
}
