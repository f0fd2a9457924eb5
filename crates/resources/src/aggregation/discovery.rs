//! Finds the resources of an extension server: in its aggregated discovery at `/apis`, or else in its
//! APIResourceList. The last good ones stay while it fails. Members of unexpected types count as absent.
//!
//! Upstream: apiserver.discoveryManager.fetchFreshDiscoveryForService

use super::Extension;
use super::availability::{TIMEOUT, aggregator};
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

impl Extension {
    /// Fetches the resources again. `list` is the server's response at the path of its version; `None` if it
    /// is unreachable. That may be an error: `/apis` also counts for a server that is not available.
    pub(super) async fn refresh_discovery(&self, list: Option<&Response<Bytes>>) {
        let known = self.state.read().discovery.clone();
        let fetched = match list {
            Some(list) => self.fetch_discovery(&known, list).await,
            None => Err("the server is unreachable".to_owned()),
        };
        let discovery = match fetched {
            Ok(discovery) => discovery,
            Err(error) => {
                if known.is_current {
                    tracing::info!(api_service = %self.name, error, "discovery failed; marking the version as stale");
                }
                Discovery { is_current: false, ..known }
            }
        };
        self.state.write().discovery = discovery;
    }

    async fn fetch_discovery(&self, known: &Discovery, list: &Response<Bytes>) -> Result<Discovery, String> {
        let mut headers = HeaderMap::new();
        headers.insert(header::ACCEPT, HeaderValue::from_static(ACCEPT));
        if let Some(etag) = &known.etag {
            headers.insert(header::IF_NONE_MATCH, etag.clone());
        }
        let url = self.url("/apis").await?;
        let response = self.fetch(&aggregator(), http::Method::GET, url, headers, TIMEOUT).await?;

        let (resources, etag) = match response.status() {
            StatusCode::NOT_MODIFIED if known.etag.is_some() => {
                return Ok(Discovery { is_current: true, ..known.clone() });
            }
            StatusCode::SERVICE_UNAVAILABLE => return Err("/apis has the status code 503".to_owned()),
            StatusCode::OK if is_aggregated(response.headers()) => {
                let groups = document(response.body(), "APIGroupDiscoveryList")?;
                (
                    of_groups(&groups, &self.group, &self.version),
                    response.headers().get(header::ETAG).cloned(),
                )
            }
            _ if list.status() == StatusCode::OK => {
                (of_list(&document(list.body(), "APIResourceList")?)?, None)
            }
            _ => return Err(format!("{} has the status code {}", self.path(), list.status().as_u16())),
        };
        Ok(Discovery { resources: Some(resources), etag, is_current: true })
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
fn document(body: &[u8], kind: &str) -> Result<Value, String> {
    if body.trim_ascii().is_empty() {
        return Ok(Value::map());
    }
    let document = parse(body).or_else(|_| yaml::parse(body).map(|parsed| parsed.value));
    match document {
        Ok(document @ (Value::Map(_) | Value::Null)) if ["", kind].contains(&document.kind()) => Ok(document),
        _ => Err(format!("the response is no {kind}")),
    }
}

/// The resources of one version in an APIGroupDiscoveryList; none if it lacks that version.
fn of_groups(list: &Value, group: &str, version: &str) -> Value {
    let groups = list.items_at(&["items"]).iter().filter(|item| item.name() == group);
    let mut versions = groups.flat_map(|group| group.items_at(&["versions"]));
    let found = versions.rfind(|item| item.text_at(&["version"]) == version);
    found.into_iter().flat_map(|version| version.items_at(&["resources"])).map(resource).collect()
}

/// The resources of an APIResourceList.
///
/// Upstream: endpoints.ConvertGroupVersionIntoToDiscovery
fn of_list(list: &Value) -> Result<Value, String> {
    let entries = list.items_at(&["resources"]);
    let mut resources: Vec<(Map, Vec<Value>)> = Vec::new();
    let mut places = HashMap::new();
    for entry in entries.iter().filter(|entry| !entry.text_at(&["name"]).contains('/')) {
        let mut own = entry.as_map().cloned().unwrap_or_default();
        own.insert("resource", entry.text_at(&["name"]));
        own.insert("responseKind", kind(entry));
        own.insert("scope", scope(entry));
        own.insert("singularResource", entry.text_at(&["singularName"]));
        places.insert(entry.text_at(&["name"]), resources.len());
        resources.push((own, Vec::new()));
    }

    for entry in entries {
        let Some((plural, name)) = entry.text_at(&["name"]).split_once('/') else { continue };
        // A subresource may exist without its resource.
        let at = *places.entry(plural).or_insert_with(|| {
            let mut parent = Map::new();
            parent.insert("resource", plural);
            parent.insert("scope", scope(entry));
            resources.push((parent, Vec::new()));
            resources.len() - 1
        });
        let (parent, subresources) = &mut resources[at];
        if parent.get("scope") != Some(&scope(entry).into()) {
            return Err(format!("the scopes of {plural} and its subresource {name} do not match"));
        }

        let response_kind = if entry.kind().is_empty() { Value::Null } else { kind(entry) };
        let verbs = entry["verbs"].clone();
        subresources
            .push([("subresource", name.into()), ("responseKind", response_kind), ("verbs", verbs)].into());
    }

    let complete = |(mut own, subresources): (Map, Vec<Value>)| {
        own.insert("subresources", Value::from_iter(subresources));
        resource(&own.into())
    };
    Ok(resources.into_iter().map(complete).collect())
}

/// Canonical form of an APIResourceDiscovery. It always has a `responseKind`, without which old clients panic.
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
