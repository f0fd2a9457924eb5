//! PartialObjectMetadata and PartialObjectMetadataList (meta.k8s.io).

use pintle_meta::{List, Map, Value};

/// Metadata of `object` in `version` of meta.k8s.io. kube-apiserver builds it from the internal version, in which the
/// annotations in `hidden` are fields.
pub fn object(object: &Value, version: &str, hidden: &[&str]) -> Value {
    let mut metadata = object.get("metadata").cloned().unwrap_or_else(Value::map);

    let mut is_changed = false;
    for name in hidden {
        is_changed |= metadata.take_at(&["annotations", name]).is_some();
    }
    if is_changed && metadata["annotations"].as_map().is_some_and(Map::is_empty) {
        metadata.take_at(&["annotations"]);
    }

    Value::from([
        ("kind", "PartialObjectMetadata".into()),
        ("apiVersion", format!("meta.k8s.io/{version}").into()),
        ("metadata", metadata),
    ])
}

/// List of such objects. `items` of an empty one is null: asPartialObjectMetadataList appends to a nil slice.
pub fn list(items: Vec<Value>, list_meta: Value, version: &str) -> Value {
    let items = if items.is_empty() { Value::Null } else { Value::List(items.into_iter().collect::<List>()) };

    Value::from([
        ("kind", "PartialObjectMetadataList".into()),
        ("apiVersion", format!("meta.k8s.io/{version}").into()),
        ("metadata", list_meta),
        ("items", items),
    ])
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::{parse, to_json};
    use pintle_testkit::json_text;

    #[test]
    fn hides_annotations_of_conversions() {
        for (annotations, expected) in [
            (r#"{"a":"1","hidden":"2"}"#, r#"{"annotations":{"a":"1"}}"#),
            (r#"{"hidden":"2"}"#, "{}"),
            ("{}", r#"{"annotations":{}}"#),
        ] {
            let full = parse(json_text!({"metadata": {"annotations": annotations}}).as_bytes()).unwrap();
            let partial = object(&full, "v1", &["hidden"]);
            assert_eq!(String::from_utf8(to_json(&partial["metadata"])).unwrap(), expected);
        }
    }
}
