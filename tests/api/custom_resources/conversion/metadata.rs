//! Reads of metadata in a version that needs the webhook.

use super::{V1, V2, Watch, converted, start_with_webhook};
use pintle_tests::{Cluster, JsonLines, Planned, Reply, TOKEN, WebhookServer, request};
use serde_json::json;

const LIST: &str = "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1";
const OBJECT: &str = "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1";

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
