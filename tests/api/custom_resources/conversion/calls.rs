//! How often a webhook is called.

use super::{V1, V2, Watch, converted, start_with_webhook, tab};
use crate::fixtures::{CRDS, json_text};
use pintle_meta::value::parse;
use pintle_tests::{Planned, Protocol};
use serde_json::json;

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
