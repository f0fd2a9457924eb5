//! The controllers of `--controllers`, and the election of the server that runs them.
#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "requests use another JSON library than the server"
)]

mod election;
mod extensions;
mod garbage;
mod identity;
mod maintenance;
mod namespaces;
mod tokens;

use pintle_meta::{Object, Value};
use pintle_tests::Cluster;
use serde_json::{Value as Json, json};

const ADMISSION: &str = "/apis/admissionregistration.k8s.io/v1";
const CONFIG_MAPS: &str = "/api/v1/namespaces/default/configmaps";
const PODS: &str = "/api/v1/namespaces/default/pods";
const NO_FINALIZERS: &str = r#"{"metadata":{"finalizers":null}}"#;

async fn start() -> Cluster {
    let cluster = Cluster::start_with(&["--embedded-storage=memory", "--controllers"]).await;
    cluster.server.until("/api/v1/namespaces/default/serviceaccounts/default", 200).await;
    cluster
}

/// Denies the requests that match this rule, unless `expression` holds.
async fn deny(cluster: &mut Cluster, rule: Json, expression: &str) {
    let constraints = json!({"matchPolicy": "Exact", "resourceRules": [rule]});
    let policy = json!({"matchConstraints": constraints, "validations": [{"expression": expression}]});
    create(cluster, &format!("{ADMISSION}/validatingadmissionpolicies"), json!({"name": "p"}), policy).await;

    let binding = json!({"policyName": "p", "validationActions": ["Deny"]});
    create(cluster, &format!("{ADMISSION}/validatingadmissionpolicybindings"), json!({"name": "b"}), binding)
        .await;
}

/// Names and operations of the field managers of an object.
fn managers(object: &Value) -> Vec<[&str; 2]> {
    let entries = object.meta_list("managedFields").iter();
    entries.map(|entry| ["manager", "operation"].map(|field| entry.text_at(&[field]))).collect()
}

async fn create(cluster: &mut Cluster, path: &str, metadata: Json, spec: Json) -> Value {
    let object = if spec.is_null() {
        json!({"metadata": metadata})
    } else {
        json!({"metadata": metadata, "spec": spec})
    };
    cluster.ok("POST", path, &object.to_string()).await
}

fn pod_spec() -> Json {
    json!({"containers": [{"name": "app", "image": "app:1"}]})
}

/// Reference that blocks the deletion of its owner.
fn reference(owner: &Value) -> Json {
    json!({"apiVersion": owner.api_version(), "kind": owner.kind(), "name": owner.name(), "uid": owner.uid(), "blockOwnerDeletion": true})
}

/// Creates a ConfigMap whose owner does not exist, and returns its path.
async fn create_garbage(cluster: &mut Cluster, name: &str) -> String {
    let owners = json!([{"apiVersion": "v1", "kind": "Secret", "name": "absent", "uid": "absent"}]);
    create(cluster, CONFIG_MAPS, json!({"name": name, "ownerReferences": owners}), Json::Null).await;
    format!("{CONFIG_MAPS}/{name}")
}

/// Defines the namespaced resource `foos.example.com`, and creates an object of it.
async fn create_foo(cluster: &mut Cluster, namespace: &str) -> Value {
    let version = json!({"name": "v1", "served": true, "storage": true, "schema": {"openAPIV3Schema": {"type": "object"}}});
    let spec = json!({"group": "example.com", "scope": "Namespaced", "names": {"plural": "foos", "kind": "Foo"}, "versions": [version]});
    create(
        cluster,
        "/apis/apiextensions.k8s.io/v1/customresourcedefinitions",
        json!({"name": "foos.example.com"}),
        spec,
    )
    .await;
    let object = json!({"apiVersion": "example.com/v1", "kind": "Foo", "metadata": {"name": "foo"}});
    cluster
        .ok("POST", &format!("/apis/example.com/v1/namespaces/{namespace}/foos"), &object.to_string())
        .await
}
