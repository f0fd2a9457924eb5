//! Subresources and defaults are those of one version.

use super::{V1, V2, start_without_webhook, tab, text, version, version_with_schema};
use pintle_meta::Object;

const WITH_STATUS: &str = r#","subresources":{"status":{}}"#;

#[tokio::test]
async fn status_is_an_ordinary_field_in_a_version_without_the_subresource() {
    let mut cluster = start_without_webhook(&[version("v1", "a", ""), version("v2", "a", WITH_STATUS)]).await;
    let created = cluster.ok("POST", V1, &tab("v1", "one", r#"{},"status":{"phase":"new"}"#)).await;
    assert_eq!(created.text_at(&["status", "phase"]), "new");

    let patch = r#"{"status":{"phase":"old"}}"#;
    let ignored = cluster.ok("PATCH", &format!("{V2}/one"), patch).await;
    assert_eq!((ignored.text_at(&["status", "phase"]), ignored.generation()), ("new", 1));
    let patched = cluster.ok("PATCH", &format!("{V1}/one"), patch).await;
    assert_eq!((patched.text_at(&["status", "phase"]), patched.generation()), ("old", 2));
}

#[tokio::test]
async fn status_update_adds_no_defaults_to_the_spec() {
    let with_default = version("v2", "a", WITH_STATUS).replace(r#""c":{"#, r#""c":{"default":"new","#);
    let mut cluster = start_without_webhook(&[version("v1", "a", WITH_STATUS), with_default]).await;
    cluster.ok("POST", V1, &tab("v1", "one", r#"{"a":"1"}"#)).await;

    let patched = cluster.ok("PATCH", &format!("{V2}/one/status"), r#"{"status":{"phase":"old"}}"#).await;
    assert_eq!(text(&patched["spec"]), r#"{"a":"1"}"#);
}

#[tokio::test]
async fn scale_takes_the_replicas_from_a_manager_of_another_version() {
    let spec = r#""spec":{"type":"object","x-kubernetes-preserve-unknown-fields":true}"#;
    let versions = [("v1", "a"), ("v2", "b")].map(|(name, field)| {
        let paths = format!(r#""specReplicasPath":".spec.{field}","statusReplicasPath":".status.replicas""#);
        version_with_schema(name, spec, &format!(r#","subresources":{{"scale":{{{paths}}}}}"#))
    });
    let mut cluster = start_without_webhook(&versions).await;
    cluster.ok("POST", &format!("{V1}?fieldManager=old"), &tab("v1", "one", r#"{"a":1,"b":1}"#)).await;

    cluster.ok("PATCH", &format!("{V2}/one/scale?fieldManager=new"), r#"{"spec":{"replicas":2}}"#).await;
    let object = cluster.ok("GET", &format!("{V1}/one"), "").await;
    let mut entries = object.items_at(&["metadata", "managedFields"]).iter();
    let old = entries.find(|entry| entry.text_at(&["manager"]) == "old").unwrap();
    assert_eq!(text(&old["fieldsV1"]), r#"{"f:spec":{".":{},"f:b":{}}}"#);
}

#[tokio::test]
async fn defaults_lose_unknown_members_of_embedded_metadata() {
    let embedded = r#""type":"object","x-kubernetes-embedded-resource":true,"x-kubernetes-preserve-unknown-fields":true"#;
    let whole = r#""default":{"apiVersion":"v1","kind":"Lid","metadata":{"name":"a","colour":"red"}}"#;
    let fields = r#""name":{"type":"string","default":"a"},"colour":{"type":"string","default":"red"}"#;
    let parts = format!(r#""properties":{{"metadata":{{"type":"object","properties":{{{fields}}}}}}}"#);
    let spec = format!(
        r#""spec":{{"type":"object","properties":{{"whole":{{{embedded},{whole}}},"parts":{{{embedded},{parts}}}}}}}"#
    );
    let mut cluster = start_without_webhook(&[version_with_schema("v1", &spec, "")]).await;

    let sent = r#"{"parts":{"apiVersion":"v1","kind":"Lid","metadata":{}}}"#;
    let created = cluster.ok("POST", V1, &tab("v1", "one", sent)).await;
    for member in ["whole", "parts"] {
        assert_eq!(text(&created["spec"][member]["metadata"]), r#"{"name":"a"}"#, "{member}");
    }
}
