//! Finds the resources of an extension server: in its aggregated discovery at `/apis`, or else in its
//! APIResourceList. The last good ones stay while it fails. Members of unexpected types count as absent.
//!
//! Upstream: apiserver.discoveryManager.fetchFreshDiscoveryForService

use super::availability::{TIMEOUT, aggregator};
use super::{Extension, ExtensionError};
use bytes::Bytes;
use http::{HeaderMap, HeaderValue, Response, StatusCode, header};
use pintle_meta::value::parse;
use pintle_meta::{Map, Object, Value};
use pintle_schema::yaml;
use std::collections::HashMap;

const ACCEPT: &str = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList,\
                      application/json;g=apidiscovery.k8s.io;v=v2beta1;as=APIGroupDiscoveryList";

/// What is known of the resources of an extension server.
#[derive(Clone, Debug, Default)]
pub(super) struct Discovery {
    /// The last good `resources` of an APIVersionDiscovery.
    pub(super) resources: Option<Value>,
    /// ETag of the document at `/apis` that they come from.
    etag: Option<HeaderValue>,
    /// Whether the last attempt to fetch them has succeeded.
    pub(super) is_current: bool,
}

/// Why the resources of an extension server are not known.
#[derive(Debug, thiserror::Error)]
enum DiscoveryError {
    #[error("the server is unreachable")]
    Unreachable,
    /// The request for `/apis` has no response.
    #[error("{0}")]
    Request(ExtensionError),
    #[error("{path} has the status code {}", status.as_u16())]
    UnexpectedStatus { path: String, status: StatusCode },
    /// The body is not a document of the expected kind.
    #[error("the response is no {expected}")]
    WrongKind { expected: &'static str },
    #[error("the scopes of {resource} and its subresource {subresource} do not match")]
    ScopeMismatch { resource: String, subresource: String },
}

impl Extension {
    /// Fetches the resources again. `list` is the server's response at the path of its version; `None` if it
    /// is unreachable. That may be an error: `/apis` also counts for a server that is not available.
    pub(super) async fn refresh_discovery(&self, list: Option<&Response<Bytes>>) {
        let known = self.state.read().discovery.clone();
        let fetched = match list {
            Some(list) => self.fetch_discovery(&known, list).await,
            None => Err(DiscoveryError::Unreachable),
        };

        let discovery = match fetched {
            Ok(discovery) => discovery,
            Err(error) => {
                if known.is_current {
                    let error = error.to_string();
                    tracing::info!(api_service = %self.name, error, "discovery failed; marking the version as stale");
                }
                Discovery { is_current: false, ..known }
            }
        };
        self.state.write().discovery = discovery;
    }

    async fn fetch_discovery(
        &self,
        known: &Discovery,
        list: &Response<Bytes>,
    ) -> Result<Discovery, DiscoveryError> {
        let mut headers = HeaderMap::new();
        headers.insert(header::ACCEPT, HeaderValue::from_static(ACCEPT));
        if let Some(etag) = &known.etag {
            headers.insert(header::IF_NONE_MATCH, etag.clone());
        }

        let url = self.url("/apis").await.map_err(DiscoveryError::Request)?;
        let response = self.fetch(&aggregator(), http::Method::GET, url, headers, TIMEOUT).await;
        let response = response.map_err(DiscoveryError::Request)?;

        match response.status() {
            StatusCode::NOT_MODIFIED if known.etag.is_some() => {
                Ok(Discovery { is_current: true, ..known.clone() })
            }
            status @ StatusCode::SERVICE_UNAVAILABLE => {
                Err(DiscoveryError::UnexpectedStatus { path: "/apis".to_owned(), status })
            }
            StatusCode::OK if is_aggregated(response.headers()) => {
                let groups = document(response.body(), "APIGroupDiscoveryList")?;
                let resources = of_groups(&groups, &self.group, &self.version);
                let etag = response.headers().get(header::ETAG).cloned();
                Ok(Discovery { resources: Some(resources), etag, is_current: true })
            }
            _ if list.status() == StatusCode::OK => {
                let list = document(list.body(), "APIResourceList")?;
                Ok(Discovery { resources: Some(of_list(&list)?), etag: None, is_current: true })
            }
            _ => Err(DiscoveryError::UnexpectedStatus { path: self.path(), status: list.status() }),
        }
    }
}

/// Upstream: discovery.ContentTypeIsGVK
fn is_aggregated(headers: &HeaderMap) -> bool {
    let content_type = headers.get(header::CONTENT_TYPE).and_then(|value| value.to_str().ok());
    let mut parts = content_type.unwrap_or_default().split(';').map(str::trim);
    let is_json = parts.next().is_some_and(|media_type| media_type.eq_ignore_ascii_case("application/json"));

    let parameters: HashMap<String, &str> = parts
        .filter_map(|part| part.split_once('='))
        .map(|(name, value)| (name.trim().to_lowercase(), value.trim().trim_matches('"')))
        .collect();
    let parameter = |name: &str| parameters.get(name).copied().unwrap_or_default();

    is_json
        && parameter("g") == "apidiscovery.k8s.io"
        && matches!(parameter("v"), "v2" | "v2beta1")
        && parameter("as") == "APIGroupDiscoveryList"
}

/// Parses an object that has this kind or none. An empty body is an empty object.
///
/// Upstream: runtime.DecodeInto
fn document(body: &[u8], kind: &'static str) -> Result<Value, DiscoveryError> {
    if body.trim_ascii().is_empty() {
        return Ok(Value::map());
    }

    let document = parse(body).or_else(|_| yaml::parse(body).map(|parsed| parsed.value));
    match document {
        Ok(document @ (Value::Map(_) | Value::Null)) if ["", kind].contains(&document.kind()) => Ok(document),
        _ => Err(DiscoveryError::WrongKind { expected: kind }),
    }
}

/// The resources of one version in an APIGroupDiscoveryList; none if it lacks that version.
pub(crate) fn of_groups(list: &Value, group: &str, version: &str) -> Value {
    let groups = list.items_at(&["items"]).iter().filter(|item| item.name() == group);
    let mut versions = groups.flat_map(|group| group.items_at(&["versions"]));
    let found = versions.rfind(|item| item.text_at(&["version"]) == version);
    found.into_iter().flat_map(|version| version.items_at(&["resources"])).map(resource).collect()
}

/// The resources of an APIResourceList.
///
/// Upstream: endpoints.ConvertGroupVersionIntoToDiscovery
fn of_list(list: &Value) -> Result<Value, DiscoveryError> {
    let entries = list.items_at(&["resources"]);
    let mut resources: Vec<ListedResource> = Vec::new();
    let mut index_by_plural = HashMap::new();

    for entry in entries {
        let name = entry.text_at(&["name"]);
        if !name.contains('/') {
            index_by_plural.insert(name, resources.len());
            resources.push(ListedResource::new(entry));
        }
    }

    for entry in entries {
        let Some((plural, name)) = entry.text_at(&["name"]).split_once('/') else { continue };

        let index = *index_by_plural.entry(plural).or_insert_with(|| {
            resources.push(ListedResource::implied_by_subresource(plural, entry));
            resources.len() - 1
        });
        let parent = &mut resources[index];
        if parent.fields.get("scope") != Some(&scope(entry).into()) {
            return Err(DiscoveryError::ScopeMismatch {
                resource: plural.to_owned(),
                subresource: name.to_owned(),
            });
        }
        parent.add_subresource(name, entry);
    }

    Ok(resources.into_iter().map(ListedResource::finish).collect())
}

/// Resource of an APIResourceList, with the entries of its subresources so far.
struct ListedResource {
    fields: Map,
    subresources: Vec<Value>,
}

impl ListedResource {
    fn new(entry: &Value) -> ListedResource {
        let mut fields = entry.as_map().cloned().unwrap_or_default();
        fields.insert("resource", entry.text_at(&["name"]));
        fields.insert("responseKind", kind(entry));
        fields.insert("scope", scope(entry));
        fields.insert("singularResource", entry.text_at(&["singularName"]));
        ListedResource { fields, subresources: Vec::new() }
    }

    /// A subresource may be listed without its resource.
    fn implied_by_subresource(plural: &str, entry: &Value) -> ListedResource {
        let mut fields = Map::new();
        fields.insert("resource", plural);
        fields.insert("scope", scope(entry));
        ListedResource { fields, subresources: Vec::new() }
    }

    fn add_subresource(&mut self, name: &str, entry: &Value) {
        let response_kind = if entry.kind().is_empty() { Value::Null } else { kind(entry) };
        self.subresources.push(Value::from([
            ("subresource", name.into()),
            ("responseKind", response_kind),
            ("verbs", entry["verbs"].clone()),
        ]));
    }

    fn finish(mut self) -> Value {
        self.fields.insert("subresources", Value::from_iter(self.subresources));
        resource(&self.fields.into())
    }
}

/// Canonical form of an APIResourceDiscovery. It always has a `responseKind`, without which old clients
/// panic.
fn resource(given: &Value) -> Value {
    let mut resource = Map::new();
    resource.insert("resource", given.text_at(&["resource"]));
    resource.insert("responseKind", kind(&given["responseKind"]));
    resource.insert("scope", given.text_at(&["scope"]));
    resource.insert("singularResource", given.text_at(&["singularResource"]));
    resource.insert("verbs", verbs(given));
    insert_list(&mut resource, "shortNames", given.texts_at(&["shortNames"]).map(Value::from));
    insert_list(&mut resource, "categories", given.texts_at(&["categories"]).map(Value::from));
    insert_list(&mut resource, "subresources", given.items_at(&["subresources"]).iter().map(subresource));
    resource.into()
}

/// Canonical form of an APISubresourceDiscovery.
fn subresource(given: &Value) -> Value {
    let mut subresource = Map::new();
    subresource.insert("subresource", given.text_at(&["subresource"]));
    subresource.insert("responseKind", kind(&given["responseKind"]));
    insert_list(&mut subresource, "acceptedTypes", given.items_at(&["acceptedTypes"]).iter().map(kind));
    subresource.insert("verbs", verbs(given));
    subresource.into()
}

/// Inserts a list unless it is empty.
fn insert_list(object: &mut Map, key: &str, items: impl Iterator<Item = Value>) {
    let list: Value = items.collect();
    if !list.is_empty() {
        object.insert(key, list);
    }
}

fn kind(entry: &Value) -> Value {
    Value::from(["group", "version", "kind"].map(|key| (key, entry.text_at(&[key]).into())))
}

fn scope(entry: &Value) -> &'static str {
    if entry["namespaced"] == Value::Bool(true) { "Namespaced" } else { "Cluster" }
}

fn verbs(entry: &Value) -> Value {
    if entry["verbs"].is_null() { Value::Null } else { entry.texts_at(&["verbs"]).map(Value::from).collect() }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn json(text: &str) -> Value {
        parse(text.as_bytes()).unwrap()
    }

    #[test]
    fn subresources_join_their_resources_in_any_order() {
        let list = json(
            r#"{"resources":[{"name":"b/c","namespaced":true},
            {"name":"a/scale","kind":"Scale","group":"autoscaling","version":"v1","verbs":["get"]},
            {"name":"a","kind":"A","verbs":["list",7],"shortNames":["x"]}]}"#,
        );
        let expected = json(
            r#"[{"resource":"a","responseKind":{"group":"","version":"","kind":"A"},"scope":"Cluster",
            "singularResource":"","verbs":["list"],"shortNames":["x"],"subresources":[{"subresource":"scale",
            "responseKind":{"group":"autoscaling","version":"v1","kind":"Scale"},"verbs":["get"]}]},
            {"resource":"b","responseKind":{"group":"","version":"","kind":""},"scope":"Namespaced",
            "singularResource":"","verbs":null,"subresources":[{"subresource":"c",
            "responseKind":{"group":"","version":"","kind":""},"verbs":null}]}]"#,
        );

        assert_eq!(of_list(&list).unwrap(), expected);
        assert!(of_list(&json(r#"{"resources":[{"name":"a"},{"name":"a/b","namespaced":true}]}"#)).is_err());
    }

    #[test]
    fn any_object_without_another_kind_is_a_list() {
        let bodies = [
            (r#"{"status":"fine"}"#, true),
            ("", true),
            (r#"{"kind":"Status"}"#, false),
            ("[]", false),
            ("ok", false),
        ];
        for (body, is_list) in bodies {
            assert_eq!(document(body.as_bytes(), "APIResourceList").is_ok(), is_list, "{body}");
        }
    }

    #[test]
    fn aggregated_discovery_counts_only_for_the_own_version() {
        let groups = json(
            r#"{"items":[{"metadata":{"name":"a"},"versions":[{"version":"v1","resources":[{"resource":"x"}]}]}]}"#,
        );
        assert_eq!(of_groups(&groups, "a", "v1").items_at(&[])[0].text_at(&["resource"]), "x");
        assert!(of_groups(&groups, "a", "v2").is_empty() && of_groups(&groups, "b", "v1").is_empty());
    }
}
