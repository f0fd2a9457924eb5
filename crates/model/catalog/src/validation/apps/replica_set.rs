//! ReplicaSet.

use super::{
    each_at_most, non_negative_each, validate_replica_set_template, validate_required_selector,
    workload_warnings,
};
use crate::validation::pod::PodOptions;
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, validate_immutable_field, validate_object_meta,
    validate_object_meta_update,
};

/// apps ReplicaSet.
#[derive(Debug)]
pub(super) struct ReplicaSet;

impl Validation for ReplicaSet {
    /// Upstream: apps.ValidateReplicaSet
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        validate_object_meta(object, ctx, errors);
        validate_replica_set_spec(&object.get("spec"), &PodOptions::new(ctx, None), errors);
    }

    /// Upstream: apps.ValidateReplicaSetUpdate, apps.ValidateReplicaSetStatusUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        validate_object_meta_update(object, old, errors);
        if ctx.subresource == "status" {
            validate_replica_set_status(&object.get("status"), errors);
            return;
        }

        let options = PodOptions::new(ctx, Some(&old.get("spec.template.spec")));
        validate_replica_set_spec(&object.get("spec"), &options, errors);
        validate_immutable_field(&object.get("spec.selector"), &old.get("spec.selector"), errors);
    }

    fn warnings(&self, object: &FieldValue<'_>, old: Option<&FieldValue<'_>>) -> Vec<String> {
        workload_warnings(object, "spec.template", old)
    }
}

/// Upstream: apps.ValidateReplicaSetSpec
fn validate_replica_set_spec(spec: &FieldValue<'_>, options: &PodOptions<'_>, errors: &mut ErrorList) {
    non_negative_each(spec, &["replicas", "minReadySeconds"], errors);
    // kube-apiserver uses "deployment" here too.
    validate_required_selector(&spec.get("selector"), "deployment", errors);
    validate_replica_set_template(spec, options, errors);
}

/// Upstream: apps.ValidateReplicaSetStatus
fn validate_replica_set_status(status: &FieldValue<'_>, errors: &mut ErrorList) {
    const COUNTS: [&str; 6] = [
        "replicas",
        "fullyLabeledReplicas",
        "readyReplicas",
        "availableReplicas",
        "observedGeneration",
        "terminatingReplicas",
    ];
    non_negative_each(status, &COUNTS, errors);

    let subsets = ["fullyLabeledReplicas", "readyReplicas", "availableReplicas"];
    each_at_most(status, "replicas", "status.replicas", &subsets, errors);
    each_at_most(status, "readyReplicas", "readyReplicas", &["availableReplicas"], errors);
}

#[cfg(test)]
mod tests {
    use crate::validation::apps::tests::with_pods;
    use crate::validation::testing::{check_create, check_update};

    const KIND: &str = "apps/v1/ReplicaSet";

    #[test]
    fn selector_is_required_and_immutable() {
        check_create(KIND, &with_pods(""), &[]);
        check_create(
            KIND,
            &with_pods("").replacen(r#"{"matchLabels":{"a":"b"}}"#, "{}", 1),
            &["spec.selector: Invalid value: {}: empty selector is invalid for deployment"],
        );
        check_create(
            KIND,
            &with_pods("").replacen(r#""matchLabels":{"a":"b"}"#, r#""matchLabels":{"a":"b c"}"#, 1),
            &[
                "spec.selector.matchLabels: Invalid value: \"b c\": a valid label must be an empty string or consist of alphanumeric characters, '-', '_' or '.', and must start and end with an alphanumeric character (e.g. 'MyValue',  or 'my_value',  or '12345', regex used for validation is '(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?')",
                "spec.selector: Invalid value: {\"matchLabels\":{\"a\":\"b c\"}}: invalid label selector",
            ],
        );

        check_update(
            KIND,
            "",
            &with_pods(""),
            &with_pods("").replace(r#"{"a":"b"}"#, r#"{"a":"c"}"#),
            &["spec.selector: Invalid value: {\"matchLabels\":{\"a\":\"c\"}}: field is immutable"],
        );
    }

    #[test]
    fn status_counts_are_at_most_replicas() {
        check_update(
            KIND,
            "status",
            "{}",
            r#"{"status":{"replicas":-1}}"#,
            &[
                "status.replicas: Invalid value: -1: must be greater than or equal to 0",
                "status.fullyLabeledReplicas: Invalid value: 0: cannot be greater than status.replicas",
                "status.readyReplicas: Invalid value: 0: cannot be greater than status.replicas",
                "status.availableReplicas: Invalid value: 0: cannot be greater than status.replicas",
            ],
        );
    }
}
