//! Strategy of StorageVersionMigration, in storagemigration.k8s.io.

use pintle_meta::Value;
use pintle_schema::Strategy;

/// Strategy of a kind in this group; `None` for the default one.
pub(super) fn of(kind: &str) -> Option<Box<dyn Strategy>> {
    match kind {
        "StorageVersionMigration" => Some(Box::new(StorageVersionMigration)),
        _ => None,
    }
}

/// storagemigration.k8s.io StorageVersionMigration.
#[derive(Debug)]
struct StorageVersionMigration;

impl Strategy for StorageVersionMigration {
    fn table_cells(&self, object: &Value, _now_unix_seconds: i64) -> Vec<Value> {
        let text = |key: &str| object.text_at(&["spec", "resource", key]);
        let resource = match text("group") {
            "" => text("resource").to_owned(),
            group => format!("{}.{group}", text("resource")),
        };
        vec![resource.into(), state(object).into()]
    }
}

/// The last condition that is true.
fn state(object: &Value) -> &str {
    let is_true_state = |condition: &&Value| {
        condition.text_at(&["status"]) == "True"
            && matches!(condition.text_at(&["type"]), "Running" | "Failed" | "Succeeded")
    };
    let last = object.items_at(&["status", "conditions"]).iter().rfind(is_true_state);
    last.map_or("Unknown", |condition| condition.text_at(&["type"]))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cells::tests::check;

    #[test]
    fn table_cells_match_kube_apiserver() {
        check(
            &StorageVersionMigration,
            &[
                (
                    r#"{"spec":{"resource":{"group":"","resource":"pods"}},"status":{}}"#,
                    r#"["pods","Unknown"]"#,
                ),
                (
                    r#"{"spec":{"resource":{"group":"apps","resource":"deployments"}},"status":{"conditions":[
                        {"type":"Running","status":"True"},{"type":"Succeeded","status":"True"},
                        {"type":"Failed","status":"False"}]}}"#,
                    r#"["deployments.apps","Succeeded"]"#,
                ),
            ],
        );
    }
}
