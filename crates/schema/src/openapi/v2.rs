//! OpenAPI v2: one document for the whole API, with shared parameters.

use super::Api;
use super::definition::{Definitions, Dialect, kind_value};
use super::document::{Object, single, texts};
use super::operation::{self, Body, Method, Model, Operation, Parameter, ParameterLocation, has};
use super::shared::Shared;
use super::{server, v3};
use pintle_meta::{List, Map, Str, Value};

/// Document of the whole API.
pub fn document(api: &Api<'_>) -> Value {
    let mut operations =
        vec![server::issuer(), server::keys(), server::version(), server::core_versions(), server::groups()];
    let mut groups = Vec::new();
    for group_version in v3::served(api) {
        operations.extend(v3::of_group_version(api, &group_version));
        let has_group_path = !group_version.group.is_empty() && !v3::is_custom(api, &group_version.group);
        if has_group_path && !groups.contains(&group_version.group) {
            operations.push(server::group(&group_version.group));
            groups.push(group_version.group);
        }
    }

    let mut writer =
        Writer { definitions: Definitions::new(api.types, Dialect::V2, None), shared: Shared::default() };
    let paths: Map = v3::by_path(operations)
        .into_iter()
        .map(|(path, operations)| (Str::from(path), writer.item(&operations)))
        .collect();

    let token = Value::from([
        ("description", "Bearer Token authentication".into()),
        ("type", "apiKey".into()),
        ("name", "authorization".into()),
        ("in", "header".into()),
    ]);
    let security = single("BearerToken", Value::List(List::new()));

    Value::from([
        ("swagger", "2.0".into()),
        ("info", Value::from([("title", "Kubernetes".into()), ("version", api.version.into())])),
        ("paths", Value::Map(paths)),
        ("definitions", Value::Map(writer.definitions.finish())),
        ("parameters", Value::Map(writer.shared.finish())),
        ("securityDefinitions", single("BearerToken", token)),
        ("security", [security].into_iter().collect()),
    ])
}

struct Writer<'a> {
    definitions: Definitions<'a>,
    shared: Shared,
}

impl Writer<'_> {
    fn item(&mut self, operations: &[Operation]) -> Value {
        let common = operation::common(operations);
        let mut item = Object::new();
        for method in Method::ALL {
            if let Some(operation) = operations.iter().find(|operation| operation.method == method) {
                item.set(method.key(), self.operation(operation, &common));
            }
        }

        let common: Value =
            common.iter().map(|parameter| self.shared.reference(parameter_object(parameter))).collect();
        item.set_unless_empty("parameters", common);
        item.finish()
    }

    fn operation(&mut self, operation: &Operation, common: &[Parameter]) -> Value {
        let mut object = Object::new();
        object.describe(Some(&operation.description));
        object.set_unless_empty("consumes", texts(operation.consumes.iter().copied()));
        object.set("produces", texts(operation.produces.iter().copied()));
        object.set("schemes", texts(["https"]));
        object.set("tags", texts([operation.tag.as_str()]));
        object.set("operationId", operation.id.as_str());
        object.set_unless_empty("parameters", self.parameters(operation, common));
        object.set("responses", self.responses(operation));
        object.set_some("x-kubernetes-action", operation.action.map(Value::from));
        object.set_some("x-kubernetes-group-version-kind", operation.kind.as_ref().map(kind_value));
        object.finish()
    }

    /// Parameters of an operation, sorted by name; the body is one of them.
    fn parameters(&mut self, operation: &Operation, common: &[Parameter]) -> Value {
        let mut parameters: Vec<(Str, Value)> = operation
            .parameters
            .iter()
            .filter(|parameter| !has(common, parameter))
            .map(|parameter| (parameter.name.clone(), parameter_object(parameter)))
            .collect();
        if let Some(body) = &operation.body {
            self.definitions.require(&body.definition);
            let index = parameters.partition_point(|(name, _)| name.as_str() < "body");
            parameters.insert(index, (Str::from("body"), body_parameter(body)));
        }

        parameters.into_iter().map(|(_, parameter)| self.shared.reference(parameter)).collect()
    }

    fn responses(&mut self, operation: &Operation) -> Value {
        let mut responses = Object::new();
        for (status, model) in &operation.responses {
            let (code, phrase) = status.code_and_phrase();
            let schema = match model {
                Model::Text => single("type", "string"),
                Model::Definition(name) => {
                    self.definitions.require(name);
                    single("$ref", Dialect::V2.reference(name))
                }
            };
            responses.set(code, Value::from([("description", phrase.into()), ("schema", schema)]));
        }

        responses.set("401", single("description", "Unauthorized"));
        responses.finish()
    }
}

fn parameter_object(parameter: &Parameter) -> Value {
    let mut object = Object::new();
    object.set("uniqueItems", true);
    object.set("type", parameter.ty);
    object.describe(Some(&parameter.description));
    object.set("name", parameter.name.clone());
    object.set("in", parameter.location.as_str());
    if parameter.location == ParameterLocation::Path {
        object.set("required", true);
    }
    object.finish()
}

fn body_parameter(body: &Body) -> Value {
    let mut object = Object::new();
    object.set("name", "body");
    object.set("in", "body");
    if body.required {
        object.set("required", true);
    }
    object.set("schema", single("$ref", Dialect::V2.reference(&body.definition)));
    object.finish()
}
