//! OpenAPI v2: one document for the whole API, with shared parameters.

use super::definition::{Definitions, Dialect, kind_value};
use super::document::{Object, single, texts};
use super::operation::{self, Body, Method, Model, Operation, Parameter, ParameterLocation, has};
use super::{Api, server, v3};
use pintle_meta::value::to_json;
use pintle_meta::{GroupVersion, List, Map, Str, Value, base64};
use std::collections::{BTreeMap, HashMap};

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
    write(api, operations)
}

/// Document with only the paths of one group version.
pub fn group_version(api: &Api<'_>, group_version: &GroupVersion) -> Value {
    write(api, v3::of_group_version(api, group_version))
}

fn write(api: &Api<'_>, operations: Vec<Operation>) -> Value {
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

/// Shared parameters of OpenAPI v2. The name of each has a hash of its JSON, as in kube-apiserver, so that the
/// documents of several servers can be merged.
#[derive(Default)]
struct Shared {
    by_name: BTreeMap<Str, Value>,
    by_json: HashMap<Vec<u8>, Value>,
}

impl Shared {
    /// Reference to `parameter`, or the parameter itself if it is not shared.
    fn reference(&mut self, parameter: Value) -> Value {
        if is_inlined(&parameter) {
            return parameter;
        }

        let json = to_json(&parameter);
        if let Some(reference) = self.by_json.get(&json) {
            return reference.clone();
        }

        let base_name = parameter.text_at(&["name"]);
        let mut name = format!("{base_name}-{}", hash(&json));
        let mut suffix = 0;
        while self.by_name.contains_key(name.as_str()) {
            suffix += 1;
            name = format!("{base_name}-{suffix}");
        }

        let reference = single("$ref", format!("#/parameters/{name}"));
        self.by_json.insert(json, reference.clone());
        self.by_name.insert(Str::from(name), parameter);
        reference
    }

    /// All shared parameters, sorted by name.
    fn finish(self) -> Map {
        self.by_name.into_iter().collect()
    }
}

/// Names and bodies are specific to a kind. Older clients look for `dryRun` and `fieldValidation` in the operation to
/// detect features of the server.
fn is_inlined(parameter: &Value) -> bool {
    match (parameter.text_at(&["in"]), parameter.text_at(&["name"])) {
        (_, "name") | ("query", "dryRun" | "fieldValidation") => true,
        ("body", _) => {
            !parameter.text_at(&["schema", "$ref"]).starts_with("#/definitions/io.k8s.apimachinery")
        }
        _ => false,
    }
}

/// Six bytes of FNV-1 in URL-safe base64.
fn hash(json: &[u8]) -> String {
    let offset: u64 = 0xcbf2_9ce4_8422_2325;
    let hash =
        json.iter().fold(offset, |hash, byte| hash.wrapping_mul(0x0000_0100_0000_01b3) ^ u64::from(*byte));
    base64::encode(&hash.to_be_bytes()[..6]).replace('+', "-").replace('/', "_")
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::parse;

    #[test]
    fn hashes_match_kube_apiserver() {
        let body = |rest: &str| {
            format!(
                r##"{{"name":"body","in":"body",{rest}"schema":{{"$ref":"#/definitions/io.k8s.apimachinery.pkg.apis.meta.v1."##
            )
        };

        let check = |json: String, expected: &str| {
            let mut shared = Shared::default();
            let reference = shared.reference(parse(json.as_bytes()).unwrap());
            assert_eq!(reference.text_at(&["$ref"]), expected);
            assert_eq!(shared.finish().len(), 1);
        };

        check(body("") + r#"DeleteOptions"}}"#, "#/parameters/body-2Y1dVQaQ");
        check(body(r#""required":true,"#) + r#"Patch"}}"#, "#/parameters/body-78PwaGsr");
    }
}
