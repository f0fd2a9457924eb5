//! HorizontalPodAutoscaler.

use super::{annotations, behavior, convert, metrics};
use crate::cells::is_set;
use crate::feature_gates::{FeatureGates, Gate};
use crate::fields;
use crate::strategy::gated_fields::{GatedFields, drop_gated, gated};
use pintle_meta::{Object, Value};
use pintle_schema::{FieldMask, Strategy, ValidationContext, decode};

const V1: &str = "io.k8s.api.autoscaling.v1.HorizontalPodAutoscaler";

const FIELDS: [GatedFields; 1] =
    [gated(Gate::HPAConfigurableTolerance, &["spec.behavior.scaleUp|scaleDown.tolerance"])];

/// autoscaling HorizontalPodAutoscaler.
#[derive(Debug)]
pub(super) struct HorizontalPodAutoscaler;

impl Strategy for HorizontalPodAutoscaler {
    fn set_defaults(&self, version: &str, object: &mut Value) {
        match version {
            "v1" => default_v1(object),
            _ => default_v2(object),
        }
    }

    /// kube-apiserver converts an object that is stored in v1 even if v1 is requested, which adds the
    /// annotation.
    fn default_on_read(&self, object: &mut Value) {
        let has_utilization = is_set(object, &["status", "currentCPUUtilizationPercentage"]);
        if has_utilization && annotations::get(object, annotations::CURRENT_METRICS).is_none() {
            convert::to_v2(object);
            convert::to_v1(object);
            restore_v1(object);
        }
    }

    fn conversion_annotations(&self) -> &'static [&'static str] {
        &annotations::ALL
    }

    fn defaulting_inputs(&self) -> FieldMask {
        FieldMask::Whole
    }

    fn prepare_for_create(&self, object: &mut Value, ctx: &ValidationContext<'_>) {
        fields::keep_annotations(object, &Value::Null, &annotations::OF_STATUS);
        drop_disabled(object, None, ctx.gates);
    }

    fn prepare_for_update(&self, object: &mut Value, old: &Value, ctx: &ValidationContext<'_>) {
        fields::keep_annotations(object, old, &annotations::OF_STATUS);
        drop_disabled(object, Some(old), ctx.gates);

        if ctx.gates.is_enabled(Gate::HPAGeneration) && changes_spec_in_annotations(object, old) {
            fields::set_at(fields::definition(V1), object, &["metadata", "generation"], old.generation() + 1);
        }
    }

    fn prepare_for_subresource_update(&self, object: &mut Value, old: &Value, _ctx: &ValidationContext<'_>) {
        fields::keep_annotations(object, old, &annotations::OF_SPEC);
    }

    /// v1 has neither the position of the CPU metric, nor a second one, nor the types of targets.
    fn loses_fields_in(&self, version: &str) -> bool {
        version == "v1"
    }

    fn convert(&self, from: &str, to: &str, object: &mut Value) {
        match (from, to) {
            ("v1", "v2") => convert::to_v2(object),
            ("v2", "v1") => convert::to_v1(object),
            _ => {}
        }
    }

    fn table_cells(&self, object: &Value, _now_unix_seconds: i64) -> Vec<Value> {
        if object.text_at(&["apiVersion"]).ends_with("/v1") {
            let mut in_v2 = object.clone();
            convert::to_v2(&mut in_v2);
            return target_cells(&in_v2);
        }
        target_cells(object)
    }
}

/// v1 has a part of the spec in annotations, where the comparison of specs for the generation does not see it.
fn changes_spec_in_annotations(object: &Value, old: &Value) -> bool {
    let differs = |name: &str| annotations::get(object, name) != annotations::get(old, name);
    object.text_at(&["apiVersion"]).ends_with("/v1") && annotations::OF_SPEC.into_iter().any(differs)
}

/// v1 has the behavior in an annotation.
fn drop_disabled(object: &mut Value, old: Option<&Value>, gates: FeatureGates) {
    if gates.is_enabled(Gate::HPAConfigurableTolerance) {
        return;
    }
    if !object.text_at(&["apiVersion"]).ends_with("/v1") {
        drop_gated(&FIELDS, object, old, gates);
        return;
    }

    let in_v2 = |object: &Value| {
        let mut converted = object.clone();
        convert::to_v2(&mut converted);
        converted
    };
    let mut converted = in_v2(object);
    let old = old.map(in_v2);

    if FIELDS.iter().any(|fields| fields.drops_from(&converted, old.as_ref(), gates)) {
        drop_gated(&FIELDS, &mut converted, old.as_ref(), gates);
        convert::to_v1(&mut converted);
        restore_v1(&mut converted);
        *object = converted;
    }
}

/// kube-apiserver converts a v1 object to its storage version and back, so empty annotations are removed and an object
/// without metrics gets a target.
fn default_v1(object: &mut Value) {
    let has_target = is_set(object, &["spec", "targetCPUUtilizationPercentage"]);
    if has_target && !annotations::has_any(object) {
        return;
    }

    let had_current_metrics = annotations::get(object, annotations::CURRENT_METRICS).is_some();
    convert::to_v2(object);
    convert::to_v1(object);
    if !had_current_metrics {
        // Computed from the percentage alone, it would have a value of zero, which must not be stored.
        annotations::remove(object, annotations::CURRENT_METRICS);
    }
    restore_v1(object);
}

/// Restores the canonical form after a conversion.
fn restore_v1(object: &mut Value) {
    let ty = fields::definition(V1);
    if let Ok(restored) = decode::value(object.clone(), ty) {
        *object = restored.value;
    }
}

fn default_v2(object: &mut Value) {
    annotations::remove_all(object);

    let ty = fields::definition("io.k8s.api.autoscaling.v2.HorizontalPodAutoscalerSpec");
    let Some(spec) = object.as_map_mut().and_then(|object| object.get_mut("spec")) else { return };
    if spec.get("metrics").is_none_or(Value::is_empty) {
        let metric = metrics::cpu_utilization(metrics::CPU_DEFAULT);
        fields::set(ty, spec, "metrics", Value::from_iter([metric]));
    }

    if let Some(rules) = spec.as_map_mut().and_then(|spec| spec.get_mut("behavior"))
        && !rules.is_null()
    {
        behavior::default(rules);
    }
}

/// Metrics that a cell lists.
const METRICS_MAX: usize = 2;
const UNKNOWN: &str = "<unknown>";

/// Table cells of a HorizontalPodAutoscaler in its v2 form: reference, targets and minimal replicas.
fn target_cells(object: &Value) -> Vec<Value> {
    let target = |key: &str| object.text_at(&["spec", "scaleTargetRef", key]);
    let min = object.at(&["spec", "minReplicas"]).and_then(Value::as_int);
    vec![
        format!("{}/{}", target("kind"), target("name")).into(),
        format_hpa_metrics(
            object.items_at(&["spec", "metrics"]),
            object.items_at(&["status", "currentMetrics"]),
        )
        .into(),
        min.map_or_else(|| "<unset>".to_owned(), |min| min.to_string()).into(),
    ]
}

/// Each metric with its current value, which has the same index in the status.
fn format_hpa_metrics(specs: &[Value], statuses: &[Value]) -> String {
    if specs.is_empty() {
        return "<none>".to_owned();
    }

    let texts = specs.iter().enumerate().map(|(index, spec)| format_metric(spec, statuses.get(index)));
    let text = texts.take(METRICS_MAX).collect::<Vec<_>>().join(", ");
    if specs.len() > METRICS_MAX { format!("{text} + {} more...", specs.len() - METRICS_MAX) } else { text }
}

/// `current/target`
fn format_metric(spec: &Value, status: Option<&Value>) -> String {
    let source = match spec.text_at(&["type"]) {
        "External" => "external",
        "Pods" => "pods",
        "Object" => "object",
        "Resource" => "resource",
        "ContainerResource" => "containerResource",
        _ => return "<unknown type>".to_owned(),
    };

    let target = spec.get(source).and_then(|source| source.get("target"));
    let current = field(status, source).and_then(|source| source.get("current"));
    let is_average = field(target, "averageValue").is_some();

    match source {
        "pods" => format_quantities(current, target, "averageValue"),
        "external" | "object" if is_average => {
            let current = field(current, "averageValue").map_or(UNKNOWN, quantity);
            format!("{current}/{} (avg)", quantity_at(target, "averageValue"))
        }
        "external" | "object" => format_quantities(current, target, "value"),
        _ => {
            let name = spec.text_at(&[source, "name"]);
            let values = if is_average {
                format_quantities(current, target, "averageValue")
            } else {
                format_utilization(current, target)
            };
            format!("{name}: {values}")
        }
    }
}

fn format_quantities(current: Option<&Value>, target: Option<&Value>, name: &str) -> String {
    let current = if current.is_some() { quantity_at(current, name) } else { UNKNOWN };
    format!("{current}/{}", quantity_at(target, name))
}

fn format_utilization(current: Option<&Value>, target: Option<&Value>) -> String {
    let percent = |parent: Option<&Value>, unset: &str| {
        let number = field(parent, "averageUtilization").and_then(Value::as_int);
        number.map_or_else(|| unset.to_owned(), |number| format!("{number}%"))
    };
    format!("{}/{}", percent(current, UNKNOWN), percent(target, "<auto>"))
}

/// Field of `parent`; `None` if it is missing or null.
fn field<'a>(parent: Option<&'a Value>, name: &str) -> Option<&'a Value> {
    parent?.get(name).filter(|value| !value.is_null())
}

/// Text of a quantity; `<nil>` is Go's text of a missing one.
fn quantity_at<'a>(parent: Option<&'a Value>, name: &str) -> &'a str {
    field(parent, name).map_or("<nil>", quantity)
}

fn quantity(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cells::tests::check_default;
    use pintle_meta::value::parse;

    #[test]
    fn v1_defaults_follow_from_conversion() {
        check_default(
            &HorizontalPodAutoscaler,
            "v1",
            &[
                (
                    r#"{"kind":"HorizontalPodAutoscaler","apiVersion":"autoscaling/v1","metadata":{"name":"a",
                        "annotations":{"autoscaling.alpha.kubernetes.io/metrics":"not json"}},
                        "spec":{"scaleTargetRef":{"kind":"D","name":"d"},"maxReplicas":3},
                        "status":{"currentReplicas":0,"desiredReplicas":0}}"#,
                    r#"{"kind":"HorizontalPodAutoscaler","apiVersion":"autoscaling/v1","metadata":{"name":"a"},
                        "spec":{"scaleTargetRef":{"kind":"D","name":"d"},"maxReplicas":3,
                        "targetCPUUtilizationPercentage":80},"status":{"currentReplicas":0,"desiredReplicas":0}}"#,
                ),
                (
                    r#"{"metadata":{},"spec":{"targetCPUUtilizationPercentage":50}}"#,
                    r#"{"metadata":{},"spec":{"targetCPUUtilizationPercentage":50}}"#,
                ),
            ],
        );
    }

    #[test]
    fn defaults_behavior_of_each_direction() {
        check_default(
            &HorizontalPodAutoscaler,
            "v2",
            &[(
                r#"{"metadata":{"annotations":{"autoscaling.alpha.kubernetes.io/conditions":"[]","keep":"me"}},
                    "spec":{"behavior":{"scaleDown":{"stabilizationWindowSeconds":30}}}}"#,
                r#"{"metadata":{"annotations":{"keep":"me"}},"spec":{"metrics":[{"type":"Resource","resource":
                    {"name":"cpu","target":{"type":"Utilization","averageUtilization":80}}}],
                    "behavior":{"scaleUp":{"stabilizationWindowSeconds":0,"selectPolicy":"Max","policies":[
                    {"type":"Pods","value":4,"periodSeconds":15},{"type":"Percent","value":100,"periodSeconds":15}]},
                    "scaleDown":{"stabilizationWindowSeconds":30,"selectPolicy":"Max","policies":[
                    {"type":"Percent","value":100,"periodSeconds":15}]}}}}"#,
            )],
        );
    }

    #[test]
    fn table_cells_match_kube_apiserver() {
        for (specs, statuses, text) in [
            ("[]", "[]", "<none>"),
            (
                r#"[{"type":"Resource","resource":{"name":"cpu","target":{"averageUtilization":80}}}]"#,
                "[]",
                "cpu: <unknown>/80%",
            ),
            (
                r#"[{"type":"Resource","resource":{"name":"cpu","target":{"averageUtilization":80}}},
                    {"type":"ContainerResource","containerResource":{"name":"memory","container":"c",
                    "target":{"averageValue":"1Gi"}}}]"#,
                r#"[{"resource":{"current":{"averageUtilization":7,"averageValue":"3m"}}},
                    {"containerResource":{"current":{"averageValue":"5Mi"}}}]"#,
                "cpu: 7%/80%, memory: 5Mi/1Gi",
            ),
            (
                r#"[{"type":"Pods","pods":{"target":{"averageValue":"10"}}},
                    {"type":"External","external":{"target":{"averageValue":"3"}}},{"type":"Odd"}]"#,
                r#"[{"pods":{"current":{"averageValue":"2"}}},{"external":{"current":{}}}]"#,
                "2/10, <unknown>/3 (avg) + 1 more...",
            ),
            (
                r#"[{"type":"Object","object":{"target":{"value":"10"}}},{"type":"Odd"}]"#,
                r#"[{"object":{"current":{}}}]"#,
                "<nil>/10, <unknown type>",
            ),
            (r#"[{"type":"Resource","resource":{"name":"cpu","target":{}}}]"#, "[]", "cpu: <unknown>/<auto>"),
        ] {
            let specs = parse(specs.as_bytes()).unwrap();
            let statuses = parse(statuses.as_bytes()).unwrap();
            assert_eq!(format_hpa_metrics(specs.items_at(&[]), statuses.items_at(&[])), text);
        }
    }
}
