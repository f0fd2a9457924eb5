//! Subresources and defaults are those of one version.

use super::{V1, V2, start_without_webhook, tab, version};
use crate::custom_resources::{custom_object, object_schema};
use crate::fixtures::{crd_version, json_text, open_schema, with};
use pintle_meta::Object;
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
