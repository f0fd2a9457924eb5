//! Strategies of FlowSchema and PriorityLevelConfiguration, in flowcontrol.apiserver.k8s.io.

use crate::cells::{condition, count_at, text_or};
use pintle_meta::Value;
use pintle_schema::Strategy;

/// Strategy of a kind in this group; `None` for the default one.
pub(super) fn of(kind: &str) -> Option<Box<dyn Strategy>> {
    match kind {
        "FlowSchema" => Some(Box::new(FlowSchema)),
        "PriorityLevelConfiguration" => Some(Box::new(PriorityLevelConfiguration)),
        _ => None,
    }
}

/// flowcontrol.apiserver.k8s.io FlowSchema.
#[derive(Debug)]
struct FlowSchema;

impl Strategy for FlowSchema {
    fn unreset_metadata(&self) -> &'static [&'static str] {
        &[]
    }

    fn table_cells(&self, object: &Value, _now_unix_seconds: i64) -> Vec<Value> {
        let dangling = condition(object, "Dangling").map_or("?", |condition| condition.text_at(&["status"]));
        vec![text_or(object, &["spec", "distinguisherMethod", "type"], "<none>").into(), dangling.into()]
    }

    /// In the order of `matchingPrecedence`.
    fn row_order(&self, object: &Value) -> i64 {
        count_at(object, &["spec", "matchingPrecedence"])
    }
}

/// flowcontrol.apiserver.k8s.io PriorityLevelConfiguration.
#[derive(Debug)]
struct PriorityLevelConfiguration;

impl Strategy for PriorityLevelConfiguration {
    fn unreset_metadata(&self) -> &'static [&'static str] {
        &[]
    }

    /// Numbers, although the type of the columns is string.
    fn table_cells(&self, object: &Value, _now_unix_seconds: i64) -> Vec<Value> {
        let limited = object.at(&["spec", "limited"]);
        let queuing = limited.and_then(|limited| limited.at(&["limitResponse", "queuing"]));
        let number = |parent: Option<&Value>, key: &str| match parent {
            Some(parent @ Value::Map(_)) => Value::Int(parent.get(key).and_then(Value::as_int).unwrap_or(0)),
            _ => "<none>".into(),
        };

        vec![
            number(limited, "nominalConcurrencyShares"),
            number(queuing, "queues"),
            number(queuing, "handSize"),
            number(queuing, "queueLengthLimit"),
        ]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cells::tests::check;

    #[test]
    fn flow_schema_cells_match_kube_apiserver() {
        check(
            &FlowSchema,
            &[
                (r#"{"spec":{},"status":{}}"#, r#"["<none>","?"]"#),
                (
                    r#"{"spec":{"distinguisherMethod":{"type":"ByUser"}},
                        "status":{"conditions":[{"type":"Dangling","status":"False"}]}}"#,
                    r#"["ByUser","False"]"#,
                ),
            ],
        );
    }

    #[test]
    fn priority_level_cells_match_kube_apiserver() {
        check(
            &PriorityLevelConfiguration,
            &[
                (r#"{"spec":{"type":"Exempt"}}"#, r#"["<none>","<none>","<none>","<none>"]"#),
                (
                    r#"{"spec":{"limited":{"nominalConcurrencyShares":0,"limitResponse":{"type":"Reject"}}}}"#,
                    r#"[0,"<none>","<none>","<none>"]"#,
                ),
                (
                    r#"{"spec":{"limited":{"nominalConcurrencyShares":30,"limitResponse":{"type":"Queue",
                        "queuing":{"queues":64,"handSize":8,"queueLengthLimit":50}}}}}"#,
                    r#"[30,64,8,50]"#,
                ),
            ],
        );
    }
}
