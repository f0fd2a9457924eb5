//! A server on the storage of an old cluster, which has objects in removed versions and without newer
//! defaults.

use crate::fixtures::{DEPLOYMENTS, find_condition};
use pintle_catalog::catalog;
use pintle_meta::{Object, Value};
use pintle_schema::{decode, protobuf, yaml};
use pintle_storage::{Op, Storage, Txn};
use pintle_tests::member::{self, Plan};
use pintle_tests::{Cluster, Directory, TOKEN};
use serde_json::json;

#[tokio::test]
async fn objects_of_removed_versions_are_selected_served_and_updated() {
    let directory = Directory::new();
    let (plan, _member) = member::start_single(&directory).await;
    let deployment = "{apiVersion: extensions/v1beta1, kind: Deployment,
        metadata: {name: old, namespace: default, uid: u, managedFields: [
          {manager: a, operation: Apply, apiVersion: apps/v1beta2, fieldsType: FieldsV1, fieldsV1: {'f:spec': {'f:paused': {}}}},
          {manager: b, operation: Apply, apiVersion: extensions/v1beta1, fieldsType: FieldsV1, fieldsV1: {'f:spec': {'f:paused': {}}}}]},
        spec: {template: {metadata: {labels: {app: a}}, spec: {containers: [{name: c, image: i}]}}}}";
    put(&plan, "deployments/default/old", in_protobuf(deployment)).await;
    let namespace = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "old"}});
    put(&plan, "namespaces/old", namespace.to_string().into_bytes()).await;
    let mut cluster = start(&plan).await;

    // Neither object has the label in storage.
    assert_eq!(cluster.names(&format!("{DEPLOYMENTS}?labelSelector=app%3Da")).await, ["old"]);
    let by_name = "/api/v1/namespaces?labelSelector=kubernetes.io/metadata.name%3Dold";
    assert_eq!(cluster.names(by_name).await, ["old"]);

    let path = format!("{DEPLOYMENTS}/old");
    let headers = [("authorization", TOKEN), ("accept", "application/vnd.kubernetes.protobuf")];
    let served = super::client::from_envelope(&cluster.client.get(&path, &headers).await.body);
    assert_eq!(served.api_version(), "apps/v1");
    assert_eq!(served.text_at(&["spec", "selector", "matchLabels", "app"]), "a");

    cluster.ok("PATCH", &format!("{path}/scale"), r#"{"spec":{"replicas":2}}"#).await;
    let scaled = cluster.ok("GET", &path, "").await;
    assert_eq!(scaled["spec"]["replicas"], Value::Int(2));
    assert_eq!(scaled["spec"]["strategy"], served["spec"]["strategy"]);
    let managers = scaled.items_at(&["metadata", "managedFields"]);
    let versions: Vec<&str> = managers.iter().map(|entry| entry.text_at(&["apiVersion"])).collect();
    assert_eq!(versions, ["apps/v1beta2"]);
}

#[tokio::test]
async fn object_of_an_unknown_version_is_an_error_that_names_it() {
    let directory = Directory::new();
    let (plan, _member) = member::start_single(&directory).await;
    let job =
        br#"{"apiVersion":"batch/v2alpha1","kind":"Job","metadata":{"name":"old","namespace":"default"}}"#;
    put(&plan, "jobs/default/old", job.into()).await;
    let mut cluster = start(&plan).await;

    let wanted = r#"cannot decode /registry/jobs/default/old: no kind "Job" is registered for version "batch/v2alpha1" of this resource"#;
    for (method, path) in [
        ("GET", "jobs/old"),
        ("GET", "jobs"),
        ("GET", "jobs?fieldSelector=status.successful%3D1"),
        ("DELETE", "jobs/old"),
    ] {
        let path = format!("/apis/batch/v1/namespaces/default/{path}");
        assert_eq!(cluster.error(500, method, &path, "").await, wanted, "{method} {path}");
    }
}

#[tokio::test]
async fn crd_of_v1beta1_is_marked_as_non_structural_until_it_is_repaired() {
    let directory = Directory::new();
    let (plan, _member) = member::start_single(&directory).await;
    let crd = br#"{"apiVersion":"apiextensions.k8s.io/v1beta1","kind":"CustomResourceDefinition",
        "metadata":{"name":"tabs.example.com","uid":"u"},"spec":{"group":"example.com","version":"v1",
        "names":{"plural":"tabs","kind":"Tab"},"validation":{"openAPIV3Schema":{"required":["a"]}}}}"#;
    put(&plan, "apiextensions.k8s.io/customresourcedefinitions/tabs.example.com", crd.into()).await;
    let mut cluster = start(&plan).await;

    let path = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/tabs.example.com";
    let violations = |crd: &Value| {
        let found = find_condition(crd, "type", "NonStructuralSchema")?;
        Some(found.text_at(&["message"]).to_owned())
    };
    let marked = cluster.until(path, |crd| violations(crd).is_some()).await;
    assert_eq!(
        violations(&marked).unwrap(),
        "[spec.preserveUnknownFields: Invalid value: true: must be false, \
         spec.versions[0].schema.openAPIV3Schema.type: Required value: must not be empty at the root]"
    );

    let repair = r#"{"spec":{"preserveUnknownFields":false,
        "versions":[{"name":"v1","served":true,"storage":true,"schema":{"openAPIV3Schema":{"type":"object"}}}]}}"#;
    cluster.ok("PATCH", path, repair).await;
    cluster.until(path, |crd| violations(crd).is_none()).await;
}

#[tokio::test]
async fn unsupported_keyword_in_a_stored_crd_does_not_turn_validation_off() {
    let directory = Directory::new();
    let (plan, _member) = member::start_single(&directory).await;
    let cases = [
        (
            "dialect.test",
            json!({"$schema": "http://json-schema.org/schema#"}),
            201,
            "must be of type integer",
        ),
        ("type.test", json!({"type": "int"}), 201, "must be of type integer"),
        ("id.test", json!({"id": "a"}), 422, "'id' is not supported"),
    ];
    for (group, other, ..) in &cases {
        let names = json!({"plural": "tabs", "singular": "tab", "kind": "Tab", "listKind": "TabList"});
        let schema = json!({"type": "object", "properties": {"size": {"type": "integer"}, "other": other}});
        let crd = json!({
            "apiVersion": "apiextensions.k8s.io/v1beta1",
            "kind": "CustomResourceDefinition",
            "metadata": {"name": format!("tabs.{group}"), "uid": group},
            "spec": {"group": group, "version": "v1", "names": names, "validation": {"openAPIV3Schema": schema}},
            "status": {"acceptedNames": names, "conditions": [
                {"type": "NamesAccepted", "status": "True"},
                {"type": "Established", "status": "True"},
            ]},
        });
        let key = format!("apiextensions.k8s.io/customresourcedefinitions/tabs.{group}");
        put(&plan, &key, crd.to_string().into_bytes()).await;
    }
    let mut cluster = start(&plan).await;

    for (group, _, status_of_valid, expected) in cases {
        let path = format!("/apis/{group}/v1/namespaces/default/tabs");
        let mut tab = json!({"apiVersion": format!("{group}/v1"), "kind": "Tab", "metadata": {"name": "a"}});

        tab["size"] = json!("large");
        let error = cluster.error(422, "POST", &path, &tab).await;
        assert!(error.contains(expected), "{error}");

        tab["size"] = json!(1);
        assert_eq!(cluster.status("POST", &path, &tab).await, status_of_valid, "{group}");
        cluster.ok("GET", &path, "").await;
    }
}

pub(super) async fn start(plan: &Plan) -> Cluster {
    Cluster::start_with(&[&plan.etcd_servers()]).await
}

pub(super) async fn put(plan: &Plan, key: &str, value: Vec<u8>) {
    plan.storage().txn(Txn::new().then(Op::put(format!("/registry/{key}"), value))).await.unwrap();
}

/// Encodes an object of a removed version, which is given in YAML.
fn in_protobuf(text: &str) -> Vec<u8> {
    let object = yaml::parse(text.as_bytes()).unwrap().value;
    let kind = object.group_version_kind().unwrap();
    let mut versions = catalog().resources().iter().flat_map(|resource| resource.removed_versions());
    let schema = &versions.find(|removed| removed.kind == kind).unwrap().schema;
    protobuf::encode_with_envelope(schema, &decode::value(object, schema).unwrap().value).unwrap().to_vec()
}
