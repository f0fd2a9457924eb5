//! OpenAPI definitions of custom resources. Schemas are read when a document is made.

use crate::OpenApiTypes;
use pintle_meta::value::to_json;
use pintle_meta::{GroupVersionKind, Str, Value};
use pintle_schema::openapi::{CustomKind, Types};
use pintle_schema::resource::Version;
use pintle_schema::structural::Structural;
use pintle_schema::{Resource, Struct};
use std::collections::HashMap;
use std::sync::Arc;

/// Definition whose members `apiVersion` and `kind` have the descriptions of all types.
const TYPE_META: &str = "io.k8s.apimachinery.pkg.apis.meta.v1.DeleteOptions";

/// Built-in types, and those of a custom resource.
#[derive(Debug)]
pub struct WithCustom<'a> {
    built_in: &'a OpenApiTypes,
    /// Versions by the names of their definitions.
    objects: HashMap<Str, (&'a Resource, &'a Version)>,
    lists: HashMap<String, (&'a Resource, &'a Version)>,
}

impl<'a> WithCustom<'a> {
    /// The `built_in` types, and those of the custom `resource`.
    pub fn new(built_in: &'a OpenApiTypes, resource: &'a Resource) -> WithCustom<'a> {
        let mut objects = HashMap::new();
        let mut lists = HashMap::new();
        for version in &resource.versions {
            let name = &version.schema.openapi_name;
            let package = name.rsplit_once('.').map_or("", |(package, _)| package);
            lists.insert(format!("{package}.{}", resource.names.list_kind), (resource, version));
            objects.insert(name.clone(), (resource, version));
        }

        WithCustom { built_in, objects, lists }
    }

    fn kind(&self, resource: &'a Resource, version: &'a Version) -> CustomKind<'_> {
        let text = |member| self.built_in.describe(TYPE_META, Some(member)).unwrap_or_default();
        CustomKind {
            kind: &version.kind,
            list_kind: &resource.names.list_kind,
            plural: &resource.names.plural,
            definition: &version.schema.openapi_name,
            schema: schema(version),
            keeps_unknown: version.schema.open().is_some_and(|open| open.keeps_unknown()),
            selectable_fields: selectable_fields(version).collect(),
            type_meta: [text("apiVersion"), text("kind")],
        }
    }
}

/// Schema to publish; null if it is not structural, which old CRDs allow.
fn schema(version: &Version) -> Value {
    let Some(open) = version.schema.open() else { return Value::Null };
    let schema = open.document();
    if open.keeps_unknown() && Structural::compile(&schema).is_err() { Value::Null } else { schema }
}

fn selectable_fields(version: &Version) -> impl Iterator<Item = &str> {
    let fields = version.selectable_fields.iter().map(|field| field.label.as_str());
    fields.filter(|label| !label.starts_with("metadata."))
}

/// Everything on which the OpenAPI document of a version depends, in JSON.
pub fn published(resource: &Resource, version: &Version) -> Vec<u8> {
    let names = [&resource.names.plural, &resource.names.kind, &resource.names.list_kind];
    let texts = names.into_iter().chain([&version.name, &resource.group]).map(|text| text.clone().into());
    let subresources = version.subresources.iter().map(|sub| sub.name.clone().into());
    to_json(&Value::from([
        ("names", texts.collect()),
        ("scope", format!("{:?}", resource.scope).into()),
        ("subresources", subresources.collect()),
        ("selectableFields", selectable_fields(version).map(Value::from).collect()),
        ("keepsUnknown", version.schema.open().is_some_and(|open| open.keeps_unknown()).into()),
        ("schema", schema(version)),
    ]))
}

impl Types for WithCustom<'_> {
    fn definition(&self, name: &str) -> Option<&Arc<Struct>> {
        self.built_in.definition(name)
    }

    fn kind(&self, kind: &GroupVersionKind) -> Option<&Arc<Struct>> {
        Types::kind(self.built_in, kind)
    }

    fn kinds_of(&self, definition: &str) -> Vec<GroupVersionKind> {
        self.built_in.kinds_of(definition)
    }

    fn unions(&self, definition: &str) -> Option<Value> {
        self.built_in.unions(definition)
    }

    fn describe(&self, definition: &str, field: Option<&str>) -> Option<&str> {
        self.built_in.describe(definition, field)
    }

    fn describe_value(&self, go_type: &str, value: &str) -> Option<&str> {
        self.built_in.describe_value(go_type, value)
    }

    fn custom(&self, definition: &str) -> bool {
        self.objects.contains_key(definition)
    }

    fn ready(&self, definition: &str, version_3: bool) -> Option<Value> {
        if let Some((resource, version)) = self.objects.get(definition) {
            return Some(self.kind(resource, version).object(version_3));
        }
        let (resource, version) = self.lists.get(definition)?;
        Some(self.kind(resource, version).list(version_3))
    }
}
