//! The types that server-side apply takes from the schema of a CRD.

use super::{CRDS, Cluster, crd, text};
use pintle_meta::value::parse;
use pintle_tests::{Reply, TOKEN, request};

const SCHEMA: &str = r#"{"type":"object","properties":{
    "list":{"type":"array","items":{"type":"object","x-kubernetes-map-type":"atomic",
        "additionalProperties":{"type":"object","properties":{"a":{"type":"string"}}}}},
    "map":{"type":"object","additionalProperties":{"type":"object","x-kubernetes-map-type":"atomic",
        "additionalProperties":{"type":"string"}}},
    "open":{"type":"object","properties":{"a":{"type":"string"}},"additionalProperties":true}}}"#;

async fn apply(cluster: &mut Cluster, member: &str) -> Reply {
    let object =
        format!(r#"{{"apiVersion":"example.com/v1","kind":"Foos","metadata":{{"name":"a"}},{member}}}"#);
    let headers = [("authorization", TOKEN), ("content-type", "application/apply-patch+yaml")];
    let path = "/apis/example.com/v1/foos/a?fieldManager=m&dryRun=All";
    cluster.client.send(request("PATCH", path, &headers, object)).await.unwrap()
}

#[tokio::test]
async fn maps_keep_their_types_in_lists_and_maps() {
    let mut cluster = Cluster::start().await;
    cluster.ok("POST", CRDS, &crd("foos", "Cluster", SCHEMA, "")).await;

    let unknown = apply(&mut cluster, r#""list":[{"x":{"b":"1"}}]"#).await;
    assert!(unknown.text().contains(".list[0].x.b: field not declared in schema"), "{}", unknown.text());

    for (member, fields) in [
        (r#""map":{"k":{"a":"1"}}"#, r#"{"f:map":{"f:k":{}}}"#),
        (r#""open":{"b":1}"#, r#"{"f:open":{"f:b":{}}}"#),
    ] {
        let applied = parse(&apply(&mut cluster, member).await.body).unwrap();
        assert_eq!(text(&applied.items_at(&["metadata", "managedFields"])[0]["fieldsV1"]), fields);
    }
    cluster.server.stop().await;
}
