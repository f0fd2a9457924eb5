//! How often a webhook is called, and reads of metadata in a version that needs it.

use super::{V1, V2, Watch, converted, start_with_webhook, tab};
use crate::fixtures::{CRDS, json_text};
use pintle_meta::value::parse;
use pintle_tests::{Cluster, JsonLines, Planned, Protocol, Reply, TOKEN, WebhookServer, request};
use serde_json::json;

const LIST: &str = "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1";
const OBJECT: &str = "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1";

#[tokio::test]
async fn change_of_the_crd_invalidates_converted_objects() {
    let (mut cluster, webhook) = start_with_webhook().await;
    cluster.ok("POST", V1, &tab("v1", "one", r#"{"a":"1"}"#)).await;
    let one = format!("{V2}/one?resourceVersion=0");
    assert_eq!(json_text(&cluster.ok("GET", &one, "").await["spec"]), r#"{"b":"1"}"#);

    webhook.plan(&[Planned::Computed(|review| converted(review).replace(r#""b":"1""#, r#""b":"new""#))]);
    let patch = r#"{"spec":{"conversion":{"webhook":{"conversionReviewVersions":["v1","v1beta1"]}}}}"#;
    cluster.ok("PATCH", &format!("{CRDS}/tabs.example.com"), patch).await;
    cluster.until(&one, |object| object.text_at(&["spec", "b"]) == "new").await;
}

#[tokio::test]
async fn gets_and_writes_use_a_corrected_webhook_at_once() {
    let (mut cluster, webhook) = start_with_webhook().await;
    cluster.ok("POST", V1, &tab("v1", "one", r#"{"a":"1","c":"kept"}"#)).await;
    let one = format!("{V2}/one");

    webhook.plan(&[Planned::Computed(|review| converted(review).replace("kept", "lost"))]);
    for path in [V2, &one] {
        assert!(json_text(&cluster.ok("GET", path, "").await).contains("lost"));
    }

    webhook.plan(&[Planned::Computed(converted)]);
    assert_eq!(cluster.ok("GET", &one, "").await.text_at(&["spec", "c"]), "kept");
    let patched = cluster.ok("PATCH", &one, r#"{"spec":{"b":"2"}}"#).await;
    assert_eq!(patched.text_at(&["spec", "c"]), "kept");
}

#[tokio::test]
async fn webhook_that_rejects_several_objects_gets_one_at_a_time() {
    let (mut cluster, webhook) = start_with_webhook().await;
    for name in ["one", "two"] {
        cluster.ok("POST", V1, &tab("v1", name, "{}")).await;
    }
    webhook.plan(&[Planned::Body(413, String::new()), Planned::Computed(converted)]);

    assert_eq!(cluster.names(V2).await, ["one", "two"]);
    let objects = |review: &String| parse(review.as_bytes()).unwrap().items_at(&["request", "objects"]).len();
    assert_eq!(webhook.received().iter().map(objects).collect::<Vec<_>>(), [2, 1, 1]);
}

#[tokio::test]
async fn failure_of_the_last_call_for_a_long_list_is_its_status() {
    let (mut cluster, webhook) = start_with_webhook().await;
    // The first object fills a call.
    let long = json!({"a": "x".repeat(1024 * 1024)});
    cluster.ok("POST", V1, &tab("v1", "first", &long)).await;
    cluster.ok("POST", V1, &tab("v1", "last", "{}")).await;
    webhook.plan(&[Planned::Computed(converted), Planned::Body(404, String::new())]);

    let message = cluster.error(500, "GET", V2, "").await;
    assert!(message.contains("conversion webhook"), "{message}");
    assert_eq!(webhook.received().len(), 2);
}

async fn start_with_labelled_object(response: Planned) -> (Cluster, WebhookServer) {
    let (mut cluster, webhook) = start_with_webhook().await;
    let object = json!({
        "apiVersion": "example.com/v1", "kind": "Tab",
        "metadata": {"name": "one", "labels": {"from": "storage"}},
    });
    cluster.ok("POST", V1, &object).await;

    webhook.plan(&[response]);
    (cluster, webhook)
}

async fn send(cluster: &mut Cluster, method: &str, suffix: &str, accept: &str) -> Reply {
    let headers = [("authorization", TOKEN), ("accept", accept)];
    cluster.client.send(request(method, &format!("{V2}{suffix}"), &headers, "")).await.unwrap()
}

#[tokio::test]
async fn metadata_has_the_labels_of_a_healthy_webhook() {
    let relabel = Planned::Computed(|review| converted(review).replace("storage", "webhook"));
    let (mut cluster, _webhook) = start_with_labelled_object(relabel).await;
    // This caches the conversion, however slow the machine is.
    cluster.ok("GET", V2, "").await;

    let list = send(&mut cluster, "GET", "", LIST).await;
    assert!(list.text().contains(r#""from":"webhook""#), "{}", list.text());
}

#[tokio::test]
async fn metadata_is_served_as_stored_while_the_webhook_fails_or_hangs() {
    for response in [Planned::Body(404, String::new()), Planned::Never] {
        let (mut cluster, _webhook) = start_with_labelled_object(response).await;

        for (suffix, accept) in [("", LIST), ("?labelSelector=from", LIST), ("/one", OBJECT)] {
            let reply = send(&mut cluster, "GET", suffix, accept).await;
            assert!(reply.text().contains(r#""from":"storage""#), "{suffix}: {}", reply.text());
        }

        for query in ["watch=1", "watch=1&labelSelector=from"] {
            let watch =
                request("GET", &format!("{V2}?{query}"), &[("authorization", TOKEN), ("accept", OBJECT)], "");
            let mut watch = Watch(JsonLines::new(cluster.client.open(watch).await.unwrap()));
            assert_eq!(watch.next().await, "ADDED one null");
        }
    }
}

#[tokio::test]
async fn deletes_and_selectors_of_the_spec_need_the_webhook() {
    let (mut cluster, _webhook) = start_with_labelled_object(Planned::Body(404, String::new())).await;

    assert_eq!(send(&mut cluster, "GET", "?fieldSelector=spec.b!=1", LIST).await.status, 500);
    assert_eq!(send(&mut cluster, "DELETE", "?labelSelector=from", LIST).await.status, 500);
    cluster.ok("GET", &format!("{V1}/one"), "").await;
}

mod long {
    use super::*;

    #[tokio::test]
    async fn thousand_watchers_cost_one_call_for_each_revision() {
        let (mut cluster, webhook) = start_with_webhook().await;
        let list = cluster.ok("GET", V2, "").await;
        let path = format!("{V2}?watch=1&resourceVersion={}", list.text_at(&["metadata", "resourceVersion"]));

        let mut connections = Vec::new();
        let mut watches = Vec::new();
        for selector in ["", "&fieldSelector=spec.b=1"].repeat(10) {
            let mut connection = cluster.server.connect(Protocol::H2).await;
            for _ in 0..50 {
                watches.push(Watch::open(&mut connection, &format!("{path}{selector}")).await);
            }
            connections.push(connection);
        }

        cluster.ok("POST", V1, &tab("v1", "one", r#"{"a":"1"}"#)).await;
        cluster.ok("PATCH", &format!("{V1}/one"), r#"{"spec":{"c":"x"}}"#).await;
        for watch in &mut watches {
            assert_eq!(watch.next().await, r#"ADDED one {"b":"1"}"#);
            assert_eq!(watch.next().await, r#"MODIFIED one {"b":"1","c":"x"}"#);
        }
        cluster.ok("GET", V2, "").await;
        cluster.ok("GET", &format!("{V2}/one?resourceVersion=0"), "").await;
        assert_eq!(webhook.received().len(), 2);
    }
}
