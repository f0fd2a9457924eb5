//! OpenAPI definitions: schemas of types, and of the types that they refer to.
//!
//! Version 2 has no defaults and allows other keywords next to `$ref`; version 3 wraps `$ref` in `allOf` instead.

use super::Types;
use super::document::Object;
use super::field;
use crate::types::{Special, Struct};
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
        if let Some(ready) = self.types.ready(name, self.dialect == Dialect::V3) {
            self.enqueue(Str::from(name), Shape::Ready(ready));
        } else if let Some(ty) = self.types.definition(name) {
            self.require_struct(ty);
        }
    }

    /// Adds the definition of a struct.
    pub(super) fn require_struct(&mut self, ty: &Arc<Struct>) {
        self.enqueue(ty.openapi_name.clone(), Shape::Struct(Arc::clone(ty)));
    }

    /// Adds the definition of a type that marshals itself, and returns its name.
    pub(super) fn require_special(&mut self, special: Special, owner: &Struct) -> Str {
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

        let mut properties: Vec<(Str, Value)> = ty
            .fields()
            .iter()
            .map(|field| (field.name.clone(), field::field_schema(self, ty, field)))
            .collect();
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
