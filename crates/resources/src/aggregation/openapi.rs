//! Fetches the OpenAPI documents of an extension server. The last good ones stay while it fails.
//!
//! Upstream: aggregator.specAggregator.updateServiceLocked, aggregator.specProxier.updateAPIServiceSpecLocked

use super::Extension;
use super::openapi_conversion::v3_of_v2;
use crate::served::{Document, ExtensionDocuments};
use bytes::Bytes;
use http::{HeaderValue, Method, StatusCode, header};
use pintle_identity::User;
use pintle_meta::Value;
use pintle_meta::value::parse;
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
            v3 = self.build(&known.v3, |document| Some(Document::v3(&document))).await;
            known.is_converted = false;
        } else if needs_conversion {
            v3 = self.build(&known.v2, |document| Some(Document::v3(&v3_of_v2(&document)?))).await;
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
}
