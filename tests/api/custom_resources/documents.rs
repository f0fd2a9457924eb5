//! OpenAPI documents of custom resources, and the types that server-side apply takes from the schema of a CRD.

use super::{crd, custom_object, object_schema};
use crate::fixtures::{CRDS, json_text, with};
use pintle_meta::Value;
use pintle_testkit::eventually;
use pintle_tests::{Cluster, Reply, TOKEN};
use serde_json::{Value as Json, json};

#[tokio::test]
async fn openapi_documents_are_updated_with_the_crds() {
    let mut cluster = Cluster::start().await;
    let schema = object_schema(json!({"spec": object_schema(json!({"color": {"type": "string"}}))}));
    cluster.ok("POST", CRDS, &crd("foos", "Namespaced", &schema)).await;
    assert_eq!(cluster.status("GET", "/apis/example.com/v1/foos", "").await, 200);

    let address =
        |index: &Value| index["paths"]["apis/example.com/v1"].text_at(&["serverRelativeURL"]).to_owned();
    let first = address(&cluster.ok("GET", "/openapi/v3", "").await);
    // The address has the hash of the document: a client that knows it never asks again.
    let document = cluster.ok("GET", &first, "").await;
    let foos = &document["components"]["schemas"]["com.example.v1.Foos"];
    assert_eq!(json_text(&foos["properties"]["spec"]["properties"]), r#"{"color":{"type":"string"}}"#);
    assert!(document["paths"].get("/apis/example.com/v1/namespaces/{namespace}/foos/{name}").is_some());

    let v2 = cluster.ok("GET", "/openapi/v2", "").await;
    assert!(v2["definitions"].get("com.example.v1.Foos").is_some());
    assert!(v2["definitions"].get("io.k8s.api.core.v1.Pod").is_some());

    let path = format!("{CRDS}/foos.example.com");
    let stored = cluster.ok("GET", &path, "").await;
    cluster.ok("PUT", &path, &json_text(&stored).replace("color", "size")).await;
    let second = eventually!({
        let current = address(&cluster.ok("GET", "/openapi/v3", "").await);
        if current == first { None } else { Some(current) }
    })
    .await;
    assert!(json_text(&cluster.ok("GET", &second, "").await).contains(r#""size":{"type":"string"}"#));
    cluster.server.stop().await;
}

#[tokio::test]
async fn built_in_document_is_the_same_in_gzip() {
    let mut cluster = Cluster::start().await;
    let plain = cluster.client.get("/openapi/v3/api/v1", &[("authorization", TOKEN)]).await;

    // The second response comes from the cache.
    for _ in 0..2 {
        let reply = cluster
            .client
            .get("/openapi/v3/api/v1", &[("authorization", TOKEN), ("accept-encoding", "gzip")])
            .await;
        assert_eq!(reply.headers["content-encoding"], "gzip");
        assert_eq!(reply.headers["etag"], plain.headers["etag"]);

        let document = std::io::read_to_string(flate2::read::GzDecoder::new(&reply.body[..])).unwrap();
        assert!(document.as_bytes() == &plain.body[..]);
    }
    cluster.server.stop().await;
}

#[tokio::test]
async fn repeated_lists_of_metadata_in_protobuf_follow_each_change() {
    const FOOS: &str = "/apis/example.com/v1/namespaces/default/foos";
    const METADATA: &str =
        "application/vnd.kubernetes.protobuf;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1";
    let mut cluster = Cluster::start().await;
    cluster.ok("POST", CRDS, &crd("foos", "Namespaced", &object_schema(json!({})))).await;
    let mut object = cluster.ok("POST", FOOS, &custom_object("Foos", "a")).await;

    for (color, other) in [("crimson", "indigo"), ("indigo", "crimson")] {
        *object.entry_at(&["metadata", "labels", "color"]).unwrap() = color.into();
        object = cluster.ok("PUT", &format!("{FOOS}/a"), &json_text(&object)).await;

        for _ in 0..2 {
            let reply = cluster.client.get(FOOS, &[("authorization", TOKEN), ("accept", METADATA)]).await;
            let text = String::from_utf8_lossy(&reply.body);
            assert!(text.contains(color) && !text.contains(other), "{text}");
        }
    }
    cluster.server.stop().await;
}

#[tokio::test]
async fn crd_does_not_replace_a_built_in_definition() {
    const NAME: &str = "io.k8s.api.apps.v1.Deployment";
    let mut cluster = Cluster::start().await;
    let deployments = r#"{"metadata":{"name":"deployments.apps.api.k8s.io",
        "annotations":{"api-approved.kubernetes.io":"unapproved"}},"spec":{"group":"apps.api.k8s.io","scope":"Cluster",
        "names":{"plural":"deployments","kind":"Deployment"},"versions":[{"name":"v1","served":true,"storage":true,
        "schema":{"openAPIV3Schema":{"type":"object","properties":{"mine":{"type":"string"}}}}}]}}"#;

    let before = cluster.ok("GET", "/openapi/v2", "").await;
    cluster.ok("POST", CRDS, deployments).await;
    cluster.ok("GET", "/apis/apps.api.k8s.io/v1/deployments", "").await;

    let after = cluster.ok("GET", "/openapi/v2", "").await;
    for section in ["definitions", "paths"] {
        for (name, built_in) in before[section].as_map().unwrap().iter() {
            assert!(after.at(&[section, name.as_str()]) == Some(built_in), "{name} has changed");
        }
    }
    assert!(after.at(&["definitions", &format!("{NAME}_v2"), "properties", "mine"]).is_some());
    let get = &after["paths"]["/apis/apps.api.k8s.io/v1/deployments/{name}"]["get"];
    assert_eq!(get.text_at(&["responses", "200", "schema", "$ref"]), format!("#/definitions/{NAME}_v2"));
    cluster.server.stop().await;
}

#[tokio::test]
async fn deeply_nested_crd_does_not_empty_openapi_v2_in_protobuf() {
    let mut cluster = Cluster::start().await;
    let levels = 750;
    let opening = r#"{"type":"object","properties":{"a":"#.repeat(levels);
    let schema = [&opening, r#"{"type":"string"}"#, &"}}".repeat(levels)].concat();
    assert_eq!(cluster.status("POST", CRDS, &crd("foos", "Cluster", &schema)).await, 201);
    cluster.server.until("/apis/example.com/v1", 200).await;

    let accept = "application/com.github.proto-openapi.spec.v2.v1.0+protobuf";
    let headers = [("authorization", TOKEN), ("accept", accept)];
    let reply = cluster.client.get("/openapi/v2", &headers).await;
    assert!(String::from_utf8_lossy(&reply.body).contains("com.example.v1.Foos"));
}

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

#[tokio::test]
async fn applied_null_leaves_null_only_in_a_nullable_field() {
    let mut cluster = Cluster::start().await;
    let plain = object_schema(json!({"color": {"type": "string"}}));
    let nullable = with(plain.clone(), &json!({"nullable": true, "required": ["color"]}));
    let spec = object_schema(json!({"nullable": nullable, "plain": plain}));
    cluster.ok("POST", CRDS, &crd("foos", "Cluster", &object_schema(json!({"spec": spec})))).await;

    let path = "/apis/example.com/v1/foos/a";
    for (value, status) in [(json!({"color": "red"}), 201), (Json::Null, 200)] {
        let mut object = custom_object("Foos", "a");
        object["spec"] = json!({"nullable": value, "plain": value});
        let reply = cluster.apply(&format!("{path}?fieldManager=test"), &object).await;
        assert_eq!(reply.status, status, "{}", reply.text());
    }
    assert_eq!(json_text(&cluster.ok("GET", path, "").await["spec"]), r#"{"nullable":null,"plain":{}}"#);
    cluster.server.stop().await;
}
