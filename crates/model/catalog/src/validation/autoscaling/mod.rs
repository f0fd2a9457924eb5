//! Validation of HorizontalPodAutoscaler, in its storage version v2. Scale, which is a view of other objects, is
//! validated in `schema/scale.rs`.

mod metrics;

use super::field_rules::{optional_enum, validate_enum};
use crate::feature_gates::{FeatureGates, Gate};
use crate::validation::apps::non_negative_each;
use metrics::validate_metric_spec;
use pintle_meta::{GroupVersion, names};
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, non_negative_quantity, validate_nonnegative_field,
    validate_object_meta, validate_object_meta_update,
};

/// Validation of a kind in this group; `None` if only its metadata is validated.
pub(super) fn of(kind: &str) -> Option<Box<dyn Validation>> {
    match kind {
        "HorizontalPodAutoscaler" => Some(Box::new(HorizontalPodAutoscaler)),
        _ => None,
    }
}

/// autoscaling HorizontalPodAutoscaler.
#[derive(Debug)]
struct HorizontalPodAutoscaler;

impl Validation for HorizontalPodAutoscaler {
    /// Upstream: autoscaling.ValidateHorizontalPodAutoscaler
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        validate_object_meta(object, ctx, errors);
        validate_autoscaler_spec(&object.get("spec"), None, ctx.gates, errors);
    }

    /// Upstream: autoscaling.ValidateHorizontalPodAutoscalerUpdate
    /// Upstream: autoscaling.ValidateHorizontalPodAutoscalerStatusUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        validate_object_meta_update(object, old, errors);
        if ctx.subresource == "status" {
            let status = object.get("status");
            for condition in status.get("conditions").items() {
                validate_nonnegative_field(&condition.try_get("observedGeneration"), errors);
            }
            non_negative_each(&status, &["currentReplicas", "desiredReplicas"], errors);
        } else {
            validate_autoscaler_spec(&object.get("spec"), Some(&old.get("spec")), ctx.gates, errors);
        }
    }
}

/// An update may keep errors that `old` has.
///
/// Upstream: autoscaling.validateHorizontalPodAutoscalerSpec, autoscaling.validateMetrics
fn validate_autoscaler_spec(
    spec: &FieldValue<'_>,
    old: Option<&FieldValue<'_>>,
    gates: FeatureGates,
    errors: &mut ErrorList,
) {
    validate_replicas(spec, old, gates, errors);

    let target = spec.get("scaleTargetRef");
    validate_object_reference(&target, target_version_rule(&target, old), errors);

    let metrics = spec.get("metrics");
    let version_rule = old.map_or(VersionRule::Any, described_version_rule);
    metrics.items().for_each(|metric| validate_metric_spec(&metric, version_rule, errors));

    let min = spec.get("minReplicas");
    let mut types = metrics.list().iter().map(|metric| metric.text_at(&["type"]));
    // Other metrics are measured on pods, so they could never scale up from zero.
    if min.is_set() && min.int() == 0 && !types.any(|ty| matches!(ty, "Object" | "External")) {
        let detail =
            "must specify at least one Object or External metric to support scaling to zero replicas";
        errors.push(metrics.forbidden(detail));
    }

    validate_scaling_rules(&spec.get("behavior.scaleUp"), errors);
    validate_scaling_rules(&spec.get("behavior.scaleDown"), errors);
}

fn validate_replicas(
    spec: &FieldValue<'_>,
    old: Option<&FieldValue<'_>>,
    gates: FeatureGates,
    errors: &mut ErrorList,
) {
    let min = spec.get("minReplicas");
    let max = spec.get("maxReplicas");
    let had_zero = old.is_some_and(|old| {
        let min = old.get("minReplicas");
        min.is_set() && min.int() == 0
    });
    let lowest = if had_zero || gates.is_enabled(Gate::HPAScaleToZero) { 0 } else { 1 };
    if min.is_set() && min.int() < lowest {
        errors.push(min.invalid(format!("must be greater than or equal to {lowest}")));
    }

    match max.int() {
        0 => errors.push(max.required("must be set and greater than 0")),
        ..0 => errors.push(max.invalid("must be greater than or equal to 1")),
        _ => {}
    }
    if min.is_set() && max.int() < min.int() {
        errors.push(max.invalid("must be greater than or equal to `minReplicas`"));
    }
}

fn target_version_rule(target: &FieldValue<'_>, old: Option<&FieldValue<'_>>) -> VersionRule {
    let is_unchanged = |old: &FieldValue<'_>| {
        let old = old.get("scaleTargetRef");
        ["apiVersion", "kind"].iter().all(|member| old.get(member).text() == target.get(member).text())
    };
    if old.is_some_and(is_unchanged) {
        return VersionRule::Unchecked;
    }

    // ReplicationController is the only scalable kind of the core group.
    if target.get("kind").text() == "ReplicationController" { VersionRule::Any } else { VersionRule::Grouped }
}

/// Rule for the `apiVersion` of described objects: unchecked if one of `old` is invalid.
fn described_version_rule(old: &FieldValue<'_>) -> VersionRule {
    let metrics = old.get("metrics");
    let is_invalid = |metric: &pintle_meta::Value| {
        let api_version = metric.text_at(&["object", "describedObject", "apiVersion"]);
        metric.text_at(&["type"]) == "Object" && api_version_error(api_version, VersionRule::Any).is_some()
    };
    if metrics.list().iter().any(is_invalid) { VersionRule::Unchecked } else { VersionRule::Any }
}

/// Highest `stabilizationWindowSeconds`.
const WINDOW_MAX: i64 = 3600;
/// Highest `periodSeconds`.
const PERIOD_MAX: i64 = 1800;

/// Scaling rules of one direction in `behavior`, which says how fast an autoscaler scales.
///
/// Upstream: autoscaling.validateBehavior, autoscaling.validateScalingRules
fn validate_scaling_rules(rules: &FieldValue<'_>, errors: &mut ErrorList) {
    if !rules.is_set() {
        return;
    }

    let window = rules.get("stabilizationWindowSeconds");
    if window.int() < 0 {
        errors.push(window.invalid("must be greater than or equal to zero"));
    }
    if window.int() > WINDOW_MAX {
        errors.push(window.invalid(format!("must be less than or equal to {WINDOW_MAX}")));
    }

    optional_enum(&rules.get("selectPolicy"), &["Disabled", "Max", "Min"], errors);

    let policies = rules.get("policies");
    if policies.is_empty() {
        errors.push(policies.required("must specify at least one Policy"));
    }
    policies.items().for_each(|policy| validate_scaling_policy(&policy, errors));

    if rules.get("tolerance").is_set() {
        non_negative_quantity(&rules.get("tolerance"), errors);
    }
}

/// Upstream: autoscaling.validateScalingPolicy
fn validate_scaling_policy(policy: &FieldValue<'_>, errors: &mut ErrorList) {
    let ty = policy.get("type");
    let period = policy.get("periodSeconds");
    validate_enum(&ty, &["Percent", "Pods"], errors);

    for number in [&policy.get("value"), &period] {
        if number.int() <= 0 {
            errors.push(number.invalid("must be greater than zero"));
        }
    }
    if period.int() > PERIOD_MAX {
        errors.push(period.invalid(format!("must be less than or equal to {PERIOD_MAX}")));
    }
}

/// Rules for the `apiVersion` of a CrossVersionObjectReference: the scaled object, or the object that a metric
/// describes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum VersionRule {
    /// A group and a version.
    Grouped,
    /// A version.
    Any,
    /// Anything: the old object has an invalid one.
    Unchecked,
}

/// A reference by kind, name and version.
///
/// Upstream: autoscaling.ValidateCrossVersionObjectReference
fn validate_object_reference(reference: &FieldValue<'_>, rule: VersionRule, errors: &mut ErrorList) {
    for member in [reference.get("kind"), reference.get("name")] {
        validate_path_segment(&member, "", errors);
    }
    let api_version = reference.get("apiVersion");
    if let Some(error) = api_version_error(api_version.text(), rule) {
        errors.push(api_version.invalid(error));
    }
}

/// Error of an `apiVersion`.
fn api_version_error(text: &str, rule: VersionRule) -> Option<String> {
    if rule == VersionRule::Unchecked {
        return None;
    }

    match GroupVersion::parse(text) {
        Err(error) => Some(error),
        Ok(parsed) if rule == VersionRule::Grouped && parsed.group.is_empty() => {
            Some("apiVersion must specify API group".to_owned())
        }
        Ok(_) => None,
    }
}

/// Required name that is valid in a URL path.
fn validate_path_segment(name: &FieldValue<'_>, required_detail: &str, errors: &mut ErrorList) {
    if name.text().is_empty() {
        errors.push(name.required(required_detail));
    } else {
        errors.extend(name.each_invalid(names::path_segment_name(name.text())));
    }
}

#[cfg(test)]
mod tests {
    use crate::validation::testing::{check_create, check_update, check_update_with, context_as};
    use pintle_schema::ValidationContext;
    use pintle_testkit::json_text;

    const KIND: &str = "autoscaling/v2/HorizontalPodAutoscaler";

    /// An autoscaler with `more` in its spec.
    fn autoscaler(more: &str) -> String {
        json_text!({"spec": {
            "scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "d"}, "maxReplicas": 3,
            ..more
        }})
    }

    #[test]
    fn target_needs_group_unless_old_one_has_none() {
        check_create(KIND, &autoscaler(""), &[]);

        let old = autoscaler("").replacen("apps/v1", "v1", 1);
        check_create(
            KIND,
            &old,
            &["spec.scaleTargetRef.apiVersion: Invalid value: \"v1\": apiVersion must specify API group"],
        );
        check_create(KIND, &old.replacen("Deployment", "ReplicationController", 1), &[]);
        check_update(KIND, "", &old, &old, &[]);

        check_create(
            "autoscaling/v1/HorizontalPodAutoscaler",
            &autoscaler(r#","minReplicas":0"#).replacen("apps/v1", "a/b/c", 1),
            &[
                "spec.minReplicas: Invalid value: 0: must be greater than or equal to 1",
                "spec.scaleTargetRef.apiVersion: Invalid value: \"a/b/c\": unexpected GroupVersion string: a/b/c",
                "spec.metrics: Forbidden: must specify at least one Object or External metric to support scaling to zero replicas",
            ],
        );
    }

    #[test]
    fn metric_needs_source_of_its_type() {
        let metric = |text: &str| autoscaler(&json_text!("metrics": [{..text}]));

        check_create(
            KIND,
            &metric(r#""type":"""#),
            &[
                "spec.metrics[0].type: Required value: must specify a metric source type",
                "spec.metrics[0].type: Unsupported value: \"\": supported values: \"ContainerResource\", \"External\", \"Object\", \"Pods\", \"Resource\"",
                "spec.metrics[0].type: Unsupported value: \"\": supported values: \"ContainerResource\", \"External\", \"Object\", \"Pods\", \"Resource\"",
            ],
        );
        check_create(
            KIND,
            &metric(
                r#""type":"Resource","resource":{"name":"cpu","target":{"type":"Utilization","averageUtilization":1}},
                "external":{"metric":{"name":"a/b"},"target":{"type":"Odd","value":"1","averageValue":"0"}}"#,
            ),
            &[
                "spec.metrics[0].external.metric.name: Invalid value: \"a/b\": may not contain '/'",
                "spec.metrics[0].external.target.type: Invalid value: \"Odd\": must be either Utilization, Value, or AverageValue",
                "spec.metrics[0].external.target.averageValue: Invalid value: \"0\": must be positive",
                "spec.metrics[0].external.target.value: Forbidden: may not set both a target value for metric and a per-pod target",
                "spec.metrics[0].external: Forbidden: must populate the given metric source only",
            ],
        );
        check_create(
            KIND,
            &metric(
                r#""type":"ContainerResource","containerResource":{"name":"odd","container":"A","target":{"type":"Value"}}"#,
            ),
            &[
                "spec.metrics[0].containerResource.name: Invalid value: \"odd\": must be a standard resource type or fully qualified",
                "spec.metrics[0].containerResource.name: Invalid value: \"odd\": must be a standard resource for containers",
                "spec.metrics[0].containerResource.container: Invalid value: \"A\": a lowercase RFC 1123 label must consist of lower case alphanumeric characters or '-', and must start and end with an alphanumeric character (e.g. 'my-name',  or '123-abc', regex used for validation is '[a-z0-9]([-a-z0-9]*[a-z0-9])?')",
                "spec.metrics[0].containerResource.target.averageUtilization: Required value: must set either a target raw value or a target utilization",
            ],
        );
    }

    #[test]
    fn behavior_is_bounded() {
        check_create(
            KIND,
            &autoscaler(
                r#","behavior":{"scaleUp":{"stabilizationWindowSeconds":3601,"selectPolicy":"Odd","policies":[],"tolerance":"-1"},
                "scaleDown":{"policies":[{"type":"Odd","value":0,"periodSeconds":1801}]}}"#,
            ),
            &[
                "spec.behavior.scaleUp.stabilizationWindowSeconds: Invalid value: 3601: must be less than or equal to 3600",
                "spec.behavior.scaleUp.selectPolicy: Unsupported value: \"Odd\": supported values: \"Disabled\", \"Max\", \"Min\"",
                "spec.behavior.scaleUp.policies: Required value: must specify at least one Policy",
                "spec.behavior.scaleUp.tolerance: Invalid value: \"-1\": must be greater than or equal to 0",
                "spec.behavior.scaleDown.policies[0].type: Unsupported value: \"Odd\": supported values: \"Percent\", \"Pods\"",
                "spec.behavior.scaleDown.policies[0].value: Invalid value: 0: must be greater than zero",
                "spec.behavior.scaleDown.policies[0].periodSeconds: Invalid value: 1801: must be less than or equal to 1800",
            ],
        );
    }

    #[test]
    fn condition_has_no_negative_generation() {
        let observed = json_text!({
            "spec": {"maxReplicas": 3},
            "status": {"conditions": [{"type": "A", "status": "True", "observedGeneration": -1}]}
        });
        let error =
            "status.conditions[0].observedGeneration: Invalid value: -1: must be greater than or equal to 0";
        let ctx = ValidationContext { subresource: "status", ..context_as(37) };
        check_update_with(ctx, KIND, &autoscaler(""), &observed, &[error]);
    }
}
