//! Fetches the OpenAPI documents of an extension server. The last good ones stay while it fails.
//!
//! Upstream: aggregator.specAggregator.updateServiceLocked, aggregator.specProxier.updateAPIServiceSpecLocked

use super::Extension;
use crate::openapi::{ExtensionDocuments, FetchedDocument};
use bytes::Bytes;
use http::{HeaderValue, Method, StatusCode, header};
use pintle_identity::User;
use pintle_meta::value::{parse, to_json};
use pintle_meta::{Map, Value};
use std::cell::Cell;
use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(30);

/// The documents, each with the response that it was made of.
#[derive(Clone, Debug, Default)]
pub(super) struct OpenApi {
    documents: ExtensionDocuments,
    v2: Fetched,
    v3: Fetched,
    /// Whether the document of version 3 was converted from that of version 2.
    is_converted: bool,
    was_tried: bool,
}

#[derive(Clone, Debug, Default)]
struct Fetched {
    etag: Option<HeaderValue>,
    body: Bytes,
}

/// Outcome of a request for a document.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Outcome {
    Changed,
    /// It is the same as before, or can't be read.
    Unchanged,
    NotFound,
}

impl Extension {
    /// Its last good OpenAPI documents.
    pub fn documents(&self) -> ExtensionDocuments {
        self.state.read().openapi.documents.clone()
    }

    /// Whether its documents were requested once, with or without success.
    pub fn has_tried_documents(&self) -> bool {
        self.state.read().openapi.was_tried
    }

    /// Fetches the documents again. Returns whether one has changed.
    pub async fn refresh_documents(&self) -> bool {
        let mut known = self.state.read().openapi.clone();
        let v2_outcome = self.fetch_document("/openapi/v2", &mut known.v2).await;
        let v3_outcome = self.fetch_document(&format!("/openapi/v3{}", self.path()), &mut known.v3).await;

        let mut v2 = None;
        if v2_outcome == Outcome::Changed {
            let prefix = self.path();
            v2 = self.build(&known.v2, move |document| Some(part_below(document, &prefix))).await;
        }

        let mut v3 = None;
        let needs_conversion = v3_outcome == Outcome::NotFound
            && !known.v2.body.is_empty()
            && (v2_outcome == Outcome::Changed || !known.is_converted);
        if v3_outcome == Outcome::Changed {
            v3 = self.build(&known.v3, |document| Some(FetchedDocument::new(&document))).await;
            known.is_converted = false;
        } else if needs_conversion {
            v3 = self.build(&known.v2, |document| Some(FetchedDocument::new(&v3_of_v2(&document)?))).await;
            known.v3 = Fetched::default();
            known.is_converted = true;
        }

        let has_changed = v2.is_some() || v3.is_some();
        known.documents = ExtensionDocuments { v2: v2.or(known.documents.v2), v3: v3.or(known.documents.v3) };
        known.was_tried = true;
        self.state.write().openapi = known;
        has_changed
    }

    /// Replaces `last` if the document at `path` has changed.
    async fn fetch_document(&self, path: &str, last: &mut Fetched) -> Outcome {
        let user = User { name: "system:aggregator".to_owned(), ..User::default() };
        let error = match self.read(&user, Method::GET, path, last.etag.as_ref(), TIMEOUT).await {
            Ok(response) => match response.status() {
                StatusCode::NOT_FOUND => return Outcome::NotFound,
                StatusCode::NOT_MODIFIED => return Outcome::Unchanged,
                StatusCode::OK if *response.body() == last.body => return Outcome::Unchanged,
                StatusCode::OK => {
                    let etag = response.headers().get(header::ETAG).cloned();
                    *last = Fetched { etag, body: response.into_body() };
                    return Outcome::Changed;
                }
                other => format!("status {other}"),
            },
            Err(error) => error.to_string(),
        };

        tracing::info!(api_service = %self.name, path, error, "OpenAPI document not fetched; keeping the last one");
        Outcome::Unchanged
    }

    /// Parses a document and passes it to `convert`, on a blocking thread. `None` if it is invalid, or if
    /// `convert` finds it too large.
    async fn build<T: Send + Sync + 'static>(
        &self,
        fetched: &Fetched,
        convert: impl FnOnce(Value) -> Option<T> + Send + 'static,
    ) -> Option<Arc<T>> {
        let body = fetched.body.clone();
        let task = tokio::task::spawn_blocking(move || match parse(&body) {
            Ok(document) if document.get("paths").is_some() => {
                convert(document).ok_or("it would be too large in version 3")
            }
            _ => Err("it is no OpenAPI document in JSON"),
        });

        let error = match task.await {
            Ok(Ok(built)) => return Some(Arc::new(built)),
            Ok(Err(reason)) => reason.to_owned(),
            Err(error) => error.to_string(),
        };
        tracing::info!(api_service = %self.name, error, "OpenAPI document is invalid; keeping the last one");
        None
    }
}

/// Drops the paths that are not below `prefix`, and the definitions that only they use: a server must not
/// describe the APIs of others.
///
/// Upstream: aggregator.FilterSpecByPaths
fn part_below(mut document: Value, prefix: &str) -> Value {
    let used_before = used_definitions(&document);
    if let Some(Value::Map(paths)) = document.entry_at(&["paths"]) {
        paths.retain(|path, _| path.strip_prefix(prefix).is_some_and(|rest| rest.starts_with('/')));
    }

    let used = used_definitions(&document);
    if let Some(Value::Map(definitions)) = document.entry_at(&["definitions"]) {
        definitions.retain(|name, _| used.contains(name) || !used_before.contains(name));
    }
    document
}

/// Names of the definitions that the paths refer to, also through other definitions.
fn used_definitions(document: &Value) -> HashSet<String> {
    let mut used = HashSet::new();
    let mut unvisited = vec![&document["paths"], &document["parameters"], &document["responses"]];

    while let Some(value) = unvisited.pop() {
        if let Some(name) = value.text_at(&["$ref"]).strip_prefix("#/definitions/")
            && used.insert(name.to_owned())
        {
            unvisited.push(&document["definitions"][name]);
        }

        match value {
            Value::Map(map) => unvisited.extend(map.values()),
            Value::List(list) => unvisited.extend(list.iter()),
            _ => {}
        }
    }
    used
}

const METHODS: [&str; 7] = ["get", "put", "post", "delete", "options", "head", "patch"];

/// Maximum size of the `content` of all requests and responses, in bytes. Version 3 repeats a schema for
/// every media type, so a small document could become a huge one.
const CONTENT_MAX: usize = 32 * 1024 * 1024;

/// Bytes that are left of [`CONTENT_MAX`]; `None` once it is exceeded.
type Budget = Cell<Option<usize>>;

/// Converts an OpenAPI v2 document to v3, for extension servers that have only the former; `None` if it would exceed
/// [`CONTENT_MAX`].
///
/// Upstream: openapiconv.ConvertV2ToV3
fn v3_of_v2(document: &Value) -> Option<Value> {
    let budget = &Budget::new(Some(CONTENT_MAX));
    let produces = &document["produces"];

    let schemas = map_values(&document["definitions"], schema);
    let security_schemes = map_values(&document["securityDefinitions"], security_scheme);
    let responses = map_values(&document["responses"], |given| response(given, produces, budget));

    let mut components = Map::new();
    insert_unless_empty(&mut components, "schemas", schemas);
    insert_unless_empty(&mut components, "securitySchemes", security_schemes);
    insert_unless_empty(&mut components, "responses", responses);

    let mut converted = Map::new();
    converted.insert("openapi", "3.0.0");
    converted.insert("info", document["info"].clone());
    converted.insert("paths", map_values(&document["paths"], |given| path(given, budget)));
    converted.insert("components", components);
    insert_unless_empty(&mut converted, "externalDocs", document["externalDocs"].clone());

    if budget.get().is_some() { Some(converted.into()) } else { None }
}

fn path(given: &Value, budget: &Budget) -> Value {
    let mut converted = copy(given, &["$ref"]);
    for method in METHODS {
        if let Some(given) = given.get(method) {
            converted.insert(method, operation(given, budget));
        }
    }

    let parameters = given.items_at(&["parameters"]).iter().map(parameter).collect();
    insert_unless_empty(&mut converted, "parameters", parameters);
    converted.into()
}

fn operation(given: &Value, budget: &Budget) -> Value {
    let mut converted =
        copy(given, &["tags", "summary", "description", "externalDocs", "operationId", "deprecated"]);

    let is_body =
        |parameter: &&Value| parameter.text_at(&["name"]) == "body" && !parameter["schema"].is_null();
    let (bodies, others): (Vec<&Value>, Vec<&Value>) =
        given.items_at(&["parameters"]).iter().partition(is_body);

    insert_unless_empty(&mut converted, "parameters", others.into_iter().map(parameter).collect());
    if let Some(body) = bodies.last() {
        let mut request = Map::new();
        insert_unless_empty(&mut request, "content", content(&body["schema"], &given["consumes"], budget));
        converted.insert("requestBody", request);
    }

    let responses = map_values(&given["responses"], |inner| response(inner, &given["produces"], budget));
    converted.insert("responses", responses);
    converted.into()
}

fn response(given: &Value, produces: &Value, budget: &Budget) -> Value {
    if let Some(reference) = reference(given, "#/responses/", "#/components/responses/") {
        return reference;
    }

    let mut converted = copy(given, &["description"]);
    if let Some(body) = given.get("schema") {
        insert_unless_empty(&mut converted, "content", content(body, produces, budget));
    }
    converted.into()
}

/// The same schema for every media type; null if that exceeds the budget.
fn content(body: &Value, media_types: &Value, budget: &Budget) -> Value {
    let Some(left) = budget.get() else { return Value::Null };
    let media = Value::from([("schema", schema(body))]);

    let schemas_size = to_json(&media).len().saturating_mul(media_types.items_at(&[]).len());
    let size = schemas_size.saturating_add(to_json(media_types).len());
    budget.set(left.checked_sub(size));
    if budget.get().is_none() {
        return Value::Null;
    }

    let entries = media_types.texts_at(&[]).map(|media_type| (media_type.into(), media.clone()));
    Value::Map(entries.collect())
}

fn parameter(given: &Value) -> Value {
    if let Some(reference) = reference(given, "#/parameters/", "#/components/parameters/") {
        return reference;
    }

    let mut converted = copy(given, &["name", "in", "description", "required", "allowEmptyValue"]);
    let inner = match given.get("schema") {
        Some(inner) => schema(inner),
        None => {
            let mut simple = copy(given, &["type", "format", "uniqueItems"]);
            simple.retain(|key, _| !is_extension(key));
            simple.into()
        }
    };
    converted.insert("schema", inner);
    converted.into()
}

fn schema(given: &Value) -> Value {
    let Some(fields) = given.as_map() else {
        // `items` may be a list, and `additionalProperties` a boolean.
        return match given.as_list() {
            Some(items) => items.iter().map(schema).collect(),
            None => given.clone(),
        };
    };

    let mut converted = fields.clone();
    for (key, value) in converted.iter_mut() {
        match key.as_str() {
            "properties" => *value = map_values(value, schema),
            "items" | "additionalProperties" | "additionalItems" | "allOf" | "anyOf" | "oneOf" | "not" => {
                *value = schema(value);
            }
            _ => {}
        }
    }

    let Some(reference) = reference(given, "#/definitions/", "#/components/schemas/") else {
        return converted.into();
    };
    converted.remove("$ref");
    if converted.is_empty() {
        return reference;
    }

    // Version 3 ignores the siblings of a reference.
    converted.insert("allOf", Value::from_iter([reference]));
    converted.into()
}

fn security_scheme(given: &Value) -> Value {
    let mut converted = copy(given, &["type", "description", "name", "in"]);
    let flow = given.text_at(&["flow"]);
    if !flow.is_empty() {
        let settings = copy(given, &["authorizationUrl", "tokenUrl", "scopes"]);
        converted.insert("flows", Value::from([(flow, settings.into())]));
    }
    converted.into()
}

/// An object with only the `$ref` of `given`, if that has one, whose prefix is replaced.
fn reference(given: &Value, old_prefix: &str, new_prefix: &str) -> Option<Value> {
    let target = given.get("$ref")?.as_str()?;
    Some(Value::from([("$ref", target.replacen(old_prefix, new_prefix, 1).into())]))
}

/// These fields of an object, and its extensions.
fn copy(given: &Value, keys: &[&str]) -> Map {
    let mut fields = given.as_map().cloned().unwrap_or_default();
    fields.retain(|key, _| keys.contains(&key) || is_extension(key));
    fields
}

fn is_extension(key: &str) -> bool {
    key.starts_with("x-")
}

/// An object with all values of `given` converted.
fn map_values(given: &Value, convert: impl Fn(&Value) -> Value) -> Value {
    let mut entries = given.as_map().cloned().unwrap_or_default();
    for (_, value) in entries.iter_mut() {
        *value = convert(value);
    }
    entries.into()
}

fn insert_unless_empty(object: &mut Map, key: &str, value: Value) {
    if !value.is_empty() {
        object.insert(key, value);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn definitions_of_other_paths_are_dropped() {
        let document = br##"{
            "paths": {"/apis/a/v1/": {"get": {"$ref": "#/definitions/own"}}, "/apis/a/v2/": {"$ref": "#/definitions/other"}},
            "definitions": {"own": {"items": {"$ref": "#/definitions/part"}}, "part": {}, "other": {}, "unused": {}}
        }"##;
        let part = part_below(parse(document).unwrap(), "/apis/a/v1");

        let keys =
            |name: &str| part[name].as_map().unwrap().keys().map(ToString::to_string).collect::<Vec<_>>();
        assert_eq!(keys("paths"), ["/apis/a/v1/"]);
        assert_eq!(keys("definitions"), ["own", "part", "unused"]);
    }

    #[test]
    fn bodies_parameters_and_references_move() {
        let v2 = br##"{"swagger": "2.0", "info": {"title": "t"}, "paths": {"/a": {"post": {
            "consumes": ["*/*"], "produces": ["application/json"], "x-kubernetes-action": "post",
            "parameters": [{"name": "body", "in": "body", "schema": {"$ref": "#/definitions/A"}},
                {"name": "dryRun", "in": "query", "type": "string"}],
            "responses": {"200": {"description": "OK", "schema": {"$ref": "#/definitions/A"}}}}}},
            "definitions": {"A": {"properties": {"items": {"description": "d", "$ref": "#/definitions/A"}}}}}"##;
        let v3 = br##"{"openapi": "3.0.0", "info": {"title": "t"}, "paths": {"/a": {"post": {
            "x-kubernetes-action": "post",
            "parameters": [{"name": "dryRun", "in": "query", "schema": {"type": "string"}}],
            "requestBody": {"content": {"*/*": {"schema": {"$ref": "#/components/schemas/A"}}}},
            "responses": {"200": {"description": "OK",
                "content": {"application/json": {"schema": {"$ref": "#/components/schemas/A"}}}}}}}},
            "components": {"schemas": {"A": {"properties":
                {"items": {"description": "d", "allOf": [{"$ref": "#/components/schemas/A"}]}}}}}}"##;
        assert_eq!(v3_of_v2(&parse(v2).unwrap()), Some(parse(v3).unwrap()));
    }

    #[test]
    fn repeated_schemas_are_bounded() {
        let media_types: Value = (0..1000).map(|number| Value::from(format!("text/{number}"))).collect();
        let document = |schema_size: usize| {
            let schema = Value::from([("description", "x".repeat(schema_size).into())]);
            let response = Value::from([("schema", schema)]);
            let responses = Value::from([("a", response.clone()), ("b", response)]);
            Value::from([("produces", media_types.clone()), ("responses", responses)])
        };

        assert!(v3_of_v2(&document(10_000)).is_some());
        assert!(v3_of_v2(&document(20_000)).is_none());
    }
}
