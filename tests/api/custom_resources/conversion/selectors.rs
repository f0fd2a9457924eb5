//! Selectors see objects in the version of the request.

use super::{V1, V2, Watch, converted, start_with_webhook, tab};
use pintle_tests::{Cluster, Planned, Protocol};
use serde_json::json;

/// Creates the objects `t0`, `t1`, ... with these values of `spec.a`.
async fn create(cluster: &mut Cluster, values: &[&str]) {
    for (index, value) in values.iter().enumerate() {
        cluster.ok("POST", V1, &tab("v1", &format!("t{index}"), &json!({"a": value}))).await;
    }
}

#[tokio::test]
async fn pages_have_the_selected_objects() {
    let (mut cluster, _webhook) = start_with_webhook().await;
    create(&mut cluster, &["2", "1", "2", "1", "1"]).await;
    let selected = format!("{V2}?fieldSelector=spec.b=1");
    assert_eq!(cluster.names(&selected).await, ["t1", "t3", "t4"]);

    let first_page = format!("{selected}&limit=2");
    assert_eq!(cluster.names(&first_page).await, ["t1", "t3"]);
    let token = cluster.ok("GET", &first_page, "").await.text_at(&["metadata", "continue"]).to_owned();
    assert_eq!(cluster.names(&format!("{first_page}&continue={token}")).await, ["t4"]);
}

#[tokio::test]
async fn collection_delete_removes_only_selected_objects() {
    let (mut cluster, webhook) = start_with_webhook().await;
    create(&mut cluster, &["1", "2"]).await;
    let others = format!("{V2}?fieldSelector=spec.b!=1");

    webhook.plan(&[Planned::Body(500, String::new())]);
    assert!(cluster.error(500, "DELETE", &others, "").await.starts_with("conversion webhook for "));
    assert_eq!(cluster.names(V1).await, ["t0", "t1"]);

    webhook.plan(&[Planned::Computed(converted)]);
    cluster.ok("DELETE", &others, "").await;
    assert_eq!(cluster.names(V1).await, ["t0"]);
}

#[tokio::test]
async fn objects_enter_and_leave_the_selection_of_a_watch() {
    let (mut cluster, _webhook) = start_with_webhook().await;
    create(&mut cluster, &["2", "1"]).await;
    let mut connection = cluster.server.connect(Protocol::H2).await;
    let query = "watch=1&fieldSelector=spec.b=1&sendInitialEvents=true&resourceVersionMatch=NotOlderThan";
    let mut watch = Watch::open(&mut connection, &format!("{V2}?{query}")).await;
    assert_eq!(watch.next().await, r#"ADDED t1 {"b":"1"}"#);

    for (field, value) in [("a", "3"), ("a", "1"), ("c", "x"), ("a", "2")] {
        cluster.ok("PATCH", &format!("{V1}/t0"), &json!({"spec": {field: value}})).await;
    }
    cluster.ok("DELETE", V1, "").await;

    assert_eq!(watch.next().await, r#"ADDED t0 {"b":"1"}"#);
    assert_eq!(watch.next().await, r#"MODIFIED t0 {"b":"1","c":"x"}"#);
    assert_eq!(watch.next().await, r#"DELETED t0 {"b":"1","c":"x"}"#);
    assert_eq!(watch.next().await, r#"DELETED t1 {"b":"1"}"#);
}

#[tokio::test]
async fn label_selectors_see_the_labels_of_the_webhook() {
    let (mut cluster, webhook) = start_with_webhook().await;
    create(&mut cluster, &["1", "2"]).await;
    let label_t1 =
        |review: &str| converted(review).replace(r#""name":"t1""#, r#""name":"t1","labels":{"new":"yes"}"#);
    webhook.plan(&[Planned::Computed(label_t1)]);

    assert_eq!(cluster.names(&format!("{V2}?labelSelector=new")).await, ["t1"]);
    assert_eq!(cluster.names(&format!("{V1}?labelSelector=!new")).await, ["t0", "t1"]);
}
