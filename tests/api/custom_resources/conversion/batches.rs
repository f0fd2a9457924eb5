//! Lists, streaming lists and watches that catch up all convert many objects in one call.

use super::{V1, V2, Watch, add_webhook, converted, start_with_webhook, tab};
use crate::fixtures::CRDS;
use pintle_meta::Object;
use pintle_tests::{Cluster, Planned, Protocol, WebhookServer};
use serde_json::json;

const STREAMING: &str =
    "watch=1&sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true";
/// More than a reader takes in one poll.
const OBJECTS: usize = 200;

/// Creates objects whose `spec.a` is `even` or `odd`, and returns the resourceVersion before them.
async fn create_objects(cluster: &mut Cluster) -> String {
    let before = cluster.ok("POST", V1, &tab("v1", "000", r#"{"a":"even"}"#)).await;
    for number in 1..OBJECTS {
        let spec = json!({"a": parity(number)});
        cluster.ok("POST", V1, &tab("v1", &format!("{number:03}"), &spec)).await;
    }
    before.resource_version().to_owned()
}

fn parity(number: usize) -> &'static str {
    if number.is_multiple_of(2) { "even" } else { "odd" }
}

/// Checks that a watch begins with the objects of these numbers.
async fn assert_added(cluster: &Cluster, query: &str, numbers: impl Iterator<Item = usize>) {
    let mut connection = cluster.server.connect(Protocol::H2).await;
    let mut watch = Watch::open(&mut connection, &format!("{V2}?{query}")).await;
    for number in numbers {
        assert_eq!(watch.next().await, format!(r#"ADDED {number:03} {{"b":"{}"}}"#, parity(number)));
    }
}

/// Number of calls since this was last asked.
fn calls(webhook: &WebhookServer) -> usize {
    webhook.received().len()
}

#[tokio::test]
async fn streaming_list_costs_one_call_and_later_readers_none() {
    let (mut cluster, webhook) = start_with_webhook().await;
    create_objects(&mut cluster).await;

    assert_added(&cluster, STREAMING, 0..OBJECTS).await;
    assert_eq!(calls(&webhook), 1);

    assert_added(&cluster, &format!("{STREAMING}&fieldSelector=spec.b=odd"), (1..OBJECTS).step_by(2)).await;
    assert_eq!(cluster.names(V2).await.len(), OBJECTS);
    assert_eq!(calls(&webhook), 0);
}

#[tokio::test]
async fn list_of_few_large_objects_converts_each_once() {
    let (mut cluster, webhook) = start_with_webhook().await;
    for name in 0..8 {
        cluster.ok("POST", V1, &tab("v1", &name.to_string(), &json!({"a": "x".repeat(200_000)}))).await;
    }

    for _ in 0..2 {
        assert_eq!(cluster.names(V2).await.len(), 8);
    }
    assert_eq!(webhook.received().concat().matches(r#""kind":"Tab""#).count(), 8);
}

#[tokio::test]
async fn watch_that_is_behind_converts_its_changes_together() {
    let (mut cluster, webhook) = start_with_webhook().await;
    let first = create_objects(&mut cluster).await;
    // The watch cache has all changes once a consistent list has returned.
    cluster.names(V1).await;

    let query = format!("watch=1&resourceVersion={first}&fieldSelector=spec.b=odd");
    assert_added(&cluster, &query, (1..OBJECTS).step_by(2)).await;
    assert_eq!(calls(&webhook), 1);
}

#[tokio::test]
async fn watch_gets_the_objects_before_one_that_the_webhook_rejects() {
    let (mut cluster, webhook) = start_with_webhook().await;
    for (name, value) in [("a", "good"), ("b", "poison"), ("c", "good")] {
        cluster.ok("POST", V1, &tab("v1", name, &json!({"a": value}))).await;
    }
    let rejects_poison =
        |review: &str| if review.contains("poison") { String::new() } else { converted(review) };
    webhook.plan(&[Planned::Computed(rejects_poison)]);

    let mut connection = cluster.server.connect(Protocol::H2).await;
    let mut watch = Watch::open(&mut connection, &format!("{V2}?{STREAMING}")).await;
    assert_eq!(watch.next().await, r#"ADDED a {"b":"good"}"#);
    assert_eq!(watch.next().await, "ERROR  null");
}

#[tokio::test]
async fn list_whose_converted_objects_do_not_fit_into_memory_is_complete() {
    // The budget has 16 MiB, and the defaults make 30 MB of the objects.
    let (mut cluster, _webhook) = add_webhook(Cluster::in_memory(&["--memory-limit-bytes=1"]).await).await;
    for name in 0..60 {
        cluster.ok("POST", V1, &tab("v1", &name.to_string(), "{}")).await;
    }
    let path = "/spec/versions/0/schema/openAPIV3Schema/properties/spec/properties/c/default";
    let patch = json!([{"op": "add", "path": path, "value": "x".repeat(500_000)}]);
    let headers = [("authorization", pintle_tests::TOKEN), ("content-type", "application/json-patch+json")];
    let patch =
        pintle_tests::request("PATCH", &format!("{CRDS}/tabs.example.com"), &headers, patch.to_string());
    assert_eq!(cluster.client.send(patch).await.unwrap().status, 200);
    cluster.until(&format!("{V1}/0"), |object| object["spec"].get("c").is_some()).await;

    let headers =
        [("authorization", pintle_tests::TOKEN), ("accept", "application/json;as=Table;g=meta.k8s.io;v=v1")];
    let table = cluster.client.get(V2, &headers).await;
    assert_eq!(table.status, 200, "{}", table.text());
    assert_eq!(table.text().matches(r#""cells":"#).count(), 60);
}
