//! Reads each list of a test a second time, as a streaming list, and compares the objects.
//!
//! client-go's informers use streaming lists, and tests mostly use plain ones. The server has other code for each.

use crate::http::{Connection, JsonLines, Reply, request};
use pintle_meta::value::parse;
use pintle_meta::{Object, Value};
use pintle_testkit::eventually;

const STREAMING: &str = "watch=1&sendInitialEvents=true&allowWatchBookmarks=true";
const INITIAL_EVENTS_END: [&str; 4] = ["object", "metadata", "annotations", "k8s.io/initial-events-end"];

/// Parameters that a streaming list can't have. Pages and past revisions are only offered by plain lists.
const ONLY_IN_LISTS: [&str; 4] = ["limit", "continue", "resourceVersion", "resourceVersionMatch"];

/// Objects at one resourceVersion, without their kinds, which the items of a built-in list lack.
#[derive(Debug)]
struct Objects {
    resource_version: String,
    items: Vec<Value>,
}

impl Connection {
    /// Sends a GET. If the response is a list in JSON, asserts that a streaming list has the same objects.
    pub async fn list(&mut self, path: &str, headers: &[(&str, &str)]) -> Reply {
        let reply = self.get(path, headers).await;
        self.compare_with_streaming_list(path, headers, &reply).await;
        reply
    }

    /// Does nothing unless `reply` is a whole list in JSON, and the server offers a streaming list of it.
    pub(crate) async fn compare_with_streaming_list(
        &mut self,
        path: &str,
        headers: &[(&str, &str)],
        reply: &Reply,
    ) {
        let (collection, query) = path.split_once('?').unwrap_or((path, ""));
        let mut parameters = query.split('&').filter_map(|parameter| parameter.split_once('='));
        let is_whole = !parameters.any(|(name, value)| ONLY_IN_LISTS.contains(&name) && !value.is_empty());
        if !is_whole || !self.compares_lists {
            return;
        }
        let Some(listed) = Objects::of_list(reply) else { return };

        let at = |version: &str, matching: &str| {
            format!("{collection}?resourceVersion={version}&resourceVersionMatch={matching}&{query}")
        };
        let streaming = format!("{}&{STREAMING}", at(&listed.resource_version, "NotOlderThan"));

        eventually!({
            let Some(streamed) = self.streaming_list(&streaming, headers).await? else { return Ok(()) };
            if streamed.items == listed.items {
                return Ok(());
            }

            // A controller may have changed some objects in between.
            let reply = self.get(&at(&streamed.resource_version, "Exact"), headers).await;
            let listed = Objects::of_list(&reply).ok_or_else(|| format!("{path}: {}", reply.text()))?;
            assert_eq!(streamed.items, listed.items, "the streaming list of {path} differs from its list");
            Ok::<(), String>(())
        })
        .await;
    }

    /// The initial events; `None` if the server does not offer them. After an error, a client would try again.
    async fn streaming_list(
        &mut self,
        path: &str,
        headers: &[(&str, &str)],
    ) -> Result<Option<Objects>, String> {
        let headers: Vec<(&str, String)> = headers
            .iter()
            .map(|(name, value)| (*name, value.replace("PartialObjectMetadataList", "PartialObjectMetadata")))
            .collect();
        let headers: Vec<(&str, &str)> =
            headers.iter().map(|(name, value)| (*name, value.as_str())).collect();

        let response = self.open(request("GET", path, &headers, "")).await.unwrap();
        match response.status().as_u16() {
            200 => {}
            // Its CRD was deleted since, the resource has no watches, or the feature WatchList is off.
            404 | 405 | 422 => return Ok(None),
            status => return Err(format!("{path}: status {status}")),
        }

        let mut events = JsonLines::new(response);
        let mut items = Vec::new();
        while let Some(event) = events.next().await.unwrap() {
            let object = &event["object"];
            match event.text_at(&["type"]) {
                "ADDED" if object.kind() == "Table" => items.extend(objects_in_rows(object)),
                "ADDED" => items.push(without_kind(object)),
                "BOOKMARK" if is_end(&event) => {
                    return Ok(Some(Objects {
                        resource_version: object.resource_version().to_owned(),
                        items,
                    }));
                }
                _ => return Err(format!("{path}: unexpected event {event:?}")),
            }
        }
        Err(format!("{path}: the watch has ended before its initial events"))
    }
}

impl Objects {
    /// `None` if the response is no list or Table in JSON, or one that is computed and has no resourceVersion.
    fn of_list(reply: &Reply) -> Option<Objects> {
        let list = parse(&reply.body).ok()?;
        let items = match list.kind() {
            "Table" => objects_in_rows(&list).collect(),
            kind if kind.ends_with("List") && list.get("items").is_some() => {
                list.items_at(&["items"]).iter().map(without_kind).collect()
            }
            _ => return None,
        };

        let resource_version = list.resource_version().to_owned();
        if resource_version.is_empty() { None } else { Some(Objects { resource_version, items }) }
    }
}

/// A Table has no annotations, so the bookmark has them in the object of its row.
fn is_end(bookmark: &Value) -> bool {
    let row = bookmark.items_at(&["object", "rows"]).first();
    row.unwrap_or(bookmark).text_at(&INITIAL_EVENTS_END) == "true"
}

/// The cells are left out, because they have the ages of the objects.
fn objects_in_rows(table: &Value) -> impl Iterator<Item = Value> {
    table.items_at(&["rows"]).iter().map(|row| without_kind(&row["object"]))
}

fn without_kind(object: &Value) -> Value {
    let mut object = object.clone();
    object.take_at(&["kind"]);
    object.take_at(&["apiVersion"]);
    object
}
