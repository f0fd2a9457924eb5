//! Strings, raw JSON and times that JSON can't hold as they are. Messages are made and searched as bytes, so that a
//! loss in the codecs can't hide itself.

use super::client::enveloped;
use super::old_objects::{put, start};
use crate::fixtures::{
    API_SERVICES, CLAIMS, CRDS, PROTOBUF, RAW, crd_with_schema, open_schema, to_meta, with, with_raw,
};
use pintle_meta::value::parse;
use pintle_storage::{Op, Storage, Txn};
use pintle_tests::{Cluster, Directory, Reply, TOKEN, member, request};
use serde_json::{Value as Json, json};

const JSON: &str = "application/json";
const CORE: &str = "/api/v1/namespaces/default";
const REVISIONS: &str = "/apis/apps/v1/namespaces/default/controllerrevisions";

/// Message of the object `a`, with the byte 0xe9 for the end of each `x~`, and 0xe8 for that of each `x^`.
fn in_latin1(api_version: &str, kind: &str, members: Json) -> Vec<u8> {
    let message = message(api_version, kind, members);
    replaced(&replaced(&message, b"x~", b"x\xe9"), b"x^", b"x\xe8")
}

fn message(api_version: &str, kind: &str, mut object: Json) -> Vec<u8> {
    object["apiVersion"] = api_version.into();
    object["kind"] = kind.into();
    object["metadata"]["name"] = "a".into();
    object["metadata"]["namespace"] = "default".into();
    enveloped(&to_meta(&object))
}

/// Message of a ControllerRevision with these bytes as its data.
fn revision(data: &[u8]) -> Vec<u8> {
    let placeholder = json!("Z".repeat(data.len() - 2));
    let message = message("apps/v1", "ControllerRevision", json!({"data": placeholder}));
    replaced(&message, placeholder.to_string().as_bytes(), data)
}

/// JSON of a ResourceClaim with this text as its parameters.
fn claim(parameters: &str) -> String {
    let config = json!([{"opaque": {"driver": "example.com", "parameters": RAW}}]);
    with_raw(&json!({"metadata": {"name": "a"}, "spec": {"devices": {"config": config}}}), parameters)
}

/// `from` and `to` have the same length, so the message stays valid.
fn replaced(message: &[u8], from: &[u8], to: &[u8]) -> Vec<u8> {
    let mut edited = message.to_vec();
    for (start, window) in message.windows(from.len()).enumerate() {
        if window == from {
            edited[start..start + from.len()].copy_from_slice(to);
        }
    }
    edited
}

async fn send(cluster: &mut Cluster, method: &str, path: &str, media_type: &str, body: &[u8]) -> Reply {
    let header = if method == "GET" { "accept" } else { "content-type" };
    let headers = [("authorization", TOKEN), (header, media_type)];
    cluster.client.send(request(method, path, &headers, body.to_vec())).await.unwrap()
}

async fn ok(cluster: &mut Cluster, method: &str, path: &str, media_type: &str, body: &[u8]) -> Vec<u8> {
    let reply = send(cluster, method, path, media_type, body).await;
    assert!(reply.status < 300, "{method} {path} in {media_type}: {}", reply.body.escape_ascii());
    reply.body.to_vec()
}

/// Writes another field of the object `a` in each way, and checks that protobuf still has all of `wanted`, and that
/// texts are UTF-8.
async fn check_survival(cluster: &mut Cluster, collection: &str, wanted: &[&[u8]]) {
    let path = format!("{collection}/a?fieldManager=test");
    let object = cluster.ok("GET", &path, "").await;
    let labels = |value: &str| json!({"labels": {"by": value}});
    let [api_version, kind] = ["apiVersion", "kind"].map(|field| object.text_at(&[field]));
    let applied = json!({"apiVersion": api_version, "kind": kind, "metadata": labels("a")});

    for (patch_type, patch) in [
        ("apply-patch+yaml", applied),
        ("strategic-merge-patch+json", json!({"metadata": labels("b")})),
        // An unknown field takes another decoder.
        ("merge-patch+json", json!({"metadata": labels("c"), "unknown": 1})),
        ("json-patch+json", json!([{"op": "remove", "path": "/metadata/labels"}])),
    ] {
        ok(cluster, "PATCH", &path, &format!("application/{patch_type}"), patch.to_string().as_bytes()).await;
        let message = ok(cluster, "GET", &path, PROTOBUF, b"").await;
        ok(cluster, "PUT", &path, PROTOBUF, &message).await;

        let list = ok(cluster, "GET", collection, PROTOBUF, b"").await;
        for bytes in wanted {
            let is_kept = list.windows(bytes.len()).any(|window| window == *bytes);
            assert!(is_kept, "{patch_type}: no {} in {}", bytes.escape_ascii(), list.escape_ascii());
        }
    }

    for media_type in [JSON, "application/yaml", "application/json;as=Table;g=meta.k8s.io;v=v1"] {
        let list = ok(cluster, "GET", collection, media_type, b"").await;
        assert!(std::str::from_utf8(&list).is_ok(), "{}", list.escape_ascii());
    }
}

#[tokio::test]
async fn strings_keep_their_bytes() {
    let mut cluster = Cluster::start().await;

    // In JSON both keys are the same text.
    let attributes = json!({"key-x~": "value-x~", "key-x^": ""});
    let volume = json!({"name": "v", "csi": {"driver": "d", "volumeAttributes": attributes}});
    let mount = json!({"name": "v", "mountPath": "/list-key-x~"});
    let container = json!({"name": "c", "image": "i", "args": ["item-x~"], "volumeMounts": [mount]});
    let template = json!({"template": {"spec": {"containers": [container], "volumes": [volume]}}});
    let templates = format!("{CORE}/podtemplates");
    ok(&mut cluster, "POST", &templates, PROTOBUF, &in_latin1("v1", "PodTemplate", template)).await;

    let volume = json!({"name": "v", "csi": {"volumeAttributes": {"other": ""}}});
    let patch = json!({"template": {"spec": {"volumes": [volume]}}}).to_string();
    let strategic = "application/strategic-merge-patch+json";
    ok(&mut cluster, "PATCH", &format!("{templates}/a"), strategic, patch.as_bytes()).await;
    let wanted: [&[u8]; _] =
        [b"\x06key-x\xe9", b"key-x\xe8", b"value-x\xe9", b"/list-key-x\xe9", b"item-x\xe9"];
    check_survival(&mut cluster, &templates, &wanted).await;

    let event = in_latin1("v1", "Event", json!({"message": "x~"}));
    ok(&mut cluster, "POST", &format!("{CORE}/events"), PROTOBUF, &event).await;
    let converted = "/apis/events.k8s.io/v1/namespaces/default/events";
    check_survival(&mut cluster, converted, &[b"\x02x\xe9"]).await;
    assert_eq!(cluster.ok("GET", &format!("{converted}/a"), "").await.text_at(&["note"]), "x\u{fffd}");

    let secret = in_latin1("v1", "Secret", json!({"stringData": {"k": "x~"}}));
    let created = ok(&mut cluster, "POST", &format!("{CORE}/secrets"), PROTOBUF, &secret).await;
    assert_eq!(parse(&created).unwrap().text_at(&["data", "k"]), "eOk=");
}

#[tokio::test]
async fn validation_counts_and_compares_bytes() {
    let mut cluster = Cluster::start().await;
    let path = format!("{CORE}/configmaps");
    let config_map = |text: &str| {
        let metadata = json!({"annotations": {"k": "x~".repeat(100_000)}});
        let members = json!({"metadata": metadata, "immutable": true, "data": {"k": text.repeat(300_000)}});
        in_latin1("v1", "ConfigMap", members)
    };

    ok(&mut cluster, "POST", &path, PROTOBUF, &config_map("x~")).await;
    let changed = send(&mut cluster, "PUT", &format!("{path}/a"), PROTOBUF, &config_map("x^")).await;
    assert_eq!(changed.status, 422);

    let service = in_latin1("v1", "Service", json!({"spec": {"ports": [{"port": 1, "targetPort": "x~"}]}}));
    assert_eq!(send(&mut cluster, "POST", &format!("{CORE}/services"), PROTOBUF, &service).await.status, 422);
}

#[tokio::test]
async fn raw_json_keeps_its_text() {
    let mut cluster = Cluster::start().await;

    let text = r#"{"b": "\ud83d <\" \/", "a": 1, "a": 1.0}"#;
    let created = cluster.send("POST", CLAIMS, &claim(text)).await;
    assert!(created.text().contains(r#"{"b":"\ud83d \u003c\" \/","a":1,"a":1.0}"#), "{}", created.text());
    check_survival(&mut cluster, CLAIMS, &[text.as_bytes()]).await;

    let data = b"{\"caf\xe9\": \"\\udc00\"}";
    ok(&mut cluster, "POST", REVISIONS, PROTOBUF, &revision(data)).await;
    check_survival(&mut cluster, REVISIONS, &[data]).await;
}

#[tokio::test]
async fn duplicate_key_does_not_change_immutable_raw_json() {
    let mut cluster = Cluster::start().await;
    let original = r#"{"a":{"y":1}}"#;
    cluster.ok("POST", CLAIMS, &claim(original)).await;
    ok(&mut cluster, "POST", REVISIONS, PROTOBUF, &revision(original.as_bytes())).await;

    for (text, status) in [
        (r#"{"a": {"y": 1}}"#, 200),
        (r#"{"a":1e999,"a":{"y":1}}"#, 422),
        (r#"{"a":{"x":1},"a":{"y":1}}"#, 422),
    ] {
        for collection in [CLAIMS, REVISIONS] {
            let path = format!("{collection}/a");
            let object = cluster.send("GET", &path, "").await.text().replace(original, text);
            assert_eq!(cluster.status("PUT", &path, &object).await, status, "{object}");
        }
    }
}

#[tokio::test]
async fn stored_raw_data_of_any_content_is_listed_and_deleted() {
    let directory = Directory::new();
    let (plan, _member) = member::start_single(&directory).await;
    let mut cluster = start(&plan).await;

    for data in [&br#"{"a":"\ud83d"}"#[..], br#"{"a":1e999}"#, b"no JSON \xff"] {
        put(&plan, "controllerrevisions/default/a", revision(data)).await;
        assert_eq!(cluster.status("GET", REVISIONS, "").await, 200, "{}", data.escape_ascii());

        let label = json!({"metadata": {"labels": {"a": "b"}}}).to_string();
        let path = format!("{REVISIONS}/a");
        assert_eq!(cluster.status("PATCH", &path, &label).await, 200);
        let list = ok(&mut cluster, "GET", REVISIONS, PROTOBUF, b"").await;
        assert!(list.windows(data.len()).any(|window| window == data), "{}", list.escape_ascii());

        assert_eq!(cluster.status("DELETE", &path, "").await, 200);
    }
}

#[tokio::test]
async fn what_others_could_not_list_is_rejected() {
    let mut cluster = Cluster::start().await;

    for text in [r#"{"a":1e999}"#, r#"{"a":1e999,"a":1}"#] {
        let message = cluster.error(422, "POST", CLAIMS, &claim(text)).await;
        let error = "error parsing data as JSON: json: cannot unmarshal number 1e999";
        assert!(message.contains(error), "{message}");
        let rejected = send(&mut cluster, "POST", REVISIONS, PROTOBUF, &revision(text.as_bytes())).await;
        assert_eq!(rejected.status, 422);
    }
    assert_eq!(send(&mut cluster, "POST", REVISIONS, PROTOBUF, &revision(b"no JSON")).await.status, 400);

    // APIServices are stored as JSON.
    let condition = json!({"type": "A", "status": "True", "lastTransitionTime": "9999-12-31T23:59:59-01:00"});
    let status = json!({"status": {"conditions": [condition]}}).to_string();
    let message = cluster.error(400, "PATCH", &format!("{API_SERVICES}/v1.apps/status"), &status).await;
    assert!(message.contains("10000-01-01T00:59:59Z"), "{message}");
}

#[tokio::test]
async fn what_json_would_lose_is_rejected_in_crds_and_their_objects() {
    let mut cluster = Cluster::start().await;
    let inner = with(open_schema(), &json!({"x-kubernetes-embedded-resource": true}));
    let schema =
        json!({"type": "object", "properties": {"size": {"type": "number", "maximum": 0.1}, "inner": inner}});
    let crd = crd_with_schema("jars", "Cluster", "Jar", &schema);

    let finite = enveloped(&to_meta(&crd));
    for number in [f64::NAN, f64::INFINITY] {
        let message = replaced(&finite, &0.1f64.to_le_bytes(), &number.to_le_bytes());
        let reply = send(&mut cluster, "POST", CRDS, PROTOBUF, &message).await;
        reply.assert_contains(400, "use a finite one");
    }
    ok(&mut cluster, "POST", CRDS, PROTOBUF, &finite).await;
    cluster.server.until("/apis/example.com/v1/jars", 200).await;

    let metadata = json!({"creationTimestamp": "9999-12-31T23:59:59-01:00"});
    let jar = json!({
        "apiVersion": "example.com/v1", "kind": "Jar", "metadata": {"name": "a"},
        "inner": {"apiVersion": "v1", "kind": "Pod", "metadata": metadata},
    });
    let message = cluster.error(422, "POST", "/apis/example.com/v1/jars", &jar).await;
    assert!(message.contains("inner.metadata") && message.contains("from 0 to 9999"), "{message}");
}

#[tokio::test]
async fn times_keep_years_without_four_digits() {
    let mut cluster = Cluster::start().await;
    let events = format!("{CORE}/events");
    let event = json!({
        "metadata": {"name": "a"},
        "firstTimestamp": "0000-01-01T00:00:00+01:00",
        "lastTimestamp": "9999-12-31T23:59:59-01:00",
        "series": {"lastObservedTime": "9999-12-31T23:59:59.000007-01:00"},
    });
    cluster.ok("POST", &events, &event).await;
    check_survival(&mut cluster, &events, &[]).await;

    let event = cluster.ok("GET", "/apis/events.k8s.io/v1/namespaces/default/events/a", "").await;
    assert_eq!(event.text_at(&["deprecatedFirstTimestamp"]), "-0001-12-31T23:00:00Z");
    assert_eq!(event.text_at(&["deprecatedLastTimestamp"]), "10000-01-01T00:59:59Z");
    assert_eq!(event.text_at(&["series", "lastObservedTime"]), "10000-01-01T00:59:59.000007Z");
}

#[tokio::test]
async fn quantities_keep_all_digits() {
    let mut cluster = Cluster::start().await;
    let quotas = format!("{CORE}/resourcequotas");
    let digits = "123".repeat(400);

    let quota = json!({"metadata": {"name": "a"}, "spec": {"hard": {"cpu": digits}}});
    cluster.ok("POST", &quotas, &quota).await;
    check_survival(&mut cluster, &quotas, &[digits.as_bytes()]).await;
}

#[tokio::test]
async fn name_that_is_not_utf8_is_deleted_with_its_collection() {
    let directory = Directory::new();
    let (plan, _member) = member::start_single(&directory).await;
    let role = replaced(&message("rbac.authorization.k8s.io/v1", "Role", json!({})), b"\x01a", b"\x01\xe9");
    let key = b"/registry/roles/default/\xe9".to_vec();
    plan.storage().txn(Txn::new().then(Op::put(key, role))).await.unwrap();
    let mut cluster = start(&plan).await;

    let roles = "/apis/rbac.authorization.k8s.io/v1/namespaces/default/roles";
    assert_eq!(cluster.names(roles).await, ["\u{fffd}"]);
    cluster.ok("DELETE", roles, "").await;
    assert!(cluster.names(roles).await.is_empty());
}
