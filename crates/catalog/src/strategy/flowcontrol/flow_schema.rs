//! FlowSchema.

use crate::cells::{condition, count_at, text_or};
use pintle_meta::Value;
use pintle_schema::Strategy;

/// flowcontrol.apiserver.k8s.io FlowSchema.
#[derive(Debug)]
pub(super) struct FlowSchema;

impl Strategy for FlowSchema {
    fn table_cells(&self, object: &Value, _now_unix_seconds: i64) -> Vec<Value> {
        let dangling = condition(object, "Dangling").map_or("?", |condition| condition.text_at(&["status"]));
        vec![text_or(object, &["spec", "distinguisherMethod", "type"], "<none>").into(), dangling.into()]
    }

    /// In the order of `matchingPrecedence`.
    fn row_order(&self, object: &Value) -> i64 {
        count_at(object, &["spec", "matchingPrecedence"])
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
}
