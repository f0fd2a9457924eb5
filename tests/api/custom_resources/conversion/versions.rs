//! Subresources and defaults are those of one version, and selectors see objects in the version of the request.

use super::{V1, V2, Watch, converted, start_with_webhook, start_without_webhook, tab, version};
use crate::custom_resources::{custom_object, object_schema};
use crate::fixtures::{crd_version, json_text, open_schema, with};
use pintle_meta::Object;
use pintle_tests::{Cluster, Planned, Protocol};
use serde_json::{Value as Json, json};

/// Version with the text field `spec.a` and the subresource `status`.
fn with_status(name: &str) -> Json {
    with(version(name, "a"), &json!({"subresources": {"status": {}}}))
}

#[tokio::test]
async fn status_is_an_ordinary_field_in_a_version_without_the_subresource() {
    let mut cluster = start_without_webhook(&[version("v1", "a"), with_status("v2")]).await;
    let object = with(custom_object("Tab", "one"), &json!({"spec": {}, "status": {"phase": "new"}}));
    let created = cluster.ok("POST", V1, &object).await;
    assert_eq!(created.text_at(&["status", "phase"]), "new");

    let patch = r#"{"status":{"phase":"old"}}"#;
    let ignored = cluster.ok("PATCH", &format!("{V2}/one"), patch).await;
    assert_eq!((ignored.text_at(&["status", "phase"]), ignored.generation()), ("new", 1));
    let patched = cluster.ok("PATCH", &format!("{V1}/one"), patch).await;
    assert_eq!((patched.text_at(&["status", "phase"]), patched.generation()), ("old", 2));
}

#[tokio::test]
async fn status_update_adds_no_defaults_to_the_spec() {
    let mut with_default = with_status("v2");
    with_default["schema"]["openAPIV3Schema"]["properties"]["spec"]["properties"]["c"]["default"] =
        json!("new");
    let mut cluster = start_without_webhook(&[with_status("v1"), with_default]).await;
    cluster.ok("POST", V1, &tab("v1", "one", r#"{"a":"1"}"#)).await;

    let patched = cluster.ok("PATCH", &format!("{V2}/one/status"), r#"{"status":{"phase":"old"}}"#).await;
    assert_eq!(json_text(&patched["spec"]), r#"{"a":"1"}"#);
}

#[tokio::test]
async fn scale_takes_the_replicas_from_a_manager_of_another_version() {
    let schema = object_schema(json!({"spec": open_schema()}));
    let versions = [("v1", "a"), ("v2", "b")].map(|(name, field)| {
        let scale =
            json!({"specReplicasPath": format!(".spec.{field}"), "statusReplicasPath": ".status.replicas"});
        with(crd_version(name, &schema), &json!({"subresources": {"scale": scale}}))
    });
    let mut cluster = start_without_webhook(&versions).await;
    cluster.ok("POST", &format!("{V1}?fieldManager=old"), &tab("v1", "one", r#"{"a":1,"b":1}"#)).await;

    cluster.ok("PATCH", &format!("{V2}/one/scale?fieldManager=new"), r#"{"spec":{"replicas":2}}"#).await;
    let object = cluster.ok("GET", &format!("{V1}/one"), "").await;
    let mut entries = object.items_at(&["metadata", "managedFields"]).iter();
    let old = entries.find(|entry| entry.text_at(&["manager"]) == "old").unwrap();
    assert_eq!(json_text(&old["fieldsV1"]), r#"{"f:spec":{".":{},"f:b":{}}}"#);
}

#[tokio::test]
async fn defaults_lose_unknown_members_of_embedded_metadata() {
    let embedded =
        |more: Json| with(with(open_schema(), &json!({"x-kubernetes-embedded-resource": true})), &more);
    let lid = json!({"apiVersion": "v1", "kind": "Lid", "metadata": {"name": "a", "colour": "red"}});
    let whole = embedded(json!({"default": lid}));
    let fields =
        json!({"name": {"type": "string", "default": "a"}, "colour": {"type": "string", "default": "red"}});
    let parts = embedded(json!({"properties": {"metadata": object_schema(fields)}}));
    let spec = object_schema(json!({"whole": whole, "parts": parts}));
    let mut cluster =
        start_without_webhook(&[crd_version("v1", &object_schema(json!({"spec": spec})))]).await;

    let sent = r#"{"parts":{"apiVersion":"v1","kind":"Lid","metadata":{}}}"#;
    let created = cluster.ok("POST", V1, &tab("v1", "one", sent)).await;
    for member in ["whole", "parts"] {
        assert_eq!(json_text(&created["spec"][member]["metadata"]), r#"{"name":"a"}"#, "{member}");
    }
}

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
