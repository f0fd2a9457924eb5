//! Workload. Its spec is immutable.

use super::policy::validate_pod_group_spec;
use crate::validation::declarative::{required_name, unique, validate_immutable, validate_max_items};
use pintle_meta::names;
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, validate_object_meta, validate_object_meta_update,
};

/// Pod group templates of a workload.
const TEMPLATES_MAX: usize = 8;

/// scheduling.k8s.io Workload.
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

#[cfg(test)]
mod tests {
    use crate::validation::testing::{check_create, check_update};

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
