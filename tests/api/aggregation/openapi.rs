//! Mistakes in the OpenAPI v2 document of an extension server don't reach clients.

use super::start;
use pintle_schema::openapi::proto::{self, Form};
use pintle_tests::TOKEN;
use serde_json::{Value as Json, json};

const KINDS: &str = "x-kubernetes-group-version-kind";
const WATCH_EVENT: &str = "io.k8s.apimachinery.pkg.apis.meta.v1.WatchEvent";
const WIDGETS: &str = "/apis/example.com/v1/widgets";

/// Name of a definition, what the extension server sends, and what is published.
fn cases() -> [(&'static str, Json, Json); 12] {
    let built_in = json!({"$ref": "#/definitions/io.k8s.api.core.v1.Node"});
    let valid = json!({"type": "array", "items": built_in, "minItems": 0, "default": [{"$ref": "data"}]});
    [
        ("valid", valid.clone(), valid),
        (
            "dangling",
            json!({"properties": {"a": {"$ref": "#/definitions/none"}}}),
            json!({"properties": {"a": {}}}),
        ),
        ("other-file", json!({"$ref": "other.json#/a", "description": "d"}), json!({"description": "d"})),
        ("no-schema", json!(7), Json::Null),
        ("to-no-schema", json!({"$ref": "#/definitions/no-schema"}), json!({})),
        ("typed", json!({"$ref": built_in["$ref"], "type": "object"}), built_in),
        ("two-types", json!({"type": ["string", "null"]}), json!({})),
        ("no-items", json!({"type": "array"}), json!({})),
        ("members", json!({"type": "int", "required": true, "oneOf": [], "$ref": 1}), json!({})),
        ("no-keys", json!({"items": {}, "x-kubernetes-list-type": "map"}), json!({"items": {}})),
        ("markers", json!({"x-kubernetes-unions": [1], "x-kubernetes-map-type": "set"}), json!({})),
        ("second-pod", json!({KINDS: [{"group": "", "version": "v1", "kind": "Pod"}]}), json!({})),
    ]
}

/// The document of the extension server.
pub(super) fn document() -> Json {
    let raw =
        json!({"$ref": "#/definitions/io.k8s.apimachinery.pkg.runtime.RawExtension", "description": "other"});
    let mut definitions = json!({
        "com.example.Widget": {"type": "object"},
        "io.k8s.api.core.v1.Pod": {"type": "string"},
        WATCH_EVENT: {
            "type": "object", "required": ["type", "object"], "properties": {"object": raw, "type": {"type": "string"}},
            KINDS: [{"group": "example.com", "version": "v1", "kind": "WatchEvent"}],
        },
    });
    for (name, sent, _) in cases() {
        definitions[name] = sent;
    }

    let widgets = json!({"parameters": [{"$ref": "#/parameters/none"}], "get": "nothing"});
    json!({"swagger": "2.0", "paths": {WIDGETS: widgets, "/api/v1/foreign": {}}, "definitions": definitions})
}

#[tokio::test]
async fn invalid_parts_are_omitted_and_stock_definitions_are_shared() {
    let (mut cluster, _extension) = start().await;
    cluster.server.until("/openapi/v3/apis/example.com/v1", 200).await;

    let published: Json = serde_json::from_slice(&cluster.send("GET", "/openapi/v2", "").await.body).unwrap();
    let definitions = &published["definitions"];
    for (name, _, expected) in cases() {
        assert_eq!(definitions[name], expected, "{name}");
    }
    assert_eq!(published["paths"][WIDGETS], json!({"parameters": []}));

    assert_eq!(definitions[format!("{WATCH_EVENT}_v2")], Json::Null);
    assert!(definitions[WATCH_EVENT][KINDS].to_string().contains("example.com"));

    let accept = "application/com.github.proto-openapi.spec.v2.v1.0+protobuf";
    let reply = cluster.client.get("/openapi/v2", &[("authorization", TOKEN), ("accept", accept)]).await;
    let decoded = proto::decode(Form::V2, &reply.body, &|yaml| yaml.into()).unwrap();
    assert_eq!(decoded["definitions"]["dangling"]["properties"]["a"], pintle_meta::Value::map());
}
