//! Custom resources with several versions, and conversion by webhooks that are healthy, slow, dead or wrong.

mod admission;
mod batches;
mod calls;
mod managers;
mod reservations;
mod versions;

use super::object_schema;
use crate::fixtures::{
    CRDS, RAW, ca_bundle, crd_version, crd_with_versions, json_text, webhook_conversion, with, with_raw,
};
use http_body_util::BodyExt;
use pintle_meta::Value;
use pintle_meta::value::parse;
use pintle_tests::{
    Cluster, Connection, Directory, JsonLines, Planned, Protocol, Reply, TOKEN, WebhookServer, request,
};
use serde_json::{Value as Json, json};
use std::fmt::Display;

const V1: &str = "/apis/example.com/v1/namespaces/default/tabs";
const V2: &str = "/apis/example.com/v2/namespaces/default/tabs";

/// Version of `tabs` whose spec has the text fields `field`, `c` and `d`.
fn version(name: &str, field: &str) -> Json {
    let string = json!({"type": "string"});
    let spec = object_schema(json!({field: string, "c": string, "d": string}));
    let status = object_schema(json!({"phase": string}));
    crd_version(name, &object_schema(json!({"spec": spec, "status": status})))
}

/// Starts a server with the resource `tabs` in these versions, without a webhook.
async fn start_without_webhook(versions: &[Json]) -> Cluster {
    let mut cluster = Cluster::start().await;
    cluster.ok("POST", CRDS, &crd_with_versions("tabs", "Namespaced", "Tab", versions)).await;
    cluster
}

/// Starts a healthy webhook, and a server with the resource `tabs`: `spec.a` of v1, in which objects are stored, is
/// `spec.b` in v2.
async fn start_with_webhook() -> (Cluster, WebhookServer) {
    add_webhook(Cluster::start().await).await
}

async fn add_webhook(mut cluster: Cluster) -> (Cluster, WebhookServer) {
    let directory = Directory::new();
    let webhook = WebhookServer::start_with_tls(Planned::Computed(converted), directory.path()).await;

    let versions = [("v1", "a"), ("v2", "b")].map(|(name, field)| {
        with(version(name, field), &json!({"selectableFields": [{"jsonPath": format!(".spec.{field}")}]}))
    });
    let client =
        json!({"url": format!("https://{}/convert", webhook.address()), "caBundle": ca_bundle(&directory)});
    let mut crd = crd_with_versions("tabs", "Namespaced", "Tab", &versions);
    crd["spec"]["conversion"] = webhook_conversion(&client);
    cluster.ok("POST", CRDS, &crd).await;
    (cluster, webhook)
}

fn tab(version: &str, name: &str, spec: &(impl Display + ?Sized)) -> String {
    let api_version = format!("example.com/{version}");
    let tab = json!({"apiVersion": api_version, "kind": "Tab", "metadata": {"name": name}, "spec": RAW});
    with_raw(&tab, &spec.to_string())
}

/// Applies this spec to the object `one`. `query` begins with the name of the manager.
async fn apply(cluster: &mut Cluster, version: &str, query: &str, spec: &(impl Display + ?Sized)) -> Reply {
    let path = format!("/apis/example.com/{version}/namespaces/default/tabs/one?fieldManager={query}");
    cluster.apply(&path, &tab(version, "one", spec)).await
}

/// Open watch.
struct Watch(JsonLines);

impl Watch {
    async fn open(connection: &mut Connection, path: &str) -> Watch {
        let response = connection.open(request("GET", path, &[("authorization", TOKEN)], "")).await.unwrap();
        assert_eq!(response.status(), 200);
        Watch(JsonLines::new(response))
    }

    /// Type of the next event, and name and spec of its object.
    async fn next(&mut self) -> String {
        let event = self.0.next().await.unwrap().expect("another event");
        let name = event.text_at(&["object", "metadata", "name"]);
        format!("{} {name} {}", event.text_at(&["type"]), json_text(&event["object"]["spec"]))
    }
}

/// Response of a healthy webhook. The objects keep the order of their members, because tests edit the text.
fn converted(review: &str) -> String {
    let review = parse(review.as_bytes()).unwrap();
    let request = &review["request"];
    let desired = request.text_at(&["desiredAPIVersion"]);
    let (old, new) = if desired.ends_with("v2") { ("a", "b") } else { ("b", "a") };

    let objects = request.items_at(&["objects"]).iter().map(|object| {
        let mut object = object.clone();
        if let Some(value) = object.take_at(&["spec", old]) {
            *object.entry_at(&["spec", new]).unwrap() = value;
        }
        object.as_map_mut().unwrap().insert("apiVersion", desired);
        object
    });
    let objects: Value = objects.collect();

    let response =
        json!({"uid": request.text_at(&["uid"]), "result": {"status": "Success"}, "convertedObjects": RAW});
    let review =
        json!({"apiVersion": "apiextensions.k8s.io/v1", "kind": "ConversionReview", "response": response});
    with_raw(&review, &json_text(&objects))
}

#[tokio::test]
async fn healthy_webhook_converts_reads_writes_and_watches() {
    let (mut cluster, webhook) = start_with_webhook().await;
    cluster.ok("POST", V1, &tab("v1", "one", r#"{"a":"x"}"#)).await;
    assert!(webhook.received().is_empty(), "an object in the stored version needs no webhook");

    let one = cluster.ok("GET", &format!("{V2}/one"), "").await;
    assert_eq!(json_text(&one["spec"]), r#"{"b":"x"}"#);
    let created = cluster.ok("POST", V2, &tab("v2", "two", r#"{"b":"y"}"#)).await;
    assert_eq!(json_text(&created["spec"]), r#"{"b":"y"}"#);
    let patched = cluster.ok("PATCH", &format!("{V2}/two"), r#"{"spec":{"b":"z"}}"#).await;
    assert_eq!(json_text(&patched["spec"]), r#"{"b":"z"}"#);
    assert_eq!(json_text(&cluster.ok("GET", &format!("{V1}/two"), "").await["spec"]), r#"{"a":"z"}"#);

    // Each manager applies the same value in its own version.
    for (version, spec) in [("v1", r#"{"a":"z"}"#), ("v2", r#"{"b":"z"}"#), ("v1", r#"{"a":"z"}"#)] {
        let path = format!(
            "/apis/example.com/{version}/namespaces/default/tabs/two?fieldManager=by-{version}&force=true"
        );
        assert_eq!(cluster.apply(&path, &tab(version, "two", spec)).await.status, 200, "{path}");
    }
    assert_eq!(json_text(&cluster.ok("GET", &format!("{V2}/two"), "").await["spec"]), r#"{"b":"z"}"#);

    let listed = json_text(&cluster.ok("GET", V2, "").await);
    assert!(listed.contains(r#"{"b":"x"}"#) && listed.contains(r#"{"b":"z"}"#), "{listed}");
    let _ = webhook.received();
    cluster.ok("GET", V2, "").await;
    assert!(webhook.received().is_empty(), "converted objects are cached");

    let mut watching = cluster.server.connect(Protocol::H2).await;
    let watch = format!("{V2}?watch=1&timeoutSeconds=1");
    let events = watching.open(request("GET", &watch, &[("authorization", TOKEN)], "")).await.unwrap();
    let events = events.into_body().collect().await.unwrap().to_bytes();
    assert!(std::str::from_utf8(&events).unwrap().contains(r#""spec":{"b":"z"}"#));

    cluster.ok("DELETE", &format!("{V2}/two"), "").await;
    cluster.server.stop().await;
}

#[tokio::test]
async fn failure_of_a_webhook_is_the_error_of_the_request() {
    let (mut cluster, webhook) = start_with_webhook().await;
    cluster.ok("POST", V1, &tab("v1", "one", r#"{"a":"x"}"#)).await;

    let other_name = |review: &str| converted(review).replace(r#""name":"one""#, r#""name":"other""#);
    let nothing = |review: &str| {
        let mut review: Json = serde_json::from_str(&converted(review)).unwrap();
        review["response"].as_object_mut().unwrap().remove("convertedObjects");
        review.to_string()
    };

    for (planned, problem) in [
        (Planned::Computed(other_name), "must have the same name: one != other"),
        (Planned::Computed(nothing), "returned 0 objects, expected 1"),
        (Planned::Body(200, "<html>".to_owned()), "failed"),
        (Planned::Body(200, "{}".to_owned()), "expected webhook response of"),
        (
            Planned::Body(503, "busy".to_owned()),
            "failed: the server is currently unable to handle the request",
        ),
        (
            Planned::Body(422, String::new()),
            "failed: the server rejected our request due to an error in our request",
        ),
    ] {
        webhook.plan(&[planned]);
        for path in [V2, &format!("{V2}/one")] {
            let reply = cluster.send("GET", path, "").await;
            assert!(reply.status == 500 && reply.text().contains(problem), "{path}: {}", reply.text());
            reply.assert_contains(500, "conversion webhook for example.com/v1, Kind=Tab ");
        }

        let rejected = cluster.status("POST", V2, &tab("v2", "one", "{}")).await;
        assert_eq!(rejected, 500);
        // Requests that need no conversion work.
        assert_eq!(cluster.names(V1).await, ["one"]);
    }

    drop(webhook);
    let dead = cluster.send("GET", &format!("{V2}/one"), "").await;
    dead.assert_contains(500, "conversion webhook");

    // The garbage collector reads metadata.
    let accept = "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1";
    let metadata = cluster.client.get(V2, &[("authorization", TOKEN), ("accept", accept)]).await;
    metadata.assert_contains(200, r#""name":"one""#);

    // Without the webhook, the CRD and its objects can still be deleted.
    cluster.ok("DELETE", &format!("{CRDS}/tabs.example.com"), "").await;
    cluster.server.until(&format!("{CRDS}/tabs.example.com"), 404).await;
    cluster.server.stop().await;
}

#[tokio::test]
async fn objects_that_wait_for_a_webhook_count_against_the_memory_budget() {
    // The budget has its minimum size of 16 MiB, and each get needs 6 MB.
    let (mut cluster, webhook) = add_webhook(Cluster::in_memory(&["--memory-limit-bytes=1"]).await).await;
    cluster.ok("POST", V1, &tab("v1", "one", &json!({"a": "x".repeat(1_000_000)}))).await;
    webhook.plan(&[Planned::Never]);

    let get = async || {
        let mut connection = cluster.server.connect(Protocol::H2).await;
        connection.get(&format!("{V2}/one?timeout=12s"), &[("authorization", TOKEN)]).await.status
    };
    let (first_status, _, _) = futures_util::future::select_all((0..4).map(|_| Box::pin(get()))).await;
    assert_eq!(first_status, 429);
}

#[tokio::test]
async fn defaults_of_writes_that_wait_for_a_webhook_count_against_the_memory_budget() {
    let (mut cluster, webhook) = add_webhook(Cluster::in_memory(&["--memory-limit-bytes=1"]).await).await;
    for name in 0..12 {
        cluster.ok("POST", V1, &tab("v1", &name.to_string(), "{}")).await;
    }

    let mut versions = [version("v1", "a"), version("v2", "b")];
    let spec = &mut versions[0]["schema"]["openAPIV3Schema"]["properties"]["spec"];
    spec["properties"]["c"]["default"] = "x".repeat(500_000).into();
    let crd = crd_with_versions("tabs", "Namespaced", "Tab", &versions);
    cluster.ok("PATCH", &format!("{CRDS}/tabs.example.com"), &crd).await;
    webhook.plan(&[Planned::Never]);

    let patch = async |name: usize| {
        let mut connection = cluster.server.connect(Protocol::H2).await;
        connection.send_as_admin("PATCH", &format!("{V2}/{name}?timeout=12s"), "{}").await.status
    };
    let patches = (0..12).map(|name| Box::pin(patch(name)));
    let (first_status, _, _) = futures_util::future::select_all(patches).await;
    assert_eq!(first_status, 429);
}

#[tokio::test]
async fn slow_webhook_delays_only_requests_that_need_it() {
    let (mut cluster, webhook) = start_with_webhook().await;
    webhook.plan(&[Planned::Never]);
    cluster.ok("POST", V1, &tab("v1", "one", r#"{"a":"x"}"#)).await;

    let mut waiting = cluster.server.connect(Protocol::H2).await;
    let headers = [("authorization", TOKEN)];
    let path = format!("{V2}/one");
    let converted = waiting.get(&path, &headers);
    let others = async {
        for name in ["two", "three"] {
            cluster.ok("POST", V1, &tab("v1", name, "{}")).await;
        }
        cluster.names(V1).await.len()
    };

    tokio::select! {
        biased;
        reply = converted => panic!("a response without the webhook: {}", reply.text()),
        count = others => assert_eq!(count, 3),
    }
    drop(waiting);
    cluster.server.stop().await;
}
