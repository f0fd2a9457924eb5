//! Types of an OpenAPI schema for server-side apply. Like kube-openapi's schemaconv.

use super::{Field, IntType, ListMarker, ListType, MapMarker, MapType, Special, Struct, Type};
use pintle_meta::{Map, Str, Value};
use std::sync::Arc;

/// Members that a schema does not declare.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Unknown {
    /// An apply of them fails.
    Rejected,
    /// `x-kubernetes-preserve-unknown-fields` here or above.
    Accepted,
}

impl Unknown {
    fn below(self, schema: &Value) -> Unknown {
        if is_set(schema, "x-kubernetes-preserve-unknown-fields") { Unknown::Accepted } else { self }
    }
}

/// Struct with the properties of an object schema. If `is_object`, it has kind, apiVersion, and `metadata`, which is
/// the type of all metadata.
pub(super) fn struct_of(
    schema: &Value,
    metadata: Option<&Type>,
    is_object: bool,
    inherited: Unknown,
) -> Struct {
    let unknown = if schema.is_null() { Unknown::Accepted } else { inherited.below(schema) };
    let empty = Map::new();
    let properties = schema.get("properties").and_then(Value::as_map).unwrap_or(&empty);

    let is_built_in = |name: &str| is_object && matches!(name, "apiVersion" | "kind" | "metadata");
    let mut fields: Vec<Field> = properties
        .iter()
        .filter(|(name, _)| !is_built_in(name))
        .map(|(name, property)| field(name, type_of(property, metadata, unknown), property))
        .collect();
    if is_object && let Some(metadata) = metadata {
        fields.extend(["apiVersion", "kind"].map(|name| field(&name.into(), Type::String, &Value::Null)));
        fields.push(field(&"metadata".into(), metadata.clone(), &Value::Null));
    }

    fields.sort_by(|a, b| a.name.cmp(&b.name));
    let mut ty = Struct::new("", "", "", is_atomic(schema));
    ty.additional =
        additional_properties_type(schema, metadata, unknown, is_object || !properties.is_empty());
    ty.lay_out(fields, Vec::new());
    ty
}

/// Type of the members that are no properties; `None` if there can be none.
///
/// Upstream: schemaconv.convert.parseObject
fn additional_properties_type(
    schema: &Value,
    metadata: Option<&Type>,
    unknown: Unknown,
    has_fields: bool,
) -> Option<Type> {
    let is_allowed = match schema.get("additionalProperties") {
        Some(values @ Value::Map(_)) => return Some(type_of(values, metadata, unknown)),
        Some(Value::Bool(is_allowed)) => *is_allowed,
        _ => unknown == Unknown::Accepted || !has_fields,
    };
    if is_allowed { Some(Type::Special(Special::Json)) } else { None }
}

fn field(name: &Str, ty: Type, property: &Value) -> Field {
    let map_marker = match property.text_at(&["x-kubernetes-map-type"]) {
        "atomic" => MapMarker::Atomic,
        "granular" => MapMarker::Granular,
        _ => MapMarker::Unset,
    };
    Field {
        // Only a default of the schema replaces a missing key of a list item.
        pointer: true,
        default: property.get("default").cloned(),
        map_marker,
        ..Field::new(name.clone(), ty)
    }
}

/// Type of a value. `metadata` is the type of metadata, which embedded objects have, too.
fn type_of(schema: &Value, metadata: Option<&Type>, inherited: Unknown) -> Type {
    let unknown = inherited.below(schema);
    match schema.text_at(&["type"]) {
        "object" => object_type(schema, metadata, unknown),
        "array" => {
            let items = schema.get("items");
            let item = items.map_or(Type::Special(Special::Json), |items| type_of(items, metadata, unknown));
            let list_marker = list_marker(schema);
            Type::List(Arc::new(ListType { item, pointer_items: false, list_marker, boxed: false }))
        }
        "integer" => Type::Int(IntType::I64),
        "number" => Type::Float,
        "boolean" => Type::Bool,
        "string" if matches!(schema.text_at(&["format"]), "" | "byte") => Type::String,
        // Any scalar.
        "string" => Type::Special(Special::Quantity),
        _ => Type::Special(Special::Json),
    }
}

fn object_type(schema: &Value, metadata: Option<&Type>, unknown: Unknown) -> Type {
    let is_embedded = is_set(schema, "x-kubernetes-embedded-resource");
    let has_properties = schema.get("properties").and_then(Value::as_map).is_some_and(|map| !map.is_empty());

    // Only a struct can be atomic as an item of a list or a value of a map.
    let needs_struct = has_properties || is_embedded || is_atomic(schema);
    if !needs_struct && let Some(value) = additional_properties_type(schema, metadata, unknown, false) {
        return Type::Map(Arc::new(MapType { value }));
    }
    Type::Struct(Arc::new(struct_of(schema, metadata, is_embedded, unknown)))
}

fn is_atomic(schema: &Value) -> bool {
    schema.text_at(&["x-kubernetes-map-type"]) == "atomic"
}

fn list_marker(schema: &Value) -> ListMarker {
    match schema.text_at(&["x-kubernetes-list-type"]) {
        "set" => ListMarker::Set,
        "map" => {
            let keys = schema.get("x-kubernetes-list-map-keys").and_then(Value::as_list);
            ListMarker::Map(keys.into_iter().flatten().filter_map(Value::as_str).map(Str::from).collect())
        }
        "atomic" => ListMarker::Atomic,
        _ => ListMarker::Unset,
    }
}

fn is_set(schema: &Value, extension: &str) -> bool {
    schema.get(extension).and_then(Value::as_bool) == Some(true)
}
