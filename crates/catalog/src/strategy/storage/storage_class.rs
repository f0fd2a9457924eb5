//! StorageClass.

use crate::cells::{annotated, text_or};
use crate::feature_gates::FeatureGates;
use pintle_meta::time::Time;
use pintle_meta::{UngatedChange, Value};
use pintle_schema::Strategy;

/// Annotations of the default class.
const DEFAULT: [&str; 2] =
    ["storageclass.kubernetes.io/is-default-class", "storageclass.beta.kubernetes.io/is-default-class"];

/// storage.k8s.io StorageClass.
#[derive(Debug, Default)]
pub(in crate::strategy) struct StorageClass {
    pub(in crate::strategy) gates: FeatureGates,
}

impl Strategy for StorageClass {
    fn table_cells(&self, object: &Value, _now_unix_seconds: i64) -> Vec<Value> {
        let mut name = object.text_at(&["metadata", "name"]).to_owned();
        if self.default_rank().is_none() && is_default(object) {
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

    /// Claims get the newest default class. Before 1.37 the rows of all default classes are marked.
    ///
    /// Upstream: internalversion.getEffectiveDefaultStorageClass
    fn default_rank(&self) -> Option<fn(&Value) -> Option<i64>> {
        if UngatedChange::OnlyEffectiveDefaultClassIsMarked.applies(self.gates) {
            Some(creation_time_of_default)
        } else {
            None
        }
    }
}

fn is_default(class: &Value) -> bool {
    DEFAULT.iter().any(|annotation| annotated(class, annotation, "true"))
}

fn creation_time_of_default(class: &Value) -> Option<i64> {
    if !is_default(class) {
        return None;
    }
    Time::parse(class.text_at(&["metadata", "creationTimestamp"])).ok().map(Time::unix)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cells::tests::check;

    #[test]
    fn table_cells_match_kube_apiserver() {
        check(
            &StorageClass::default(),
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
