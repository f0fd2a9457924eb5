//! OpenAPI definitions: schemas of types, and of the types that they refer to.
//!
//! Version 2 has no defaults and allows other keywords next to `$ref`; version 3 wraps `$ref` in `allOf` instead.

use super::Types;
use super::document::{Object, single};
use crate::types::{Field, IntType, ListMarker, MapMarker, Special, Struct, Type};
use pintle_meta::{GroupVersion, GroupVersionKind, Map, Str, Value};
use std::collections::BTreeMap;
use std::sync::Arc;

/// OpenAPI version.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Dialect {
    V2,
    V3,
}

/// Definitions that operations or other definitions refer to.
pub(super) struct Definitions<'a> {
    pub(super) types: &'a dyn Types,
    pub(super) dialect: Dialect,
    /// Group version of the document, if it has only one.
    pub(super) about: Option<&'a GroupVersion>,
    schemas: BTreeMap<Str, Value>,
    pending: Vec<(Str, Shape)>,
}

/// Source of a definition.
enum Shape {
    Struct(Arc<Struct>),
    Special(Special),
    Ready(Value),
}

impl Dialect {
    /// `$ref` to the definition with this name.
    pub(super) fn reference(self, name: &str) -> Value {
        let name = name.replace('~', "~0").replace('/', "~1");
        Value::from(match self {
            Dialect::V2 => format!("#/definitions/{name}"),
            Dialect::V3 => format!("#/components/schemas/{name}"),
        })
    }
}

impl<'a> Definitions<'a> {
    pub(super) fn new(
        types: &'a dyn Types,
        dialect: Dialect,
        about: Option<&'a GroupVersion>,
    ) -> Definitions<'a> {
        Definitions { types, dialect, about, schemas: BTreeMap::new(), pending: Vec::new() }
    }

    /// Adds a definition by name. Unknown names are ignored.
    pub(super) fn require(&mut self, name: &str) {
        // Each operation of a resource requires its type.
        if self.schemas.contains_key(name) {
            return;
        }

        if let Some(ready) = self.types.ready(name, self.dialect == Dialect::V3) {
            self.enqueue(Str::from(name), Shape::Ready(ready));
        } else if let Some(ty) = self.types.definition(name) {
            self.require_struct(ty);
        }
    }

    /// Adds the definition of a struct.
    fn require_struct(&mut self, ty: &Arc<Struct>) {
        self.enqueue(ty.openapi_name.clone(), Shape::Struct(Arc::clone(ty)));
    }

    /// Adds the definition of a type that marshals itself, and returns its name.
    fn require_special(&mut self, special: Special, owner: &Struct) -> Str {
        let name = special_name(special, owner);
        self.enqueue(name.clone(), Shape::Special(special));
        name
    }

    /// All added definitions and those they refer to, sorted by name.
    pub(super) fn finish(mut self) -> Map {
        while let Some((name, shape)) = self.pending.pop() {
            let schema = match shape {
                Shape::Struct(ty) => self.of_struct(&ty),
                Shape::Special(special) => self.of_special(&name, special),
                Shape::Ready(schema) => {
                    self.require_references(&schema);
                    schema
                }
            };
            self.schemas.insert(name, schema);
        }
        self.schemas.into_iter().collect()
    }

    fn enqueue(&mut self, name: Str, shape: Shape) {
        if !self.schemas.contains_key(&name) {
            // The placeholder keeps a recursive type from being enqueued again.
            self.schemas.insert(name.clone(), Value::Null);
            self.pending.push((name, shape));
        }
    }

    fn of_struct(&mut self, ty: &Arc<Struct>) -> Value {
        let mut schema = Object::new();
        schema.describe(self.types.describe(&ty.openapi_name, None));
        schema.set("type", "object");

        let required: Value = ty
            .fields()
            .iter()
            .filter(|field| field.required)
            .map(|field| field.name.clone().into())
            .collect();
        schema.set_unless_empty("required", required);

        let mut properties: Vec<(Str, Value)> =
            ty.fields().iter().map(|field| (field.name.clone(), field_schema(self, ty, field))).collect();
        properties.sort_by(|a, b| a.0.cmp(&b.0));
        let properties: Map = properties.into_iter().collect();
        schema.set_unless_empty("properties", Value::Map(properties));

        schema.set_unless_empty("x-kubernetes-group-version-kind", self.kinds(&ty.openapi_name));
        if ty.atomic {
            schema.set("x-kubernetes-map-type", "atomic");
        }
        schema.set_some("x-kubernetes-unions", self.types.unions(&ty.openapi_name));
        schema.finish()
    }

    fn of_special(&self, name: &str, special: Special) -> Value {
        let mut schema = Object::new();
        schema.describe(self.types.describe(name, None));

        let one_of = |types: [&str; 2]| -> Value {
            types.into_iter().map(|ty| Value::from([("type", ty.into())])).collect()
        };

        match (special, self.dialect) {
            (Special::Time | Special::MicroTime, _) => {
                schema.set("type", "string");
                schema.set("format", "date-time");
            }
            (Special::Duration, _) | (Special::Quantity, Dialect::V2) => schema.set("type", "string"),
            (Special::Quantity, Dialect::V3) => schema.set("oneOf", one_of(["string", "number"])),
            (Special::IntOrString, Dialect::V2) => {
                schema.set("type", "string");
                schema.set("format", "int-or-string");
            }
            (Special::IntOrString, Dialect::V3) => {
                schema.set("format", "int-or-string");
                schema.set("oneOf", one_of(["integer", "string"]));
            }
            (Special::RawExtension | Special::FieldsV1, _) => schema.set("type", "object"),
            // Any JSON value, so the schema is empty.
            (
                Special::Json | Special::SchemaOrArray | Special::SchemaOrBool | Special::SchemaOrStrings,
                _,
            ) => {}
        }
        schema.finish()
    }

    /// Value of `x-kubernetes-group-version-kind`. Types that each group version registers, such as options and watch
    /// events, have all their kinds.
    fn kinds(&self, name: &str) -> Value {
        let kinds = self.types.kinds_of(name);
        let is_relevant = |kind: &&GroupVersionKind| match self.about {
            Some(about) if kinds.len() > 1 => {
                (kind.group.is_empty() && kind.version == "v1") || kind.group_version() == *about
            }
            _ => true,
        };

        kinds.iter().filter(is_relevant).map(kind_value).collect()
    }

    /// Adds the definitions that a schema refers to.
    fn require_references(&mut self, schema: &Value) {
        match schema {
            Value::Map(map) => {
                let reference = map.get("$ref").and_then(Value::as_str);
                if let Some(name) = reference.and_then(|reference| reference.rsplit('/').next()) {
                    self.require(&name.replace("~1", "/").replace("~0", "~"));
                }
                for value in map.values() {
                    self.require_references(value);
                }
            }
            Value::List(items) => {
                for item in items {
                    self.require_references(item);
                }
            }
            _ => {}
        }
    }
}

/// `{"group": ..., "kind": ..., "version": ...}`
pub(super) fn kind_value(kind: &GroupVersionKind) -> Value {
    Value::from([
        ("group", kind.group.clone().into()),
        ("kind", kind.kind.clone().into()),
        ("version", kind.version.clone().into()),
    ])
}

/// Types of apimachinery have one definition; those of CRD schemas are in the package of the struct that uses them.
fn special_name(special: Special, owner: &Struct) -> Str {
    let in_owner_package = |name: &str| {
        let package = owner.openapi_name.rsplit_once('.').map_or("", |(package, _)| package);
        Str::from(format!("{package}.{name}"))
    };

    match special {
        Special::Time => "io.k8s.apimachinery.pkg.apis.meta.v1.Time".into(),
        Special::MicroTime => "io.k8s.apimachinery.pkg.apis.meta.v1.MicroTime".into(),
        Special::Duration => "io.k8s.apimachinery.pkg.apis.meta.v1.Duration".into(),
        Special::FieldsV1 => "io.k8s.apimachinery.pkg.apis.meta.v1.FieldsV1".into(),
        Special::Quantity => "io.k8s.apimachinery.pkg.api.resource.Quantity".into(),
        Special::IntOrString => "io.k8s.apimachinery.pkg.util.intstr.IntOrString".into(),
        Special::RawExtension => "io.k8s.apimachinery.pkg.runtime.RawExtension".into(),
        Special::Json => in_owner_package("JSON"),
        Special::SchemaOrArray => in_owner_package("JSONSchemaPropsOrArray"),
        Special::SchemaOrBool => in_owner_package("JSONSchemaPropsOrBool"),
        Special::SchemaOrStrings => in_owner_package("JSONSchemaPropsOrStringArray"),
    }
}

/// Schema of a field of `owner`. Definitions that it refers to are added to `definitions`.
fn field_schema(definitions: &mut Definitions<'_>, owner: &Struct, field: &Field) -> Value {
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
