//! Canonical form of the schemas in `items`, `additionalProperties` and `additionalItems` of a CRD.
//!
//! These fields may also be a list or a boolean, so decoding keeps them as they came. Go decodes them like any
//! schema, but without reporting the unknown members that it drops.

use crate::fields::{self, at_mut};
use pintle_meta::Value;
use pintle_schema::{Struct, decode};

const SCHEMA: &str = "io.k8s.apiextensions-apiserver.pkg.apis.apiextensions.v1.JSONSchemaProps";

/// Levels of such fields within each other that are decoded. Each level copies everything below it.
const LEVELS_MAX: usize = 16;

/// Decodes the nested schemas of all versions of a CRD.
///
/// Upstream: v1.JSONSchemaPropsOrArray.UnmarshalJSON, v1.JSONSchemaPropsOrBool.UnmarshalJSON
pub(super) fn decode_nested_schemas(crd: &mut Value) {
    let ty = fields::definition(SCHEMA);
    let Some(Value::List(versions)) = at_mut(crd, &["spec", "versions"]) else { return };
    for version in versions.make_mut() {
        if let Some(schema) = at_mut(version, &["schema", "openAPIV3Schema"]) {
            decode_below(ty, schema, LEVELS_MAX);
        }
    }
}

/// `schema` is one schema that is decoded, or a list of those.
fn decode_below(ty: &Struct, schema: &mut Value, levels: usize) {
    let members = match schema {
        Value::Map(members) => members,
        Value::List(schemas) => {
            for schema in schemas.make_mut() {
                decode_below(ty, schema, levels);
            }
            return;
        }
        _ => return,
    };

    // Go ignores `items` unless it has at least one schema.
    let has_schema = |items: &Value| items.as_map().is_some() || !items.items_at(&[]).is_empty();
    if members.get("items").is_some_and(|items| !has_schema(items)) {
        members.remove("items");
    }

    for (name, member) in members.iter_mut() {
        match (name.as_str(), member) {
            ("items" | "additionalProperties" | "additionalItems", nested)
                if levels > 0 && nested.as_map().is_some() =>
            {
                // A schema with members of the wrong type is left to validation.
                if let Ok(decoded) = decode::value(nested.clone(), ty) {
                    *nested = decoded.value;
                    decode_below(ty, nested, levels - 1);
                }
            }
            ("properties", Value::Map(properties)) => {
                for (_, property) in properties.iter_mut() {
                    decode_below(ty, property, levels);
                }
            }
            ("allOf" | "anyOf" | "oneOf" | "not", schemas) => decode_below(ty, schemas, levels),
            _ => {}
        }
    }
}
