//! IPAddress.

use crate::cells::age;
use pintle_meta::Value;
use pintle_schema::Strategy;

/// networking.k8s.io IPAddress.
#[derive(Debug)]
pub(super) struct IpAddress;

impl Strategy for IpAddress {
    /// Like kube-apiserver, this returns one cell more than there are columns.
    fn table_cells(&self, object: &Value, now_unix_seconds: i64) -> Vec<Value> {
        let parent = parent(object.at(&["spec", "parentRef"]));
        vec![parent.into(), age(object.at(&["metadata", "creationTimestamp"]), now_unix_seconds).into()]
    }
}

/// `resource.group/namespace/name`
fn parent(reference: Option<&Value>) -> String {
    let Some(reference) = reference.filter(|value| !value.is_null()) else { return "<none>".to_owned() };

    let mut text = reference.text_at(&["resource"]).to_lowercase();
    let group = reference.text_at(&["group"]);
    if !group.is_empty() {
        text.push('.');
        text.push_str(&group.to_lowercase());
    }

    let namespace = reference.text_at(&["namespace"]);
    if !namespace.is_empty() {
        text.push('/');
        text.push_str(namespace);
    }

    text.push('/');
    text.push_str(reference.text_at(&["name"]));
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cells::tests::check;

    #[test]
    fn table_cells_match_kube_apiserver() {
        check(
            &IpAddress,
            &[
                (r#"{"spec":{"parentRef":null}}"#, r#"["<none>","<unknown>"]"#),
                (
                    r#"{"metadata":{"creationTimestamp":"1970-01-01T00:16:30Z"},
                        "spec":{"parentRef":{"resource":"services","namespace":"ns","name":"s"}}}"#,
                    r#"["services/ns/s","10s"]"#,
                ),
                (
                    r#"{"metadata":{"creationTimestamp":"1970-01-01T00:16:40Z"},
                        "spec":{"parentRef":{"group":"X.example.com","resource":"Gates","name":"N"}}}"#,
                    r#"["gates.x.example.com/N","0s"]"#,
                ),
            ],
        );
    }
}
