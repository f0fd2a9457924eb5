//! OpenAPI v3: a document for each group version, small ones for paths without one, and the index of them all.

use super::definition::{Definitions, Dialect, kind_value};
use super::document::{Object, single, texts};
use super::operation::{self, Method, Model, Operation, Parameter, has};
use super::{Api, resource, server};
use pintle_meta::value::to_json;
use pintle_meta::{GroupVersion, Map, Str, Value};
use std::collections::{BTreeMap, BTreeSet};

/// Title and version of the documents of custom resources.
const CUSTOM: (&str, &str) = ("Kubernetes CRD Swagger", "v0.1.0");

/// Names of all documents, sorted: `api/v1`, `apis/apps`, `apis/apps/v1`, `version`...
pub fn names(api: &Api<'_>) -> BTreeSet<String> {
    let fixed = [".well-known/openid-configuration", "api", "apis", "openid/v1/jwks", "version"];
    let mut names: BTreeSet<String> = fixed.into_iter().map(str::to_owned).collect();
    for group_version in served(api) {
        if !group_version.group.is_empty() && !is_custom(api, &group_version.group) {
            names.insert(format!("apis/{}", group_version.group));
        }
        names.insert(server::root(&group_version).trim_matches('/').to_owned());
    }
    names
}

/// Document with this name.
pub fn document(api: &Api<'_>, name: &str) -> Option<Value> {
    let group_version =
        served(api).into_iter().find(|candidate| server::root(candidate).trim_matches('/') == name);
    let operations = match (&group_version, name) {
        (Some(group_version), _) => of_group_version(api, group_version),
        (None, ".well-known/openid-configuration") => vec![server::issuer()],
        (None, "openid/v1/jwks") => vec![server::keys()],
        (None, "version") => vec![server::version()],
        (None, "api") => vec![server::core_versions()],
        (None, "apis") => vec![server::groups()],
        (None, other) => {
            let group = other.strip_prefix("apis/")?;
            if !served(api).iter().any(|candidate| candidate.group == group) || is_custom(api, group) {
                return None;
            }
            vec![server::group(group)]
        }
    };
    Some(write(api, group_version.as_ref(), operations))
}

/// Group versions with served resources, sorted.
pub(super) fn served(api: &Api<'_>) -> BTreeSet<GroupVersion> {
    let versions = api.resources.iter().flat_map(|resource| &resource.versions);
    versions.filter(|version| version.served).map(|version| version.group_version()).collect()
}

/// Whether all resources of a group are custom. The document of such a group has no other paths.
pub(super) fn is_custom(api: &Api<'_>, group: &str) -> bool {
    let mut versions = api
        .resources
        .iter()
        .filter(|resource| resource.group == group)
        .flat_map(|resource| &resource.versions);
    versions.all(|version| api.types.custom(&version.schema.openapi_name))
}

/// Operations of a group version.
pub(super) fn of_group_version(api: &Api<'_>, group_version: &GroupVersion) -> Vec<Operation> {
    let mut operations = Vec::new();
    if !is_custom(api, &group_version.group) {
        operations.push(server::resources(group_version));
    }

    for resource in api.resources.iter().filter(|resource| resource.group == group_version.group) {
        if let Some(version) = resource.version(&group_version.version).filter(|version| version.served) {
            operations.extend(resource::operations(api.types, resource, version));
        }
    }
    operations
}

/// Operations by path, sorted.
pub(super) fn by_path(operations: Vec<Operation>) -> BTreeMap<String, Vec<Operation>> {
    let mut paths: BTreeMap<String, Vec<Operation>> = BTreeMap::new();
    for operation in operations {
        paths.entry(operation.path.clone()).or_default().push(operation);
    }
    paths
}

fn write(api: &Api<'_>, about: Option<&GroupVersion>, operations: Vec<Operation>) -> Value {
    let mut definitions = Definitions::new(api.types, Dialect::V3, about);
    let paths: Map = by_path(operations)
        .into_iter()
        .map(|(path, operations)| (Str::from(path), path_item(&mut definitions, &operations)))
        .collect();

    let mut components = Object::new();
    components.set_unless_empty("schemas", Value::Map(definitions.finish()));
    let is_custom_group = about.is_some_and(|about| is_custom(api, &about.group));
    if !is_custom_group {
        components.set("securitySchemes", single("BearerToken", bearer_token_scheme()));
    }

    let (title, version) = if is_custom_group { CUSTOM } else { ("Kubernetes", api.version) };
    Value::from([
        ("openapi", "3.0.0".into()),
        ("info", Value::from([("title", title.into()), ("version", version.into())])),
        ("paths", Value::Map(paths)),
        ("components", components.finish()),
    ])
}

fn bearer_token_scheme() -> Value {
    Value::from([
        ("type", "apiKey".into()),
        ("description", "Bearer Token authentication".into()),
        ("name", "authorization".into()),
        ("in", "header".into()),
    ])
}

fn path_item(definitions: &mut Definitions<'_>, operations: &[Operation]) -> Value {
    let common = operation::common(operations);
    let mut item = Object::new();
    for method in Method::ALL {
        if let Some(operation) = operations.iter().find(|operation| operation.method == method) {
            item.set(method.key(), operation_object(definitions, operation, &common));
        }
    }

    item.set_unless_empty("parameters", common.iter().map(parameter_object).collect());
    item.finish()
}

fn operation_object(definitions: &mut Definitions<'_>, operation: &Operation, common: &[Parameter]) -> Value {
    let mut object = Object::new();
    object.set("tags", texts([operation.tag.as_str()]));
    object.describe(Some(&operation.description));
    object.set("operationId", operation.id.as_str());

    let specific = operation.parameters.iter().filter(|parameter| !has(common, parameter));
    object.set_unless_empty("parameters", specific.map(parameter_object).collect());

    if let Some(body) = &operation.body {
        definitions.require(&body.definition);
        let schema = single("$ref", Dialect::V3.reference(&body.definition));
        let mut request = Object::new();
        request.set("content", content(operation.consumes, &schema));
        if body.required {
            request.set("required", true);
        }
        object.set("requestBody", request.finish());
    }

    object.set("responses", responses(definitions, operation));
    object.set_some("x-kubernetes-action", operation.action.map(Value::from));
    object.set_some("x-kubernetes-group-version-kind", operation.kind.as_ref().map(kind_value));
    object.finish()
}

fn parameter_object(parameter: &Parameter) -> Value {
    let mut object = Object::new();
    object.set("name", parameter.name.clone());
    object.set("in", parameter.location.as_str());
    object.describe(Some(&parameter.description));
    if parameter.location == operation::ParameterLocation::Path {
        object.set("required", true);
    }
    object.set("schema", Value::from([("type", parameter.ty.into()), ("uniqueItems", true.into())]));
    object.finish()
}

fn responses(definitions: &mut Definitions<'_>, operation: &Operation) -> Value {
    let mut responses = Object::new();
    for (status, model) in &operation.responses {
        let (code, phrase) = status.code_and_phrase();
        let schema = match model {
            Model::Text => single("type", "string"),
            Model::Definition(name) => {
                definitions.require(name);
                single("$ref", Dialect::V3.reference(name))
            }
        };
        let content = content(operation.produces, &schema);
        responses.set(code, Value::from([("description", phrase.into()), ("content", content)]));
    }

    responses.set("401", single("description", "Unauthorized"));
    responses.finish()
}

/// The same schema for each media type, sorted.
fn content(media_types: &[&str], schema: &Value) -> Value {
    let media_type = single("schema", schema.clone());
    let mut content: Map = media_types.iter().map(|media| (Str::from(*media), media_type.clone())).collect();
    content.sort();
    Value::Map(content)
}

/// The document at `/openapi/v3`: where each document is, with the hash of its content.
///
/// `documents` are names with hashes, sorted by name. The protobuf form of a document has the same hash.
pub fn v3_index<'a>(documents: impl IntoIterator<Item = (&'a str, &'a str)>) -> Vec<u8> {
    let entry =
        |(name, hash)| (Str::from(name), Value::from([("serverRelativeURL", v3_address(name, hash).into())]));
    let mut paths: Map = documents.into_iter().map(entry).collect();
    paths.sort();
    to_json(&Value::from([("paths", Value::Map(paths))]))
}

/// Immutable URL of a document: `/openapi/v3/apis/apps/v1?hash=...`
pub fn v3_address(name: &str, hash: &str) -> String {
    format!("/openapi/v3/{name}?hash={hash}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn index_has_urls_of_documents() {
        let index = String::from_utf8(v3_index([("api/v1", "AB"), ("apis", "CD")])).unwrap();
        let expected = concat!(
            r#"{"paths":{"api/v1":{"serverRelativeURL":"/openapi/v3/api/v1?hash=AB"},"#,
            r#""apis":{"serverRelativeURL":"/openapi/v3/apis?hash=CD"}}}"#
        );
        assert_eq!(index, expected);
    }
}
