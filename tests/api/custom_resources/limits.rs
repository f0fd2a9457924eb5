//! CRDs and objects at the limit of depth.

use super::{crd, custom_object, object_schema};
use crate::fixtures::{CRDS, PROTOBUF, RAW, open_schema, with, with_raw};
use pintle_tests::{Cluster, TOKEN};
use serde_json::json;

const JARS: &str = "/apis/example.com/v1/jars";

fn jar(name: &str, levels: usize) -> String {
    let spec = format!("{}1{}", r#"{"a":"#.repeat(levels), "}".repeat(levels));
    with_raw(&with(custom_object("Jars", name), &json!({"spec": RAW})), &spec)
}

/// Managed fields make an object deeper than its request, and a list makes it deeper still.
#[tokio::test]
async fn accepted_objects_can_be_listed_and_deleted() {
    let mut cluster = Cluster::start().await;
    cluster.ok("POST", CRDS, &crd("jars", "Cluster", &open_schema())).await;

    let rejected = cluster.send("POST", JARS, &jar("deeper", 9_997)).await;
    rejected.assert_contains(422, "may not be nested more than 9990 levels deep");

    assert_eq!(cluster.status("POST", JARS, &jar("deep", 9_980)).await, 201);
    for path in [JARS, &format!("{JARS}/deep"), &format!("{JARS}?pretty=true")] {
        let response = cluster.send("GET", path, "").await;
        assert_eq!(response.status, 200, "{path}");
        assert!(pintle_meta::value::check_depth(response.text().as_bytes()).is_ok(), "{path}");
        assert!(response.text().len() < 1_000_000, "{path}");
    }
    assert_eq!(cluster.status("DELETE", &format!("{JARS}/deep"), "").await, 200);
    cluster.server.stop().await;
}

#[tokio::test]
async fn deepest_crd_can_be_listed_in_protobuf() {
    let mut cluster = Cluster::start().await;
    let list = |items: String, _| with_raw(&json!({"type": "array", "items": RAW}), &items);
    let spec = (0..998).fold(r#"{"type":"string"}"#.to_owned(), list);
    let schema = with_raw(&object_schema(json!({"spec": RAW})), &spec);
    cluster.ok("POST", CRDS, &crd("jars", "Cluster", &schema)).await;

    let response = cluster.client.get(CRDS, &[("authorization", TOKEN), ("accept", PROTOBUF)]).await;
    assert_eq!(response.status, 200);
    cluster.server.stop().await;
}
