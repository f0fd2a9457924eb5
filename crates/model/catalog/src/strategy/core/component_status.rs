//! ComponentStatus.

use pintle_meta::Value;
use pintle_schema::Strategy;

/// core ComponentStatus.
#[derive(Debug)]
pub(super) struct ComponentStatus;

impl Strategy for ComponentStatus {
    fn table_cells(&self, object: &Value, _now_unix_seconds: i64) -> Vec<Value> {
        let mut conditions = object.items_at(&["conditions"]).iter();
        let Some(healthy) = conditions.find(|condition| condition.text_at(&["type"]) == "Healthy") else {
            return vec!["Unknown".into(), "".into(), "".into()];
        };

        let status = if healthy.text_at(&["status"]) == "True" { "Healthy" } else { "Unhealthy" };
        vec![status.into(), healthy.text_at(&["message"]).into(), healthy.text_at(&["error"]).into()]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cells::tests::check;

    #[test]
    fn table_cells_match_kube_apiserver() {
        check(
            &ComponentStatus,
            &[
                (r#"{}"#, r#"["Unknown","",""]"#),
                (
                    r#"{"conditions":[{"type":"Healthy","status":"False","message":"m","error":"e"}]}"#,
                    r#"["Unhealthy","m","e"]"#,
                ),
            ],
        );
    }
}
