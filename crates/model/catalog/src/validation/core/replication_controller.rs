//! ReplicationController.

use crate::validation::apps::{template_warnings, workload_warnings};
use crate::validation::field_rules::{required, validate_enum};
use crate::validation::pod::{PodOptions, validate_pod_template_spec};
use pintle_meta::field::FieldErrorKind;
use pintle_meta::{FieldError, Value};
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, validate_nonnegative_field,
    validate_object_meta_update, validate_object_meta_with_generated_name,
};

/// Prefix of annotations that keep fields of other versions.
const NON_CONVERTIBLE: &str = "non-convertible.kubernetes.io";

/// core ReplicationController.
#[derive(Debug)]
pub(super) struct ReplicationController;

impl Validation for ReplicationController {
    /// Upstream: core.ValidateReplicationController
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        validate_object_meta_with_generated_name(object, ctx, errors);
        validate_replication_controller_spec(&object.get("spec"), &PodOptions::new(ctx, None), errors);
    }

    /// Upstream: core.ValidateReplicationControllerUpdate, core.ValidateReplicationControllerStatusUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        if ctx.subresource == "status" {
            validate_object_meta_update(object, old, errors);
            validate_replication_controller_status(&object.get("status"), errors);
            return;
        }

        let old_spec = old.get("spec.template.spec");
        validate_object_meta_update(object, old, errors);
        validate_replication_controller_spec(
            &object.get("spec"),
            &PodOptions::new(ctx, Some(&old_spec)),
            errors,
        );
        validate_non_convertible_fields(object, old, errors);
    }

    fn warnings(&self, object: &FieldValue<'_>, old: Option<&FieldValue<'_>>) -> Vec<String> {
        match old {
            // kube-apiserver checks the old template here, not the new one.
            Some(old) => template_warnings(old, "spec.template", Some(object)),
            None => workload_warnings(object, "spec.template", None),
        }
    }
}

/// Upstream: core.ValidateReplicationControllerSpec, core.ValidateNonEmptySelector, core.ValidatePodTemplateSpecForRC
fn validate_replication_controller_spec(
    spec: &FieldValue<'_>,
    options: &PodOptions<'_>,
    errors: &mut ErrorList,
) {
    validate_nonnegative_field(&spec.get("minReadySeconds"), errors);

    let selector = spec.get("selector");
    let replicas = spec.get("replicas");
    required(&selector, errors);
    if replicas.is_set() {
        validate_nonnegative_field(&replicas, errors);
    } else {
        errors.push(replicas.required(""));
    }

    let pod_template = spec.get("template");
    if !pod_template.is_set() {
        errors.push(pod_template.required(""));
        return;
    }

    let labels = pod_template.get("metadata.labels");
    if !selector.entries().all(|(key, value)| labels.key(key).value() == value.value()) {
        errors.push(labels.invalid("`selector` does not match template `labels`"));
    }
    validate_pod_template_spec(&pod_template, options, errors);

    validate_enum(&pod_template.get("spec.restartPolicy"), &["Always"], errors);

    let deadline = pod_template.get("spec.activeDeadlineSeconds");
    if deadline.is_set() {
        errors.push(deadline.forbidden("activeDeadlineSeconds in ReplicationController is not Supported"));
    }
}

/// Upstream: core.ValidateReplicationControllerStatus
fn validate_replication_controller_status(status: &FieldValue<'_>, errors: &mut ErrorList) {
    const ABOVE_REPLICAS: &str = "cannot be greater than status.replicas";

    let members =
        ["replicas", "fullyLabeledReplicas", "readyReplicas", "availableReplicas", "observedGeneration"];
    let members = members.map(|member| status.get(member));
    members.iter().for_each(|member| validate_nonnegative_field(member, errors));

    let [replicas, labeled, ready, available, _] = &members;
    for (part, whole, detail) in [
        (labeled, replicas, ABOVE_REPLICAS),
        (ready, replicas, ABOVE_REPLICAS),
        (available, replicas, ABOVE_REPLICAS),
        (available, ready, "cannot be greater than readyReplicas"),
    ] {
        if part.int() > whole.int() {
            errors.push(part.invalid(detail));
        }
    }
}

/// Fields that annotations keep are immutable.
fn validate_non_convertible_fields(object: &FieldValue<'_>, old: &FieldValue<'_>, errors: &mut ErrorList) {
    let selector = object.get("spec.selector");
    let old_selector = old.get("spec.selector");
    let annotations = old.get("metadata.annotations");

    for (key, value) in annotations.entries().filter(|(key, _)| key.starts_with(NON_CONVERTIBLE)) {
        let Some((_, member)) = key.split_once('/').filter(|(_, member)| !member.contains('/')) else {
            continue;
        };
        if !member.contains("selector") {
            let bad_value = Value::from(value.text());
            let detail = "unknown non-convertible field";
            errors.push(FieldError::new(FieldErrorKind::NotFound, member, detail).showing(&bad_value));
        } else if selector.value() != old_selector.value() {
            errors.push(selector.invalid("cannot update non-convertible selector"));
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::validation::testing::{check_create, check_update, create_warnings};
    use pintle_testkit::json_text;

    const KIND: &str = "v1/ReplicationController";

    fn controller(spec: &str) -> String {
        json_text!({"spec": {
            ..spec, "selector": {"a": "b"},
            "template": {
                "metadata": {"labels": {"a": "b"}}, "spec": {"containers": [{"name": "c", "image": "i"}]}
            }
        }})
    }

    #[test]
    fn template_needs_labels_and_restart_policy_always() {
        check_create(KIND, &controller(""), &[]);

        check_create(
            KIND,
            r#"{"spec":{"replicas":-1,"minReadySeconds":-1,"selector":{"a":"b"},"template":{"metadata":{"labels":{"a":"c"}},
                "spec":{"containers":[{"name":"c","image":"i"}],"restartPolicy":"Never","activeDeadlineSeconds":1}}}}"#,
            &[
                "spec.minReadySeconds: Invalid value: -1: must be greater than or equal to 0",
                "spec.replicas: Invalid value: -1: must be greater than or equal to 0",
                r#"spec.template.metadata.labels: Invalid value: {"a":"c"}: `selector` does not match template `labels`"#,
                r#"spec.template.spec.restartPolicy: Unsupported value: "Never": supported values: "Always""#,
                "spec.template.spec.activeDeadlineSeconds: Forbidden: activeDeadlineSeconds in ReplicationController is not Supported",
            ],
        );

        check_create(KIND, "{}", &["spec.selector: Required value", "spec.template: Required value"]);
    }

    #[test]
    fn warns_about_name_that_is_no_dns_label() {
        let dotted = controller("").replacen('{', r#"{"metadata":{"name":"a.b"},"#, 1);
        assert_eq!(
            create_warnings(KIND, &dotted),
            [
                "metadata.name: this is used in Pod names and hostnames, which can result in surprising behavior; a DNS label is recommended: [must not contain dots]"
            ]
        );
    }

    #[test]
    fn update_validates_spec_or_status() {
        let negative = "spec.replicas: Invalid value: -1: must be greater than or equal to 0";
        check_update(KIND, "", &controller(""), &controller(r#""replicas":-1,"#), &[negative]);

        check_update(
            KIND,
            "status",
            &controller(""),
            r#"{"status":{"replicas":1,"availableReplicas":2,"readyReplicas":1}}"#,
            &[
                "status.availableReplicas: Invalid value: 2: cannot be greater than status.replicas",
                "status.availableReplicas: Invalid value: 2: cannot be greater than readyReplicas",
            ],
        );
    }
}
