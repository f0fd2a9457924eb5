//! Conversion of HorizontalPodAutoscalers between v1 and v2. v1 has a field for the CPU utilization only; the rest is
//! in annotations as JSON, so that no field is lost.

use super::metrics::{self, Section};
use super::{annotations, behavior};
use crate::catalog_of;
use crate::fields::{self, put};
use pintle_meta::value::to_json;
use pintle_meta::{KubernetesVersion, Value};

const CONDITION: &str = "io.k8s.api.autoscaling.v2.HorizontalPodAutoscalerCondition";

/// Converts from v1 to v2. Invalid annotations are ignored, and all of these annotations are removed.
pub(super) fn to_v2(object: &mut Value) {
    let target = object.take_at(&["spec", "targetCPUUtilizationPercentage"]).and_then(|value| value.as_int());
    let mut specs = read_metrics(object, annotations::METRICS, Section::Spec).unwrap_or_default();
    specs.extend(target.map(metrics::cpu_utilization));
    if specs.is_empty() {
        specs.push(metrics::cpu_utilization(metrics::CPU_DEFAULT));
    }

    let current =
        object.take_at(&["status", "currentCPUUtilizationPercentage"]).and_then(|value| value.as_int());
    let statuses = read_metrics(object, annotations::CURRENT_METRICS, Section::Status);
    let statuses = statuses.unwrap_or_else(|| current.map(cpu_status).into_iter().collect());

    let rules = annotations::get(object, annotations::BEHAVIOR).and_then(behavior::from_text);
    let conditions = annotations::get(object, annotations::CONDITIONS);
    let conditions = conditions.and_then(read_conditions);

    annotations::remove_all(object);
    put(object, &["spec", "metrics"], Value::from_iter(specs));
    if !statuses.is_empty() {
        put(object, &["status", "currentMetrics"], Value::from_iter(statuses));
    }
    if let Some(rules) = rules {
        put(object, &["spec", "behavior"], rules);
    }
    if let Some(conditions) = conditions.filter(|conditions| !conditions.is_empty()) {
        put(object, &["status", "conditions"], Value::from_iter(conditions));
    }
}

/// Converts from v2 to v1.
pub(super) fn to_v1(object: &mut Value) {
    annotations::remove_all(object);
    let mut texts = Vec::new();

    let specs = take(object, &["spec", "metrics"]);
    let specs = specs.items_at(&[]);
    let other_metrics = specs.iter().filter(|metric| metrics::cpu_percent(Section::Spec, metric).is_none());
    let other_metrics: Vec<Value> =
        other_metrics.map(|metric| metrics::to_v1(Section::Spec, metric)).collect();
    if !other_metrics.is_empty() {
        texts.push((annotations::METRICS, json_list(other_metrics)));
    }

    let statuses = take(object, &["status", "currentMetrics"]);
    let statuses = statuses.items_at(&[]);
    if !statuses.is_empty() {
        let current_metrics = statuses.iter().map(|metric| metrics::to_v1(Section::Status, metric)).collect();
        texts.push((annotations::CURRENT_METRICS, json_list(current_metrics)));
    }

    let rules = take(object, &["spec", "behavior"]);
    if !rules.is_null() {
        texts.push((annotations::BEHAVIOR, behavior::to_text(&rules)));
    }

    let conditions = take(object, &["status", "conditions"]);
    let conditions = conditions.items_at(&[]).to_vec();
    if !conditions.is_empty() {
        texts.push((annotations::CONDITIONS, json_list(conditions)));
    }

    annotations::add(object, texts);

    // Of several CPU metrics the first target and the last status count.
    if let Some(target) = specs.iter().find_map(|metric| metrics::cpu_percent(Section::Spec, metric)) {
        put(object, &["spec", "targetCPUUtilizationPercentage"], target);
    }
    let current = statuses.iter().rev().find_map(|metric| metrics::cpu_percent(Section::Status, metric));
    if let Some(current) = current {
        put(object, &["status", "currentCPUUtilizationPercentage"], current);
    }
}

/// Items of v2 from an annotation; `None` if it is missing or invalid.
fn read_metrics(object: &Value, annotation: &str, section: Section) -> Option<Vec<Value>> {
    let items = fields::read_list(annotations::get(object, annotation)?, section.v1())?;
    Some(items.iter().map(|item| metrics::to_v2(section, item)).collect())
}

/// Conditions from their annotation, with the fields of the newest Kubernetes version. The canonical form of an older
/// one drops what it lacks.
fn read_conditions(text: &str) -> Option<Vec<Value>> {
    fields::read_list(text, catalog_of(KubernetesVersion::NEWEST).definition(CONDITION)?)
}

fn cpu_status(percent: i64) -> Value {
    let current = Value::from([("averageUtilization", percent.into())]);
    let resource = Value::from([("name", "cpu".into()), ("current", current)]);
    Value::from([("type", "Resource".into()), ("resource", resource)])
}

fn json_list(items: Vec<Value>) -> String {
    let list = Value::from_iter(items);
    String::from_utf8_lossy(&to_json(&list)).into_owned()
}

fn take(object: &mut Value, path: &[&str]) -> Value {
    object.take_at(path).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::parse;

    fn object(text: &str) -> Value {
        parse(text.as_bytes()).unwrap()
    }

    /// Conversion to v1 and back keeps everything except the order: the target of v1 is last.
    #[test]
    fn v1_has_other_metrics_in_annotations() {
        let v2 = object(
            r#"{"metadata":{"annotations":{"keep":"me"}},"spec":{"metrics":[
                {"type":"External","external":{"metric":{"name":"e"},"target":{"type":"AverageValue","averageValue":"3"}}},
                {"type":"Resource","resource":{"name":"cpu","target":{"type":"Utilization","averageUtilization":60}}}],
                "behavior":{"scaleUp":{"selectPolicy":"Min","policies":[{"type":"Pods","value":4,"periodSeconds":15}],
                "tolerance":"100m"},"scaleDown":{"stabilizationWindowSeconds":1}}},
                "status":{"currentMetrics":[
                {"type":"Resource","resource":{"name":"cpu","current":{"averageValue":"3m","averageUtilization":7}}}],
                "conditions":[{"type":"AbleToScale","status":"True","lastTransitionTime":null}]}}"#,
        );

        let mut autoscaler = v2.clone();
        to_v1(&mut autoscaler);

        let annotation = |name: &str| annotations::get(&autoscaler, name).unwrap();
        assert_eq!(
            annotation(annotations::METRICS),
            r#"[{"type":"External","external":{"metricName":"e","targetAverageValue":"3"}}]"#
        );
        assert_eq!(
            annotation(annotations::CURRENT_METRICS),
            concat!(
                r#"[{"type":"Resource","resource":{"name":"cpu","currentAverageUtilization":7,"#,
                r#""currentAverageValue":"3m"}}]"#
            )
        );
        assert_eq!(
            annotation(annotations::BEHAVIOR),
            concat!(
                r#"{"ScaleUp":{"StabilizationWindowSeconds":null,"SelectPolicy":"Min","#,
                r#""Policies":[{"Type":"Pods","Value":4,"PeriodSeconds":15}],"Tolerance":"100m"},"#,
                r#""ScaleDown":{"StabilizationWindowSeconds":1,"SelectPolicy":null,"Policies":null,"Tolerance":null}}"#
            )
        );
        assert_eq!(autoscaler["spec"]["targetCPUUtilizationPercentage"], Value::Int(60));
        assert_eq!(autoscaler["status"]["currentCPUUtilizationPercentage"], Value::Int(7));

        to_v2(&mut autoscaler);
        assert_eq!(autoscaler, v2);
    }

    #[test]
    fn round_trip_keeps_average_without_value() {
        let metric = object(
            r#"{"type":"Object","object":{"describedObject":{"kind":"K","name":"n"},"metric":{"name":"m"},
                "target":{"type":"AverageValue","averageValue":"5"}}}"#,
        );

        let flat = metrics::to_v1(Section::Spec, &metric);
        assert_eq!(flat["object"]["targetValue"], Value::from("0"));
        assert_eq!(metrics::to_v2(Section::Spec, &flat), metric);
    }

    #[test]
    fn status_without_value_gets_zero() {
        let metric = object(
            r#"{"type":"Object","object":{"metric":{"name":"m"},"describedObject":{"kind":"K","name":"n"},
                "current":{"averageValue":"1"}}}"#,
        );

        let flat = metrics::to_v1(Section::Status, &metric);
        let text = String::from_utf8(to_json(&flat)).unwrap();
        assert_eq!(
            text,
            concat!(
                r#"{"type":"Object","object":{"target":{"kind":"K","name":"n"},"metricName":"m","#,
                r#""currentValue":"0","averageValue":"1"}}"#
            )
        );
        assert_eq!(metrics::to_v2(Section::Status, &flat)["object"]["current"]["value"], Value::from("0"));
    }

    #[test]
    fn ignores_invalid_annotations() {
        for text in ["not json", "{}", r#"[{"type":1}]"#, r#"[{"pods":{"targetAverageValue":"x"}}]"#] {
            let mut autoscaler = object(r#"{"metadata":{},"spec":{}}"#);
            annotations::add(&mut autoscaler, vec![(annotations::METRICS, text.to_owned())]);

            to_v2(&mut autoscaler);

            let cpu: Value = [metrics::cpu_utilization(80)].into_iter().collect();
            assert_eq!(autoscaler["spec"]["metrics"], cpu, "{text}");
            assert_eq!(autoscaler["metadata"], Value::map());
        }
    }

    #[test]
    fn ignores_case_of_names_in_annotations() {
        let mut autoscaler = object(r#"{"metadata":{},"spec":{}}"#);
        let text = r#"[{"TYPE":"Pods","Pods":{"MetricName":"m","targetaveragevalue":"10"}}]"#;
        annotations::add(&mut autoscaler, vec![(annotations::METRICS, text.to_owned())]);

        to_v2(&mut autoscaler);
        let pods = r#"[{"type":"Pods","pods":{"metric":{"name":"m"},"target":{"type":"AverageValue","averageValue":"10"}}}]"#;
        assert_eq!(autoscaler["spec"]["metrics"], object(pods));
    }
}
