//! Conversion of metrics between v2 and the flat form in the annotations of v1.

use crate::cells::non_null_at;
use crate::fields::{self, put};
use pintle_meta::Value;
use pintle_meta::quantity::Quantity;
use pintle_schema::Struct;

/// Target CPU utilization of an autoscaler without metrics, in percent.
pub(super) const CPU_DEFAULT: i64 = 80;

/// Path of each field in v2, and its name in v1.
type Fields = &'static [(&'static [&'static str], &'static str)];

/// Fields of each metric type in the spec.
const SPEC: &[(&str, Fields)] = &[
    (
        "resource",
        &[
            (&["name"], "name"),
            (&["target", "averageUtilization"], "targetAverageUtilization"),
            (&["target", "averageValue"], "targetAverageValue"),
        ],
    ),
    (
        "containerResource",
        &[
            (&["name"], "name"),
            (&["target", "averageUtilization"], "targetAverageUtilization"),
            (&["target", "averageValue"], "targetAverageValue"),
            (&["container"], "container"),
        ],
    ),
    (
        "pods",
        &[
            (&["metric", "name"], "metricName"),
            (&["target", "averageValue"], "targetAverageValue"),
            (&["metric", "selector"], "selector"),
        ],
    ),
    (
        "object",
        &[
            (&["describedObject"], "target"),
            (&["metric", "name"], "metricName"),
            (&["target", "value"], "targetValue"),
            (&["metric", "selector"], "selector"),
            (&["target", "averageValue"], "averageValue"),
        ],
    ),
    (
        "external",
        &[
            (&["metric", "name"], "metricName"),
            (&["metric", "selector"], "metricSelector"),
            (&["target", "value"], "targetValue"),
            (&["target", "averageValue"], "targetAverageValue"),
        ],
    ),
];

/// Fields of each metric type in the status.
const STATUS: &[(&str, Fields)] = &[
    (
        "resource",
        &[
            (&["name"], "name"),
            (&["current", "averageUtilization"], "currentAverageUtilization"),
            (&["current", "averageValue"], "currentAverageValue"),
        ],
    ),
    (
        "containerResource",
        &[
            (&["name"], "name"),
            (&["current", "averageUtilization"], "currentAverageUtilization"),
            (&["current", "averageValue"], "currentAverageValue"),
            (&["container"], "container"),
        ],
    ),
    (
        "pods",
        &[
            (&["metric", "name"], "metricName"),
            (&["current", "averageValue"], "currentAverageValue"),
            (&["metric", "selector"], "selector"),
        ],
    ),
    (
        "object",
        &[
            (&["describedObject"], "target"),
            (&["metric", "name"], "metricName"),
            (&["current", "value"], "currentValue"),
            (&["metric", "selector"], "selector"),
            (&["current", "averageValue"], "averageValue"),
        ],
    ),
    (
        "external",
        &[
            (&["metric", "name"], "metricName"),
            (&["metric", "selector"], "metricSelector"),
            (&["current", "value"], "currentValue"),
            (&["current", "averageValue"], "currentAverageValue"),
        ],
    ),
];

/// Spec or status.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Section {
    Spec,
    Status,
}

impl Section {
    fn members(self) -> &'static [(&'static str, Fields)] {
        match self {
            Section::Spec => SPEC,
            Section::Status => STATUS,
        }
    }

    /// Type of the items in v1 annotations.
    pub(super) fn v1(self) -> &'static Struct {
        fields::definition(match self {
            Section::Spec => "io.k8s.api.autoscaling.v1.MetricSpec",
            Section::Status => "io.k8s.api.autoscaling.v1.MetricStatus",
        })
    }
}

/// Item of v2 in the form of v1.
pub(super) fn to_v1(section: Section, item: &Value) -> Value {
    let mut metric = Value::from([("type", item.get("type").cloned().unwrap_or_default())]);
    for (kind, members) in section.members() {
        let Some(source) = non_null_at(item, &[kind]) else { continue };
        let mut flat = Value::map();
        for (path, name) in *members {
            if let (Some(value), Some(entry)) = (non_null_at(source, path), flat.entry_at(&[name])) {
                *entry = value.clone();
            }
        }
        put(&mut metric, &[kind], flat);
    }

    fields::read(metric, section.v1()).unwrap_or_default()
}

/// Item of v1 in the form of v2.
pub(super) fn to_v2(section: Section, item: &Value) -> Value {
    let mut metric = Value::from([("type", item.get("type").cloned().unwrap_or_default())]);
    for (kind, members) in section.members() {
        let Some(flat) = non_null_at(item, &[kind]) else { continue };
        let mut source = Value::map();
        for (path, name) in *members {
            if let Some(value) = non_null_at(flat, &[name]) {
                put(&mut source, path, value.clone());
            }
        }

        if section == Section::Spec {
            drop_unset_value(kind, &mut source);
            let ty = target_type(kind, &source);
            put(&mut source, &["target", "type"], ty);
        }
        put(&mut metric, &[kind], source);
    }
    metric
}

/// v1 always has a value for an object metric: zero if there is only an average. v2 rejects zero.
fn drop_unset_value(kind: &str, source: &mut Value) {
    let is_zero = |value: &Value| Quantity::from_value(value).is_ok_and(|value| value.is_zero());
    let is_unset = kind == "object"
        && non_null_at(source, &["target", "averageValue"]).is_some()
        && non_null_at(source, &["target", "value"]).is_some_and(is_zero);
    if is_unset {
        source.take_at(&["target", "value"]);
    }
}

/// Type of the target, which v1 does not have: it follows from the fields that are set.
fn target_type(kind: &str, source: &Value) -> &'static str {
    let has_target = |name: &str| non_null_at(source, &["target", name]).is_some();
    match kind {
        "resource" | "containerResource" if has_target("averageUtilization") => "Utilization",
        "external" if has_target("value") => "Value",
        "object" if !has_target("averageValue") => "Value",
        _ => "AverageValue",
    }
}

/// v2 metric for a target CPU utilization in percent.
pub(super) fn cpu_utilization(percent: i64) -> Value {
    let target = [("type", "Utilization".into()), ("averageUtilization", percent.into())];
    let resource = [("name", "cpu".into()), ("target", Value::from(target))];
    Value::from([("type", "Resource".into()), ("resource", Value::from(resource))])
}

/// CPU utilization in percent: the target of a metric, or its current value in the status.
pub(super) fn cpu_percent(section: Section, item: &Value) -> Option<i64> {
    if item.text_at(&["type"]) != "Resource" || item.text_at(&["resource", "name"]) != "cpu" {
        return None;
    }

    let member = if section == Section::Spec { "target" } else { "current" };
    item.at(&["resource", member, "averageUtilization"]).and_then(Value::as_int)
}
