//! Table cells of a HorizontalPodAutoscaler in its v2 form.

use pintle_meta::Value;

/// Metrics that a cell lists.
const METRICS_MAX: usize = 2;
const UNKNOWN: &str = "<unknown>";

/// Reference, targets, minimal replicas.
pub(super) fn target_cells(object: &Value) -> Vec<Value> {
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
    use pintle_meta::value::parse;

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
