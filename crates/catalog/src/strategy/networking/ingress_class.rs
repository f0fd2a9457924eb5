//! IngressClass.

use crate::cells::annotated;
use pintle_meta::Value;
use pintle_schema::Strategy;

/// Annotation of the default class.
const DEFAULT: &str = "ingressclass.kubernetes.io/is-default-class";

/// networking.k8s.io IngressClass.
#[derive(Debug)]
pub(super) struct IngressClass;

impl Strategy for IngressClass {
    fn table_cells(&self, object: &Value, _now_unix_seconds: i64) -> Vec<Value> {
        let mut name = object.text_at(&["metadata", "name"]).to_owned();
        if annotated(object, DEFAULT, "true") {
            name.push_str(" (default)");
        }

        vec![name.into(), parameters(object.at(&["spec", "parameters"])).into()]
    }
}

/// `Kind.group/name`
fn parameters(reference: Option<&Value>) -> String {
    let Some(reference) = reference.filter(|value| !value.is_null()) else { return "<none>".to_owned() };

    let kind = reference.text_at(&["kind"]);
    let name = reference.text_at(&["name"]);
    match reference.get("apiGroup").and_then(Value::as_str) {
        Some(group) => format!("{kind}.{group}/{name}"),
        None => format!("{kind}/{name}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cells::tests::check;

    #[test]
    fn table_cells_match_kube_apiserver() {
        check(
            &IngressClass,
            &[
                (r#"{"metadata":{"name":"a"},"spec":{}}"#, r#"["a","<none>"]"#),
                (
                    r#"{"metadata":{"name":"a","annotations":{"ingressclass.kubernetes.io/is-default-class":"true"}},
                        "spec":{"parameters":{"apiGroup":"k.example.com","kind":"P","name":"n","scope":"Cluster"}}}"#,
                    r#"["a (default)","P.k.example.com/n"]"#,
                ),
                (
                    r#"{"metadata":{"name":"a","annotations":{"ingressclass.kubernetes.io/is-default-class":"yes"}},
                        "spec":{"parameters":{"kind":"P","name":"n"}}}"#,
                    r#"["a","P/n"]"#,
                ),
            ],
        );
    }
}
