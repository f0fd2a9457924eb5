//! Decoding of custom objects: metadata by its type, other members as they are, and all members sorted by name, as Go
//! prints an unstructured object.

use super::{DecodeError, Decoded, ErrorStyle, Nulls, raw, type_meta_of, walk_value, zero};
use crate::object_meta::set_meta;
use crate::patch::strict::{Shape, strict_errors};
use crate::structural::{MalformedMetadata, coerce_embedded_metadata, prune};
use crate::types::{ListType, MapType, Struct, Type, is_known_sorted, note_sorted};
use pintle_meta::value::{parse, parse_regular, replace_invalid_text, syntax_error};
use pintle_meta::{Map, Object, Value};
use std::sync::Arc;

/// JSON of a request. Duplicate fields are strict errors, too.
pub(super) fn json(bytes: &[u8], ty: &Struct) -> Result<Decoded, DecodeError> {
    // A regular document has no duplicate fields.
    if let Some(document) = parse_regular(bytes) {
        return value(document, ty);
    }

    let decoded = value(parse_document(bytes)?, ty)?;
    let mut strict = strict_errors(bytes, Shape::Members);
    strict.extend(decoded.strict);
    Ok(Decoded { value: decoded.value, strict })
}

fn parse_document(bytes: &[u8]) -> Result<Value, DecodeError> {
    let error = match parse(bytes) {
        Ok(document) => return Ok(document),
        Err(error) => error,
    };

    if let Some(text) = syntax_error(bytes) {
        return Err(DecodeError::Syntax(text));
    }
    if let Some(text) = raw::overflow_error(bytes) {
        return Err(DecodeError::Type(text));
    }

    let readable = replace_invalid_text(bytes).and_then(|readable| parse(&readable).ok());
    readable.ok_or_else(|| DecodeError::Syntax(error.to_string()))
}

/// Document of a request, or the result of a patch or conversion.
///
/// Upstream: apiserver.unstructuredSchemaCoercer
pub(super) fn value(document: Value, ty: &Struct) -> Result<Decoded, DecodeError> {
    let Decoded { mut value, mut strict } = object(document, ty, Nulls::Nil)?;

    let mut unknown = Vec::new();
    apply_schema(&mut value, ty, MalformedMetadata::Reject, Some(&mut unknown))?;
    strict.extend(unknown.into_iter().map(|path| format!("unknown field \"{path}\"")));
    Ok(Decoded { value, strict })
}

/// Removes members that the schema does not have, and decodes the metadata of embedded objects.
fn apply_schema(
    value: &mut Value,
    ty: &Struct,
    malformed: MalformedMetadata,
    mut unknown: Option<&mut Vec<String>>,
) -> Result<(), DecodeError> {
    let Some(open) = ty.open() else { return Ok(()) };
    let compiled = open.compiled();
    let Some(schema) = compiled.structural() else { return Ok(()) };

    if !open.keeps_unknown() {
        prune(schema, value, unknown.as_deref_mut());
    }

    let Some(metadata) = metadata_type(ty) else { return Ok(()) };
    coerce_embedded_metadata(schema, value, metadata, malformed, unknown)
        .map_err(|error| DecodeError::Type(error.to_string()))
}

/// Stored object. Malformed metadata fields are dropped, because old servers did not check them.
///
/// # Errors
/// [`DecodeError`] if the document is not an object.
pub fn stored(document: Value, ty: &Struct) -> Result<Value, DecodeError> {
    let mut value = match object(document.clone(), ty, Nulls::Nil) {
        Ok(decoded) => decoded.value,
        Err(_) => without_malformed_metadata(document, ty)?,
    };

    apply_schema(&mut value, ty, MalformedMetadata::Drop, None)?;

    // Very old objects have no generation.
    if value.generation() == 0 {
        set_meta(ty, &mut value, "generation", 1);
    }
    Ok(value)
}

/// Object without its malformed metadata fields.
fn without_malformed_metadata(mut document: Value, ty: &Struct) -> Result<Value, DecodeError> {
    let fields = document.as_map_mut().and_then(|map| map.get_mut("metadata")?.as_map_mut());
    if let (Some(fields), Some(metadata)) = (fields, metadata_type(ty)) {
        remove_malformed(fields, metadata);
    }
    object(document, ty, Nulls::Nil).map(|decoded| decoded.value)
}

/// Removes the fields of metadata that cannot be decoded.
pub(crate) fn remove_malformed(fields: &mut Map, metadata: &Struct) {
    let decode = |field: Value| walk_value(field, metadata, ErrorStyle::Json, Nulls::Nil, None);
    fields.retain(|name, value| decode(Value::from([(name, value.clone())])).is_ok());
}

fn metadata_type(ty: &Struct) -> Option<&Arc<Struct>> {
    ty.field("metadata")?.1.ty.as_struct()
}

/// Document whose members follow the schema already.
pub(super) fn object(document: Value, ty: &Struct, nulls: Nulls) -> Result<Decoded, DecodeError> {
    if !matches!(document, Value::Map(_) | Value::Null) {
        let found = document.json_kind();
        let text = format!("json: cannot unmarshal {found} into Go value of type map[string]interface {{}}");
        return Err(DecodeError::Type(text));
    }

    type_meta_of(&document)?;
    let mut members = document.as_map().cloned().unwrap_or_default();
    let mut strict = Vec::new();

    if let Some(metadata) = metadata_type(ty) {
        let decoded = match members.get("metadata").cloned() {
            Some(original) => walk_value(original, metadata, ErrorStyle::Json, nulls, None)?,
            None => Decoded { value: zero(metadata), strict: Vec::new() },
        };

        // The paths in errors such as `unknown field "x"` are relative to the metadata.
        strict.extend(decoded.strict.into_iter().map(|text| text.replacen('"', "\"metadata.", 1)));
        if members.get("metadata") != Some(&decoded.value) {
            members.insert("metadata", decoded.value);
        }
    }

    let value = Value::Map(members);
    Ok(Decoded { value: sorted(&value).unwrap_or(value), strict })
}

/// Value whose maps are sorted by key; `None` if they are already.
pub(crate) fn sorted(value: &Value) -> Option<Value> {
    match value {
        Value::List(items) => items.replaced(sorted).map(Value::List),
        Value::Map(map) if !is_known_sorted(map) => sorted_map(map).map(Value::Map),
        _ => None,
    }
}

fn sorted_map(map: &Map) -> Option<Map> {
    let mut copy = map.replaced(|_, value| sorted(value));
    if !map.keys().is_sorted() {
        copy.get_or_insert_with(|| map.clone()).sort();
    }

    note_sorted(copy.as_ref().unwrap_or(map));
    copy
}

/// Type with the fields of `ty` in the order of their names, also in the types below it. Go prints typed metadata in
/// its own order, but sorts that of custom objects.
pub fn in_name_order(ty: &Struct) -> Arc<Struct> {
    let mut fields = ty.fields().to_vec();
    for field in &mut fields {
        field.ty = type_in_name_order(&field.ty);
    }

    fields.sort_by(|a, b| a.name.cmp(&b.name));

    let sorted_type = Struct::new(ty.go_name.clone(), ty.go_type.clone(), ty.openapi_name.clone(), ty.atomic);
    sorted_type.lay_out(fields, Vec::new());
    Arc::new(sorted_type)
}

fn type_in_name_order(ty: &Type) -> Type {
    match ty {
        Type::Struct(ty) => Type::Struct(in_name_order(ty)),
        Type::List(list) => {
            Type::List(Arc::new(ListType { item: type_in_name_order(&list.item), ..ListType::clone(list) }))
        }
        Type::Map(map) => Type::Map(Arc::new(MapType { value: type_in_name_order(&map.value) })),
        other => other.clone(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn number_that_no_float_can_hold_is_a_type_error() {
        let error = |json: &str| parse_document(json.as_bytes()).unwrap_err();
        let text = "json: cannot unmarshal number 1e999 into Go value of type float64";

        assert_eq!(error(r#"{"a":[{"b":1e999}]}"#), DecodeError::Type(text.to_owned()));
        assert!(matches!(error(r#"{"a":1e999"#), DecodeError::Syntax(_)));
        assert_eq!(parse_document(br#"{"a":1e300}"#).unwrap()["a"], Value::Float(1e300));
    }
}
