//! Deployment.

use super::{
    each_at_most, non_negative_each, validate_collision_count, validate_replica_set_template,
    validate_required_selector, validate_rolling_update_deployment, workload_warnings,
};
use crate::validation::pod::PodOptions;
use pintle_meta::Value;
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, validate_immutable_field,
    validate_nonnegative_field, validate_object_meta, validate_object_meta_update,
};

/// Annotation of extensions/v1beta1 for `spec.rollbackTo.revision`.
const ROLLBACK: &str = "deprecated.deployment.rollback.to";

/// apps Deployment.
#[derive(Debug)]
pub(super) struct Deployment;

impl Validation for Deployment {
    /// Upstream: apps.ValidateDeployment
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        validate_object_meta(object, ctx, errors);
        validate_deployment_spec(object, &PodOptions::new(ctx, None), errors);
    }

    /// Upstream: apps.ValidateDeploymentUpdate, apps.ValidateDeploymentStatusUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        validate_object_meta_update(object, old, errors);
        if ctx.subresource == "status" {
            validate_deployment_status(&object.get("status"), &old.get("status"), errors);
            return;
        }

        validate_deployment_spec(object, &PodOptions::new(ctx, Some(&old.get("spec.template.spec"))), errors);
        validate_immutable_field(&object.get("spec.selector"), &old.get("spec.selector"), errors);
    }

    fn warnings(&self, object: &FieldValue<'_>, old: Option<&FieldValue<'_>>) -> Vec<String> {
        workload_warnings(object, "spec.template", old)
    }
}

/// Upstream: apps.ValidateDeploymentSpec
fn validate_deployment_spec(object: &FieldValue<'_>, options: &PodOptions<'_>, errors: &mut ErrorList) {
    let spec = object.get("spec");
    validate_nonnegative_field(&spec.get("replicas"), errors);
    validate_required_selector(&spec.get("selector"), "deployment", errors);
    validate_replica_set_template(&spec, options, errors);
    validate_deployment_strategy(&spec.get("strategy"), errors);
    non_negative_each(&spec, &["minReadySeconds", "revisionHistoryLimit"], errors);
    validate_rollback(object, errors);

    let deadline = spec.get("progressDeadlineSeconds");
    if deadline.is_set() {
        validate_nonnegative_field(&deadline, errors);
        if deadline.int() <= spec.get("minReadySeconds").int() {
            errors.push(deadline.invalid("must be greater than minReadySeconds"));
        }
    }
}

/// Upstream: apps.ValidateDeploymentStrategy
fn validate_deployment_strategy(strategy: &FieldValue<'_>, errors: &mut ErrorList) {
    let rolling_update = strategy.get("rollingUpdate");
    match strategy.get("type").text() {
        "Recreate" if rolling_update.is_set() => {
            errors.push(rolling_update.forbidden("may not be specified when strategy `type` is 'Recreate'"));
        }
        "Recreate" => {}
        "RollingUpdate" => validate_rolling_update_deployment(&rolling_update, errors),
        _ => errors.push(strategy.not_supported(&["Recreate", "RollingUpdate"])),
    }
}

/// The internal version has a field for the annotation, which errors name.
///
/// Upstream: apps.ValidateRollback
fn validate_rollback(object: &FieldValue<'_>, errors: &mut ErrorList) {
    let annotation = object.value().at(&["metadata", "annotations", ROLLBACK]).and_then(Value::as_str);
    if let Some(revision) = annotation.and_then(|text| text.parse::<i64>().ok()) {
        validate_nonnegative_field(
            &object.error_path("spec.rollback.version").with_value(&revision.into()),
            errors,
        );
    }
}

/// Upstream: apps.ValidateDeploymentStatus
fn validate_deployment_status(status: &FieldValue<'_>, old: &FieldValue<'_>, errors: &mut ErrorList) {
    const COUNTS: [&str; 8] = [
        "observedGeneration",
        "replicas",
        "updatedReplicas",
        "readyReplicas",
        "availableReplicas",
        "unavailableReplicas",
        "terminatingReplicas",
        "collisionCount",
    ];
    non_negative_each(status, &COUNTS, errors);

    let subsets = ["updatedReplicas", "readyReplicas", "availableReplicas"];
    each_at_most(status, "replicas", "status.replicas", &subsets, errors);
    each_at_most(status, "readyReplicas", "readyReplicas", &["availableReplicas"], errors);

    validate_collision_count(&status.get("collisionCount"), &old.get("collisionCount"), errors);
}

#[cfg(test)]
mod tests {
    use crate::validation::apps::tests::with_pods;
    use crate::validation::testing::{check_create, check_update, create_warnings};
    use pintle_testkit::json_text;

    const KIND: &str = "apps/v1/Deployment";

    #[test]
    fn reports_spec_errors_in_order() {
        check_create(KIND, &with_pods(""), &[]);
        check_create(
            KIND,
            r#"{"spec":{"replicas":-1,"template":{"metadata":{"labels":{"a":"b"}},"spec":{"containers":[{"name":"c","image":"i"}],
                "restartPolicy":"Never","activeDeadlineSeconds":5}},"minReadySeconds":9,"progressDeadlineSeconds":9,
                "strategy":{"type":"Odd"}}}"#,
            &[
                "spec.replicas: Invalid value: -1: must be greater than or equal to 0",
                "spec.selector: Required value",
                "spec.template.metadata.labels: Invalid value: {\"a\":\"b\"}: `selector` does not match template `labels`",
                "spec.template.spec.restartPolicy: Unsupported value: \"Never\": supported values: \"Always\"",
                "spec.template.spec.activeDeadlineSeconds: Forbidden: activeDeadlineSeconds in ReplicaSet is not Supported",
                "spec.strategy: Unsupported value: {\"Type\":\"Odd\",\"RollingUpdate\":null}: supported values: \"Recreate\", \"RollingUpdate\"",
                "spec.progressDeadlineSeconds: Invalid value: 9: must be greater than minReadySeconds",
            ],
        );
    }

    #[test]
    fn rolling_update_rejects_two_zero_limits() {
        let rolling = |limits: &str| with_pods(&json_text!("strategy": {"rollingUpdate": {..limits}}));

        check_create(KIND, &rolling(r#""maxUnavailable":0,"maxSurge":"1%""#), &[]);
        check_create(
            KIND,
            &rolling(r#""maxUnavailable":"0%","maxSurge":0"#),
            &[
                "spec.strategy.rollingUpdate.maxUnavailable: Invalid value: \"0%\": may not be 0 when `maxSurge` is 0",
            ],
        );
        check_create(
            KIND,
            &rolling(r#""maxUnavailable":"101%","maxSurge":-1"#),
            &[
                "spec.strategy.rollingUpdate.maxSurge: Invalid value: -1: must be greater than or equal to 0",
                "spec.strategy.rollingUpdate.maxUnavailable: Invalid value: \"101%\": must not be greater than 100%",
            ],
        );
        check_create(
            KIND,
            &with_pods(r#","strategy":{"type":"Recreate","rollingUpdate":{}}"#),
            &[
                "spec.strategy.rollingUpdate: Forbidden: may not be specified when strategy `type` is 'Recreate'",
            ],
        );
    }

    #[test]
    fn validates_rollback_annotation() {
        let object = with_pods("").replacen(
            '{',
            r#"{"metadata":{"annotations":{"deprecated.deployment.rollback.to":"-1"}},"#,
            1,
        );

        check_create(
            KIND,
            &object,
            &["spec.rollback.version: Invalid value: -1: must be greater than or equal to 0"],
        );
    }

    #[test]
    fn status_counts_are_at_most_replicas() {
        check_update(
            KIND,
            "status",
            r#"{"status":{"collisionCount":2}}"#,
            r#"{"status":{"replicas":1,"readyReplicas":2,"availableReplicas":3,"collisionCount":1}}"#,
            &[
                "status.readyReplicas: Invalid value: 2: cannot be greater than status.replicas",
                "status.availableReplicas: Invalid value: 3: cannot be greater than status.replicas",
                "status.availableReplicas: Invalid value: 3: cannot be greater than readyReplicas",
                "status.collisionCount: Invalid value: 1: cannot be decremented",
            ],
        );
    }

    #[test]
    fn warns_about_name_that_is_no_dns_label() {
        let named = with_pods("").replacen('{', r#"{"metadata":{"name":"a.b"},"#, 1);
        assert_eq!(
            create_warnings(KIND, &named),
            [
                "metadata.name: this is used in Pod names and hostnames, which can result in surprising behavior; a DNS label is recommended: [must not contain dots]"
            ]
        );
    }
}
