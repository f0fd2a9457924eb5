//! The subresource `scale` of custom resources, and the columns of their tables.

use super::custom_object;
use crate::fixtures::{CRDS, crd_version, crd_with_versions, json_text, open_schema, with};
use pintle_meta::Value;
use pintle_tests::{Cluster, TOKEN};
use serde_json::{Value as Json, json};

const FOO: &str = "/apis/example.com/v1/foos/a";
const SCALE: &str = "/apis/example.com/v1/foos/a/scale";

async fn with_foo(spec: &Json) -> Cluster {
    let mut cluster = Cluster::start().await;
    let mut version = crd_version("v1", &open_schema());
    version["subresources"] =
        json!({"scale": {"specReplicasPath": ".spec.size", "statusReplicasPath": ".status.now"}});
    version["additionalPrinterColumns"] = json!([
        {"name": "Size", "type": "integer", "jsonPath": ".spec.size", "description": "wanted"},
        {"name": "Now", "type": "integer", "jsonPath": ".status.now"},
    ]);
    cluster.ok("POST", CRDS, &crd_with_versions("foos", "Cluster", "Foo", &[version])).await;

    let object = with(custom_object("Foo", "a"), &json!({"spec": spec, "status": {"now": 2}}));
    cluster.ok("POST", "/apis/example.com/v1/foos", &object).await;
    cluster
}

async fn table(cluster: &mut Cluster, path: &str) -> Value {
    let headers = [("authorization", TOKEN), ("accept", "application/json;as=Table;v=v1;g=meta.k8s.io")];
    cluster.client.get(path, &headers).await.json()
}

#[tokio::test]
async fn resource_version_of_a_scale_is_optional() {
    let mut cluster = with_foo(&json!({"size": 1})).await;
    cluster.ok("PUT", SCALE, r#"{"metadata":{"name":"a"},"spec":{"replicas":3}}"#).await;
    assert_eq!(json_text(&cluster.ok("GET", FOO, "").await["spec"]), r#"{"size":3}"#);
    cluster.error(409, "PUT", SCALE, r#"{"metadata":{"name":"a","resourceVersion":"1"}}"#).await;
    cluster.server.stop().await;
}

#[tokio::test]
async fn patch_must_set_replicas_that_the_object_lacks() {
    let mut cluster = with_foo(&json!({})).await;
    let message = cluster.error(400, "PATCH", SCALE, r#"{"metadata":{"labels":{"a":"b"}}}"#).await;
    assert_eq!(message, r#"the spec replicas field ".spec.size" cannot be empty"#);
    cluster.ok("PATCH", SCALE, r#"{"spec":{"replicas":0}}"#).await;
    assert_eq!(json_text(&cluster.ok("GET", FOO, "").await["spec"]), r#"{"size":0}"#);
    cluster.server.stop().await;
}

#[tokio::test]
async fn apply_changes_the_replicas_unless_they_have_another_manager() {
    let scale =
        r#"{"apiVersion":"autoscaling/v1","kind":"Scale","metadata":{"name":"a"},"spec":{"replicas":2}}"#;

    for (spec, force, status, size) in [
        (json!({"size": 2}), false, 200, 2),
        (json!({"size": 1}), false, 409, 1),
        (json!({"size": 1}), true, 200, 2),
        (json!({}), false, 200, 2),
    ] {
        let mut cluster = with_foo(&spec).await;
        let path = format!("{SCALE}?fieldManager=scaler&force={force}");

        let reply = cluster.apply(&path, scale).await;
        assert_eq!(reply.status, status, "{spec}: {}", reply.text());
        assert_eq!(cluster.ok("GET", FOO, "").await["spec"]["size"], Value::Int(size));
    }
}

#[tokio::test]
async fn tables_have_replicas_and_descriptions() {
    let mut cluster = with_foo(&json!({"size": 4})).await;
    let scale = table(&mut cluster, SCALE).await;
    assert_eq!(scale.items_at(&["rows"])[0].items_at(&["cells"])[1..3], [Value::Int(4), Value::Int(2)]);

    let foos = table(&mut cluster, FOO).await;
    let columns = foos.items_at(&["columnDefinitions"]).iter();
    let descriptions: Vec<&str> = columns.map(|column| column.text_at(&["description"])).collect();
    assert!(descriptions[0].starts_with("Name must be unique"), "{}", descriptions[0]);
    assert_eq!(
        descriptions[1..],
        ["wanted", "Custom resource definition column (in JSONPath format): .status.now"]
    );
    cluster.server.stop().await;
}
