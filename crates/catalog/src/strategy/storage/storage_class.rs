//! StorageClass.

use crate::cells::{annotated, text_or};
use pintle_meta::Value;
use pintle_schema::Strategy;

/// Annotations of the default class.
const DEFAULT: [&str; 2] =
    ["storageclass.kubernetes.io/is-default-class", "storageclass.beta.kubernetes.io/is-default-class"];

/// storage.k8s.io StorageClass.
#[derive(Debug)]
pub(super) struct StorageClass;

impl Strategy for StorageClass {
    fn table_cells(&self, object: &Value, _now_unix_seconds: i64) -> Vec<Value> {
        let mut name = object.text_at(&["metadata", "name"]).to_owned();
        if DEFAULT.iter().any(|annotation| annotated(object, annotation, "true")) {
            name.push_str(" (default)");
        }

        let allows_expansion = object.get("allowVolumeExpansion").and_then(Value::as_bool).unwrap_or(false);
        vec![
            name.into(),
            text_or(object, &["reclaimPolicy"], "Delete").into(),
            text_or(object, &["volumeBindingMode"], "Immediate").into(),
            allows_expansion.into(),
        ]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cells::tests::check;

    #[test]
    fn table_cells_match_kube_apiserver() {
        check(
            &StorageClass,
            &[
                (r#"{"metadata":{"name":"a"}}"#, r#"["a","Delete","Immediate",false]"#),
                (
                    r#"{"metadata":{"name":"a","annotations":{"storageclass.kubernetes.io/is-default-class":"true"}},
                        "reclaimPolicy":"Retain","volumeBindingMode":"WaitForFirstConsumer",
                        "allowVolumeExpansion":true}"#,
                    r#"["a (default)","Retain","WaitForFirstConsumer",true]"#,
                ),
                (
                    r#"{"metadata":{"name":"a",
                        "annotations":{"storageclass.beta.kubernetes.io/is-default-class":"true"}}}"#,
                    r#"["a (default)","Delete","Immediate",false]"#,
                ),
            ],
        );
    }
}
