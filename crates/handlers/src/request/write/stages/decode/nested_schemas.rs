//! Values of the wrong type in the nested schemas of a CRD, such as `items` and `additionalProperties`.
//!
//! These fields may also be a list or a boolean, so decoding keeps them as they came. If such a value was
//! stored, no client in Go could list CRDs any more.

use pintle_meta::Value;
use pintle_resources::ResourceEndpoint;
use pintle_schema::types::Special;
use pintle_schema::{Struct, Type, decode};

/// Go's error for the first such value in a document of `endpoint`.
///
/// Upstream: v1.JSONSchemaPropsOrArray.UnmarshalJSON, v1.JSONSchemaPropsOrBool.UnmarshalJSON
pub(crate) fn nested_schema_error(endpoint: &ResourceEndpoint, document: &Value) -> Option<String> {
    if endpoint.document_kind().group != "apiextensions.k8s.io" {
        return None;
    }

    check_struct(endpoint.document_schema(), document, &mut Vec::new()).err()
}

/// `path` has the names of the fields that lead to `value`.
fn check_struct<'a>(ty: &'a Struct, value: &Value, path: &mut Vec<&'a str>) -> Result<(), String> {
    let Some(members) = value.as_map() else { return Ok(()) };
    for (name, member) in members.iter() {
        let Some((_, field)) = ty.field(name) else { continue };
        path.push(field.name.as_str());
        check_value(ty, &field.ty, member, path)?;
        path.pop();
    }
    Ok(())
}

/// `owner` is the struct with the field. A nested schema has the same type.
fn check_value<'a>(
    owner: &'a Struct,
    ty: &'a Type,
    value: &Value,
    path: &mut Vec<&'a str>,
) -> Result<(), String> {
    match (ty, value) {
        (Type::Struct(ty), _) => check_struct(ty, value, path),
        (Type::List(list), Value::List(items)) => {
            items.iter().try_for_each(|item| check_value(owner, &list.item, item, path))
        }
        (Type::Map(map), Value::Map(members)) => {
            members.iter().try_for_each(|(_, member)| check_value(owner, &map.value, member, path))
        }
        (Type::Special(Special::SchemaOrArray | Special::SchemaOrBool), Value::Map(_)) => {
            let outer = format!("JSONSchemaProps.{}", path.join("."));
            let decoded = decode::nested(value.clone(), owner, &outer).map_err(|error| error.to_string())?;
            check_struct(owner, &decoded.value, path)
        }
        (Type::Special(Special::SchemaOrBool), _) if !matches!(value, Value::Null | Value::Bool(_)) => {
            Err("boolean or JSON schema expected".to_owned())
        }
        _ => Ok(()),
    }
}
