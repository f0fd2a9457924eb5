//! ControllerRevision.

use pintle_meta::{GroupVersion, Object, Value};
use pintle_schema::Strategy;

/// apps ControllerRevision.
#[derive(Debug)]
pub(super) struct ControllerRevision;

impl Strategy for ControllerRevision {
    fn table_cells(&self, object: &Value, _now_unix_seconds: i64) -> Vec<Value> {
        let mut owners = object.owner_references().iter();
        let controller = owners.find(|owner| owner["controller"] == Value::Bool(true));
        vec![controller.map_or_else(|| "<none>".into(), |owner| Value::from(controller_text(owner)))]
    }
}

/// `kind.group/name`; kind and group are lowercase.
fn controller_text(owner: &Value) -> String {
    let kind = owner.text_at(&["kind"]);
    let name = owner.text_at(&["name"]);
    let group = GroupVersion::parse(owner.text_at(&["apiVersion"])).map(|version| version.group);

    match group {
        Ok(group) if !group.is_empty() => format!("{}/{name}", format!("{kind}.{group}").to_lowercase()),
        _ if kind.is_empty() => name.to_owned(),
        _ => format!("{}/{name}", kind.to_lowercase()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cells::tests::check;

    #[test]
    fn table_cells_match_kube_apiserver() {
        check(
            &ControllerRevision,
            &[
                (r#"{"metadata":{}}"#, r#"["<none>"]"#),
                (
                    r#"{"metadata":{"ownerReferences":[{"apiVersion":"v1","kind":"Pod","name":"p"},
                        {"apiVersion":"apps/v1","kind":"StatefulSet","name":"S","controller":true}]}}"#,
                    r#"["statefulset.apps/S"]"#,
                ),
            ],
        );
    }
}
