//! DaemonSet.
//!
//! `spec.templateGeneration`, which kube-apiserver validates too, is always valid: the strategy sets it.

use super::{
    non_negative_each, validate_collision_count, validate_matches_template, validate_non_empty_selector,
    validate_ratcheted_selector, validate_restart_always, validate_rolling_update_daemon_set,
};
use crate::validation::pod::{self, PodOptions};
use pintle_meta::LabelSelector;
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, validate_immutable_field,
    validate_nonnegative_field, validate_object_meta, validate_object_meta_update,
};

/// apps DaemonSet.
#[derive(Debug)]
pub(super) struct DaemonSet;

impl Validation for DaemonSet {
    /// Upstream: apps.ValidateDaemonSet
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        validate_object_meta(object, ctx, errors);
        validate_daemon_set_spec(&object.get("spec"), None, &PodOptions::new(ctx, None), errors);
    }

    /// Upstream: apps.ValidateDaemonSetUpdate, apps.ValidateDaemonSetStatusUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        validate_object_meta_update(object, old, errors);
        if ctx.subresource == "status" {
            validate_daemon_set_status(&object.get("status"), &old.get("status"), errors);
            return;
        }

        let old_selector = old.get("spec.selector");
        validate_immutable_field(&object.get("spec.selector"), &old_selector, errors);
        let options = PodOptions::new(ctx, Some(&old.get("spec.template.spec")));
        validate_daemon_set_spec(&object.get("spec"), Some(&old_selector), &options, errors);
    }

    /// Only about a changed template: any change of the spec increments the generation.
    fn warnings(&self, object: &FieldValue<'_>, old: Option<&FieldValue<'_>>) -> Vec<String> {
        let template = object.get("spec.template");
        let is_unchanged = old.is_some_and(|old| template.is_equal(&old.get("spec.template")));
        if is_unchanged { Vec::new() } else { pod::warnings_for_pod_template(&template) }
    }
}

/// Upstream: apps.ValidateDaemonSetSpec
fn validate_daemon_set_spec(
    spec: &FieldValue<'_>,
    old_selector: Option<&FieldValue<'_>>,
    options: &PodOptions<'_>,
    errors: &mut ErrorList,
) {
    let selector = spec.get("selector");
    let template = spec.get("template");

    validate_ratcheted_selector(&selector, old_selector, errors);
    if let Ok(selector) = LabelSelector::from_document(selector.value()) {
        validate_matches_template(&selector, &template, errors);
    }
    validate_non_empty_selector(&selector, "daemonset", errors);

    pod::validate_pod_template_spec(&template, options, errors);
    validate_restart_always(&template, "DaemonSet", errors);

    validate_nonnegative_field(&spec.get("minReadySeconds"), errors);
    validate_daemon_set_update_strategy(&spec.get("updateStrategy"), errors);
    validate_nonnegative_field(&spec.get("revisionHistoryLimit"), errors);
}

/// Upstream: apps.ValidateDaemonSetUpdateStrategy
fn validate_daemon_set_update_strategy(strategy: &FieldValue<'_>, errors: &mut ErrorList) {
    match strategy.get("type").text() {
        "OnDelete" => {}
        "RollingUpdate" => validate_rolling_update_daemon_set(&strategy.get("rollingUpdate"), errors),
        _ => errors.push(strategy.not_supported(&["RollingUpdate", "OnDelete"])),
    }
}

/// Upstream: apps.validateDaemonSetStatus
fn validate_daemon_set_status(status: &FieldValue<'_>, old: &FieldValue<'_>, errors: &mut ErrorList) {
    const COUNTS: [&str; 9] = [
        "currentNumberScheduled",
        "numberMisscheduled",
        "desiredNumberScheduled",
        "numberReady",
        "observedGeneration",
        "updatedNumberScheduled",
        "numberAvailable",
        "numberUnavailable",
        "collisionCount",
    ];
    non_negative_each(status, &COUNTS, errors);
    validate_collision_count(&status.get("collisionCount"), &old.get("collisionCount"), errors);
}

#[cfg(test)]
mod tests {
    use crate::validation::apps::tests::with_pods;
    use crate::validation::testing::{check_create, check_update};
    use pintle_testkit::{json_text, quoted};

    const KIND: &str = "apps/v1/DaemonSet";

    #[test]
    fn rolling_update_sets_exactly_one_limit() {
        let rolling = |limits: &str| with_pods(&json_text!("updateStrategy": {"rollingUpdate": {..limits}}));

        check_create(KIND, &with_pods(""), &[]);
        check_create(KIND, &rolling(r#""maxUnavailable":0,"maxSurge":1"#), &[]);
        check_create(
            KIND,
            &rolling(r#""maxUnavailable":1,"maxSurge":"200%""#),
            &[
                "spec.updateStrategy.rollingUpdate.maxSurge: Invalid value: \"200%\": must not be greater than 100%",
                "spec.updateStrategy.rollingUpdate.maxSurge: Invalid value: \"200%\": may not be set when maxUnavailable is non-zero",
            ],
        );
        check_create(
            KIND,
            &rolling(r#""maxUnavailable":0"#),
            &[
                "spec.updateStrategy.rollingUpdate.maxUnavailable: Required value: cannot be 0 when maxSurge is 0",
            ],
        );
    }

    #[test]
    fn selector_is_immutable_and_keeps_invalid_values() {
        let with_selector_value = |value: &str| {
            let expressions = json_text!({
                "matchExpressions": [{"key": "a", "operator": "NotIn", "values": [quoted!("{value}")]}]
            });
            with_pods("").replacen(r#"{"matchLabels":{"a":"b"}}"#, &expressions, 1)
        };

        check_update(KIND, "", &with_selector_value("x y"), &with_selector_value("x y"), &[]);
        check_update(
            KIND,
            "",
            &with_pods(""),
            &with_pods("").replacen(r#"{"matchLabels":{"a":"b"}}"#, "{}", 1),
            &[
                "spec.selector: Invalid value: {}: field is immutable",
                "spec.selector: Invalid value: {}: empty selector is invalid for daemonset",
            ],
        );
    }

    #[test]
    fn status_rejects_negative_counts() {
        check_update(
            KIND,
            "status",
            r#"{"status":{"collisionCount":1}}"#,
            r#"{"status":{"numberReady":-1}}"#,
            &[
                "status.numberReady: Invalid value: -1: must be greater than or equal to 0",
                "status.collisionCount: Invalid value: 0: cannot be decremented",
            ],
        );
    }
}
