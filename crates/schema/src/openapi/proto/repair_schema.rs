//! What Go clients require of a schema in OpenAPI v2, beyond the types of its members.
//!
//! Upstream: proto.Definitions.ParseSchema, schemaconv.ToSchema

use pintle_meta::{Map, Value};
use std::collections::HashSet;

/// Loosens a schema until clients accept it, but not the schemas in it. Returns whether it had to.
pub(super) fn repair_schema(schema: &mut Value) -> bool {
    let members = schema.as_map().into_iter().flat_map(Map::iter);
    let invalid: Vec<_> =
        members.filter(|(key, value)| !is_valid(schema, key, value)).map(|(key, _)| key.clone()).collect();

    for key in &invalid {
        schema.take_at(&[key]);
    }
    !invalid.is_empty()
}

fn is_valid(schema: &Value, key: &str, value: &Value) -> bool {
    let text = value.as_str().unwrap_or_default();
    match key {
        "type" | "properties" if schema.get("$ref").is_some() => false,
        "type" => match unwrap_single(value).as_str() {
            Some("array") => unwrap_single(&schema["items"]).as_map().is_some(),
            other => matches!(other, Some("object" | "string" | "number" | "integer" | "boolean")),
        },
        "x-kubernetes-list-type" if text == "map" => schema["x-kubernetes-list-map-keys"].as_list().is_some(),
        "x-kubernetes-list-type" => matches!(text, "atomic" | "set"),
        "x-kubernetes-map-type" => matches!(text, "atomic" | "granular"),
        "x-kubernetes-patch-merge-key" => value.as_str().is_some(),
        "x-kubernetes-patch-strategy" if schema.get("items").is_some() => {
            matches!(text, "merge" | "retainKeys" | "merge,retainKeys")
        }
        "x-kubernetes-unions" => are_valid_unions(value),
        _ => true,
    }
}

/// The only item of a list, or else the value itself.
fn unwrap_single(value: &Value) -> &Value {
    match value.items_at(&[]) {
        [item] => item,
        _ => value,
    }
}

/// No field may be in two unions, and no two fields of a union may have one value of the discriminator.
fn are_valid_unions(unions: &Value) -> bool {
    let Some(unions) = unions.as_list() else { return false };

    let mut names = HashSet::new();
    for union in unions.iter() {
        let Some(fields) = union["fields-to-discriminateBy"].as_map() else { return false };
        let values: HashSet<&str> = fields.values().filter_map(Value::as_str).collect();
        if values.len() < fields.len() {
            return false;
        }

        let discriminator = union.get("discriminator").map(Value::as_str);
        for name in fields.keys().map(|name| Some(name.as_str())).chain(discriminator) {
            if name.is_none() || !names.insert(name) {
                return false;
            }
        }
    }
    true
}
