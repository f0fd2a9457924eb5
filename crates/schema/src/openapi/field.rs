//! Schemas of struct fields.

use super::Types;
use super::definition::{Definitions, Dialect};
use super::document::{Object, single};
use crate::types::{Field, IntType, ListMarker, MapMarker, Struct, Type};
use pintle_meta::Value;

/// Schema of a field of `owner`. Definitions that it refers to are added to `definitions`.
pub(super) fn field_schema(definitions: &mut Definitions<'_>, owner: &Struct, field: &Field) -> Value {
    let mut schema = Object::new();
    schema.describe(Some(&description(definitions.types, owner, field)));

    let allowed: Value = field.allowed.iter().map(|value| Value::from(value.clone())).collect();
    let keywords = TypeKeywords::of(definitions, owner, &field.ty, &allowed);
    schema.set_some("type", keywords.ty.map(Value::from));
    schema.set_some("format", keywords.format.map(Value::from));
    if definitions.dialect == Dialect::V3 {
        schema.set_some("default", field.published_default());
    }
    schema.set_some("enum", keywords.allowed);
    schema.set_some("items", keywords.items);
    schema.set_some("additionalProperties", keywords.additional);

    let extensions = vendor_extensions(field);
    if let Some(reference) = keywords.reference {
        let is_only_keyword = schema.is_empty() && extensions.is_empty();
        // Version 3 allows no other keywords next to `$ref`.
        match definitions.dialect {
            Dialect::V3 if !is_only_keyword => {
                schema.set("allOf", [single("$ref", reference)].into_iter().collect::<Value>());
            }
            _ => schema.set("$ref", reference),
        }
    }

    for (key, value) in extensions {
        schema.set(key, value);
    }
    schema.finish()
}

/// Description of a field. That of an enum lists its values, which is where `kubectl explain` finds their meanings.
///
/// Upstream: kube-openapi's enumType.DescriptionLines
fn description(types: &dyn Types, owner: &Struct, field: &Field) -> String {
    let mut text = types.describe(&owner.openapi_name, Some(&field.name)).unwrap_or_default().to_owned();
    if field.allowed.is_empty() || !matches!(field.ty, Type::String) {
        return text;
    }

    if !text.is_empty() {
        text.push_str("\n\n");
    }
    text.push_str("Possible enum values:");
    for value in &field.allowed {
        text.push_str(&format!("\n - `\"{value}\"`"));
        if let Some(meaning) = types.describe_value(&field.go_type, value) {
            text.push(' ');
            text.push_str(meaning);
        }
    }
    text
}

/// Keywords that follow from a type alone.
#[derive(Default)]
struct TypeKeywords {
    ty: Option<&'static str>,
    format: Option<&'static str>,
    allowed: Option<Value>,
    items: Option<Value>,
    additional: Option<Value>,
    reference: Option<Value>,
}

impl TypeKeywords {
    /// `allowed` are the values of the text at the bottom of the type, below lists and maps.
    fn of(definitions: &mut Definitions<'_>, owner: &Struct, ty: &Type, allowed: &Value) -> TypeKeywords {
        let scalar = |ty, format| TypeKeywords { ty: Some(ty), format, ..TypeKeywords::default() };
        match ty {
            Type::Bool => scalar("boolean", None),
            Type::Int(width) => scalar("integer", Some(int_format(*width))),
            Type::Float => scalar("number", Some("double")),
            Type::String => {
                let allowed = if allowed.is_empty() { None } else { Some(allowed.clone()) };
                TypeKeywords { allowed, ..scalar("string", None) }
            }
            Type::Bytes => scalar("string", Some("byte")),
            Type::Special(special) => {
                let name = definitions.require_special(*special, owner);
                TypeKeywords {
                    reference: Some(definitions.dialect.reference(&name)),
                    ..TypeKeywords::default()
                }
            }
            Type::Struct(ty) => {
                definitions.require_struct(ty);
                TypeKeywords {
                    reference: Some(definitions.dialect.reference(&ty.openapi_name)),
                    ..TypeKeywords::default()
                }
            }
            Type::List(list) => {
                let item = TypeKeywords::of(definitions, owner, &list.item, allowed).schema();
                TypeKeywords { items: Some(item), ..scalar("array", None) }
            }
            Type::Map(map) => {
                let value = TypeKeywords::of(definitions, owner, &map.value, allowed).schema();
                TypeKeywords { additional: Some(value), ..scalar("object", None) }
            }
        }
    }

    fn schema(self) -> Value {
        let mut schema = Object::new();
        schema.set_some("type", self.ty.map(Value::from));
        schema.set_some("format", self.format.map(Value::from));
        schema.set_some("enum", self.allowed);
        schema.set_some("items", self.items);
        schema.set_some("additionalProperties", self.additional);
        schema.set_some("$ref", self.reference);
        schema.finish()
    }
}

fn int_format(width: IntType) -> &'static str {
    match width {
        IntType::U8 => "byte",
        IntType::I8 | IntType::I16 | IntType::I32 | IntType::U16 => "int32",
        IntType::I64 | IntType::U32 => "int64",
    }
}

/// Vendor extensions of a field, sorted by name.
fn vendor_extensions(field: &Field) -> Vec<(&'static str, Value)> {
    let mut extensions = Vec::new();
    if let Type::List(list) = &field.ty {
        match &list.list_marker {
            ListMarker::Unset => {}
            ListMarker::Atomic => extensions.push(("x-kubernetes-list-type", "atomic".into())),
            ListMarker::Set => extensions.push(("x-kubernetes-list-type", "set".into())),
            ListMarker::Map(keys) => {
                let keys = keys.iter().map(|key| Value::from(key.clone())).collect();
                extensions.push(("x-kubernetes-list-map-keys", keys));
                extensions.push(("x-kubernetes-list-type", "map".into()));
            }
        }
    }

    match field.map_marker {
        MapMarker::Unset => {}
        MapMarker::Atomic if matches!(field.ty, Type::Bytes) => {
            extensions.push(("x-kubernetes-list-type", "atomic".into()))
        }
        MapMarker::Atomic => extensions.push(("x-kubernetes-map-type", "atomic".into())),
        MapMarker::Granular => extensions.push(("x-kubernetes-map-type", "granular".into())),
    }

    let patch = &field.patch;
    if !patch.key.is_empty() {
        extensions.push(("x-kubernetes-patch-merge-key", patch.key.clone().into()));
    }
    let strategies = [(patch.merge, "merge"), (patch.replace, "replace"), (patch.retain_keys, "retainKeys")];
    let strategies: Vec<&str> =
        strategies.into_iter().filter(|(is_set, _)| *is_set).map(|(_, name)| name).collect();
    if !strategies.is_empty() {
        extensions.push(("x-kubernetes-patch-strategy", strategies.join(",").into()));
    }
    extensions
}
