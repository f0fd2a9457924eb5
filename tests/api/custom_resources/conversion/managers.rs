//! Field managers that use different versions.

use super::{V1, V2, apply, start_with_webhook, start_without_webhook, version};
use crate::custom_resources::object_schema;
use crate::fixtures::{CRDS, crd_version, json_text};
use pintle_meta::Value;
use pintle_tests::{Planned, Reply};
use serde_json::json;

fn spec(reply: &Reply) -> String {
    assert!(reply.status < 300, "{}", reply.text());
    json_text(&reply.json()["spec"])
}

/// Fields of the spec that a manager owns.
fn owned(object: &Value, manager: &str) -> Vec<String> {
    let entries = object.items_at(&["metadata", "managedFields"]).iter();
    let entries = entries.filter(|entry| entry.text_at(&["manager"]) == manager);
    let sets = entries.filter_map(|entry| entry.at(&["fieldsV1", "f:spec"])?.as_map());
    sets.flat_map(|set| set.keys()).filter_map(|key| key.strip_prefix("f:")).map(str::to_owned).collect()
}

#[tokio::test]
async fn apply_conflicts_with_the_manager_of_a_renamed_field() {
    let (mut cluster, _webhook) = start_with_webhook().await;
    spec(&apply(&mut cluster, "v1", "old", r#"{"a":"1","c":"1"}"#).await);

    let rejected = apply(&mut cluster, "v2", "new", r#"{"b":"2"}"#).await;
    assert_eq!(rejected.message(), r#"Apply failed with 1 conflict: conflict with "old": .spec.a"#);

    let forced = apply(&mut cluster, "v2", "new&force=true", r#"{"b":"2"}"#).await;
    assert_eq!(spec(&forced), r#"{"b":"2","c":"1"}"#);
    assert_eq!(owned(&forced.json(), "old"), ["c"]);
}

#[tokio::test]
async fn apply_keeps_a_field_that_a_manager_of_another_version_owns() {
    let (mut cluster, _webhook) = start_with_webhook().await;
    spec(&apply(&mut cluster, "v1", "old", r#"{"a":"1"}"#).await);
    spec(&apply(&mut cluster, "v2", "new", r#"{"b":"1","c":"1","d":"1"}"#).await);

    let applied = apply(&mut cluster, "v2", "new", r#"{"d":"1"}"#).await;
    assert_eq!(spec(&applied), r#"{"b":"1","d":"1"}"#);
}

#[tokio::test]
async fn apply_in_a_new_version_removes_what_the_manager_dropped() {
    let (mut cluster, _webhook) = start_with_webhook().await;
    spec(&apply(&mut cluster, "v1", "gitops", r#"{"a":"1","c":"1","d":"1"}"#).await);

    let applied = apply(&mut cluster, "v2", "gitops", r#"{"c":"1"}"#).await;
    assert_eq!(spec(&applied), r#"{"c":"1"}"#);
}

#[tokio::test]
async fn update_takes_a_field_from_a_manager_of_another_version() {
    let (mut cluster, _webhook) = start_with_webhook().await;
    spec(&apply(&mut cluster, "v1", "old", r#"{"a":"1","c":"1"}"#).await);

    let patched = cluster.ok("PATCH", &format!("{V2}/one?fieldManager=new"), r#"{"spec":{"b":"2"}}"#).await;
    assert_eq!(owned(&patched, "old"), ["c"]);
    assert_eq!(owned(&patched, "new"), ["b"]);
}

#[tokio::test]
async fn failed_webhook_fails_an_apply_and_costs_an_update_no_managers() {
    let (mut cluster, webhook) = start_with_webhook().await;
    spec(&apply(&mut cluster, "v2", "new", r#"{"b":"1","c":"0"}"#).await);
    webhook.plan(&[Planned::Body(404, String::new())]);

    let rejected = apply(&mut cluster, "v1", "old", r#"{"a":"2"}"#).await;
    let error = "conversion webhook for example.com/v1, Kind=Tab failed: the server could not find the \
                 requested resource";
    assert_eq!((rejected.status, rejected.message().as_str()), (500, error));

    let patched = cluster.ok("PATCH", &format!("{V1}/one?fieldManager=edit"), r#"{"spec":{"c":"1"}}"#).await;
    assert_eq!(json_text(&patched["spec"]), r#"{"a":"1","c":"1"}"#);
    assert_eq!(owned(&patched, "new"), ["b"]);
    assert_eq!(owned(&patched, "edit"), ["c"]);
}

#[tokio::test]
async fn forced_apply_needs_the_webhook_only_to_remove_fields() {
    let (mut cluster, webhook) = start_with_webhook().await;
    spec(&apply(&mut cluster, "v2", "new", r#"{"b":"1","c":"0"}"#).await);
    webhook.plan(&[Planned::Body(404, String::new())]);

    for value in ["1", "2"] {
        let applied = json!({"c": value, "d": value});
        let forced = apply(&mut cluster, "v1", "gitops&force=true", &applied).await;
        assert_eq!(spec(&forced), json!({"a": "1", "c": value, "d": value}).to_string());

        let object = forced.json();
        assert_eq!(owned(&object, "new"), ["b"]);
        assert_eq!(owned(&object, "gitops"), ["c", "d"]);
    }

    // The other manager may own `d` under another name.
    assert_eq!(apply(&mut cluster, "v1", "gitops&force=true", r#"{"c":"2"}"#).await.status, 500);
}

#[tokio::test]
async fn apply_sets_and_removes_fields_that_the_version_of_a_manager_lacks() {
    let string = json!({"type": "string"});
    let newer = json!({"type": "object", "properties": {
        "a": string, "c": string,
        "mode": {"type": "string", "default": "on"},
        "tags": {"type": "array", "x-kubernetes-list-type": "set", "items": string},
    }});
    let versions = [crd_version("v1", &object_schema(json!({"spec": newer}))), version("v2", "a")];
    let mut cluster = start_without_webhook(&versions).await;

    for (version, manager, applied, expected) in [
        ("v2", "gitops", json!({"a": "1"}), json!({"a": "1"})),
        ("v1", "gitops", json!({"tags": ["x", "y"]}), json!({"mode": "on", "tags": ["x", "y"]})),
        ("v2", "old", json!({"c": "1"}), json!({"c": "1"})),
        ("v1", "gitops", json!({"tags": ["x", "y"]}), json!({"c": "1", "mode": "on", "tags": ["x", "y"]})),
        ("v1", "gitops", json!({"tags": ["x"]}), json!({"c": "1", "mode": "on", "tags": ["x"]})),
        ("v1", "gitops", json!({"a": "2"}), json!({"a": "2", "c": "1", "mode": "on"})),
    ] {
        let reply = apply(&mut cluster, version, manager, &applied).await;
        assert_eq!(spec(&reply), expected.to_string(), "{manager} applies {applied}");
    }

    assert_eq!(apply(&mut cluster, "v1", "gitops", r#"{"c":"2"}"#).await.status, 409);
}

#[tokio::test]
async fn apply_drops_only_the_managers_of_a_removed_version() {
    let mut cluster = start_without_webhook(&[version("v1", "a"), version("v2", "a")]).await;
    spec(&apply(&mut cluster, "v2", "old", r#"{"a":"1"}"#).await);
    spec(&apply(&mut cluster, "v1", "other", r#"{"c":"1"}"#).await);
    let only_v1 = json!({"spec": {"versions": [version("v1", "a")]}});
    cluster.ok("PATCH", &format!("{CRDS}/tabs.example.com"), &only_v1).await;
    cluster.server.until(V2, 404).await;

    let applied = apply(&mut cluster, "v1", "new", r#"{"a":"2"}"#).await;
    assert_eq!(spec(&applied), r#"{"a":"2","c":"1"}"#);

    let object = applied.json();
    assert!(owned(&object, "old").is_empty());
    assert_eq!(owned(&object, "other"), ["c"]);
}
