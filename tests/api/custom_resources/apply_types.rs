//! The types that server-side apply takes from the schema of a CRD.

use super::{crd, custom_object};
use crate::fixtures::{CRDS, json_text, with};
use pintle_tests::{Cluster, Reply};
use serde_json::{Value as Json, json};

const SCHEMA: &str = r#"{"type":"object","properties":{
    "list":{"type":"array","items":{"type":"object","x-kubernetes-map-type":"atomic",
        "additionalProperties":{"type":"object","properties":{"a":{"type":"string"}}}}},
    "map":{"type":"object","additionalProperties":{"type":"object","x-kubernetes-map-type":"atomic",
        "additionalProperties":{"type":"string"}}},
    "open":{"type":"object","properties":{"a":{"type":"string"}},"additionalProperties":true}}}"#;

async fn apply(cluster: &mut Cluster, members: Json) -> Reply {
    let object = with(custom_object("Foos", "a"), &members);
    cluster.apply("/apis/example.com/v1/foos/a?fieldManager=m&dryRun=All", &object).await
}

#[tokio::test]
async fn maps_keep_their_types_in_lists_and_maps() {
    let mut cluster = Cluster::start().await;
    cluster.ok("POST", CRDS, &crd("foos", "Cluster", SCHEMA)).await;

    let unknown = apply(&mut cluster, json!({"list": [{"x": {"b": "1"}}]})).await;
    assert!(unknown.text().contains(".list[0].x.b: field not declared in schema"), "{}", unknown.text());

    for (member, fields) in [
        (json!({"map": {"k": {"a": "1"}}}), r#"{"f:map":{"f:k":{}}}"#),
        (json!({"open": {"b": 1}}), r#"{"f:open":{"f:b":{}}}"#),
    ] {
        let applied = apply(&mut cluster, member).await.json();
        assert_eq!(json_text(&applied.items_at(&["metadata", "managedFields"])[0]["fieldsV1"]), fields);
    }
    cluster.server.stop().await;
}
