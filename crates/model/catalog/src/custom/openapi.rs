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

/// Built-in types, and those of a custom resource. The definition of its objects is only a stand-in for
/// [`published_definition`], so that no schema is read.
#[derive(Debug)]
pub struct WithCustom<'a> {
    built_in: &'a OpenApiTypes,
    /// Versions by the names of their definitions.
    objects: HashMap<Str, (&'a Resource, &'a Version)>,
    lists: HashMap<Str, (&'a Resource, &'a Version)>,
}

impl<'a> WithCustom<'a> {
    /// The `built_in` types, and those of the custom `resource`.
    pub fn new(built_in: &'a OpenApiTypes, resource: &'a Resource) -> WithCustom<'a> {
        let mut objects = HashMap::new();
        let mut lists = HashMap::new();
        for version in &resource.versions {
            let [object, list] = definition_names(resource, version);
            objects.insert(object, (resource, version));
            lists.insert(list, (resource, version));
        }

        WithCustom { built_in, objects, lists }
    }
}

/// Names of the definitions of an object and of a list.
pub fn definition_names(resource: &Resource, version: &Version) -> [Str; 2] {
    let name = &version.schema.openapi_name;
    let package = name.rsplit_once('.').map_or("", |(package, _)| package);
    [name.clone(), format!("{package}.{}", resource.names.list_kind).into()]
}

/// Definition of the objects of a version, for OpenAPI version 3 or 2. This reads the CRD.
pub fn published_definition(
    built_in: &OpenApiTypes,
    resource: &Resource,
    version: &Version,
    version_3: bool,
) -> Value {
    custom_kind(built_in, resource, version, schema(version)).object(version_3)
}

fn custom_kind<'a>(
    built_in: &'a OpenApiTypes,
    resource: &'a Resource,
    version: &'a Version,
    schema: Value,
) -> CustomKind<'a> {
    let text = |member| built_in.describe(TYPE_META, Some(member)).unwrap_or_default();
    CustomKind {
        kind: &version.kind,
        list_kind: &resource.names.list_kind,
        plural: &resource.names.plural,
        definition: &version.schema.openapi_name,
        schema,
        keeps_unknown: version.schema.open().is_some_and(|open| open.keeps_unknown()),
        selectable_fields: selectable_fields(version).collect(),
        type_meta: [text("apiVersion"), text("kind")],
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

/// Everything of a version on which its OpenAPI document depends, in JSON. Of its schema, that is the fingerprint.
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
        ("schema", version.schema.open().map_or(0, |open| open.fingerprint().cast_signed()).into()),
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
        let stand_in = || Value::from([("type", "object".into())]);
        if let Some((resource, version)) = self.objects.get(definition) {
            return Some(custom_kind(self.built_in, resource, version, stand_in()).object(version_3));
        }
        let (resource, version) = self.lists.get(definition)?;
        Some(custom_kind(self.built_in, resource, version, stand_in()).list(version_3))
    }
}
