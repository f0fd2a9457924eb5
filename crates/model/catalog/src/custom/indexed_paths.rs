//! The selectable fields of a CRD that get an index.
//!
//! An index has the stored values, and selectors apply to the served ones. An object is served with the defaults of
//! the version in which it is stored, and pruned by that version and the requested one. So all schemas are consulted.

use super::conversion_webhook;
use crate::cells::flag_at;
use pintle_meta::Value;
use pintle_schema::resource::IndexedPath;

/// Most indexed fields of a resource. Each version may have eight.
const FIELDS_MAX: usize = 16;
/// Most members in an indexed path. Each write scans the object once for each level.
const DEPTH_MAX: usize = 8;
/// Members of an object, also of an embedded one, that the server rewrites whatever the schema says.
const META_FIELDS: [&str; 3] = ["apiVersion", "kind", "metadata"];

/// The indexed fields of a CRD in v1. There are none with a conversion webhook, which may return any value.
pub(super) fn of(crd: &Value) -> Vec<IndexedPath> {
    if conversion_webhook(crd).is_some() {
        return Vec::new();
    }

    let versions = crd.items_at(&["spec", "versions"]);
    let served = versions.iter().filter(|version| flag_at(version, &["served"]));
    let mut paths = Vec::new();
    for field in served.flat_map(|version| version.items_at(&["selectableFields"])) {
        let path = field.text_at(&["jsonPath"]).trim_start_matches('.');
        if paths.len() < FIELDS_MAX && !paths.contains(&path) {
            paths.push(path);
        }
    }

    paths.into_iter().filter_map(|path| indexed(path, versions)).collect()
}

/// `None` if the stored value does not tell enough about the served one.
fn indexed(path: &str, versions: &[Value]) -> Option<IndexedPath> {
    let members: Vec<&str> = path.split('.').collect();
    if members.len() > DEPTH_MAX {
        return None;
    }

    let mut substitutes = Vec::new();
    for version in versions {
        for substitute in substitutes_in(&version["schema"]["openAPIV3Schema"], &members)? {
            if !substitutes.contains(&substitute) {
                substitutes.push(substitute);
            }
        }
    }
    Some(IndexedPath { path: path.into(), substitutes })
}

/// The [substitutes](IndexedPath::substitutes) by one schema; `None` if the path leads to a meta field.
fn substitutes_in(root: &Value, path: &[&str]) -> Option<Vec<Value>> {
    let mut substitutes = Vec::new();
    let mut schema = root;
    for (depth, member) in path.iter().enumerate() {
        let is_resource = depth == 0 || flag_at(schema, &["x-kubernetes-embedded-resource"]);
        if is_resource && META_FIELDS.contains(member) {
            return None;
        }

        schema = schema["properties"].get(member).unwrap_or(&schema["additionalProperties"]);
        if schema.as_map().is_none() {
            substitutes.push(Value::Null);
            break;
        }

        // The default of an object on the way may have the field.
        match schema["default"].at(&path[depth + 1..]) {
            None | Some(Value::Null) => {}
            Some(Value::Map(_) | Value::List(_)) => substitutes.push(Value::map()),
            Some(scalar) => substitutes.push(scalar.clone()),
        }
    }
    Some(substitutes)
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::parse;

    #[test]
    fn substitutes_are_the_defaults_of_all_levels_and_null_where_the_field_is_pruned() {
        let spec = r#"{"default": {"size": 1}, "properties": {
            "size": {"default": 2},
            "name": {},
            "tags": {"default": ["a"]},
            "ports": {"additionalProperties": {"default": true}},
            "issuer": {"properties": {"kind": {}}},
            "template": {"x-kubernetes-embedded-resource": true, "properties": {"kind": {}}}}}"#;
        let schema =
            parse(format!(r#"{{"properties": {{"kind": {{}}, "spec": {spec}}}}}"#).as_bytes()).unwrap();

        for (path, expected) in [
            ("spec.size", Some("[1,2]")),
            ("spec.name", Some("[]")),
            ("spec.tags", Some("[{}]")),
            ("spec.unknown", Some("[null]")),
            ("spec.ports.http", Some("[true]")),
            ("spec.issuer.kind", Some("[]")),
            ("spec.template.kind", None),
            ("kind", None),
        ] {
            let found = substitutes_in(&schema, &path.split('.').collect::<Vec<_>>());
            assert_eq!(
                found.map(Value::from_iter),
                expected.map(|text| parse(text.as_bytes()).unwrap()),
                "{path}"
            );
        }
    }
}
