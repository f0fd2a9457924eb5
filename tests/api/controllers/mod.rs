//! The controllers of `--controllers`.

mod extensions;
mod garbage;
mod identity;
mod maintenance;
mod namespaces;
mod uncached;

use crate::fixtures::{ADMISSION, CONFIG_MAPS, CRDS, crd_with_schema};
use pintle_meta::{Object, Value};
use pintle_tests::Cluster;
use serde_json::{Value as Json, json};

const NO_FINALIZERS: &str = r#"{"metadata":{"finalizers":null}}"#;

async fn start() -> Cluster {
    let cluster = Cluster::in_memory(&["--controllers"]).await;
    cluster.server.until("/api/v1/namespaces/default/serviceaccounts/default", 200).await;
    cluster
}

/// Denies the requests that match this rule, unless `expression` holds.
async fn deny(cluster: &mut Cluster, rule: Json, expression: &str) {
    let constraints = json!({"matchPolicy": "Exact", "resourceRules": [rule]});
    let policy = json!({"matchConstraints": constraints, "validations": [{"expression": expression}]});
    bind_policy(cluster, "validating", policy, json!({"validationActions": ["Deny"]})).await;
}

/// Creates a policy and its binding from their specs, and returns the path of the binding. `phase` is `mutating` or
/// `validating`.
async fn bind_policy(cluster: &mut Cluster, phase: &str, policy: Json, mut binding: Json) -> String {
    create(cluster, &format!("{ADMISSION}/{phase}admissionpolicies"), json!({"name": "p"}), policy).await;

    binding["policyName"] = json!("p");
    let bindings = format!("{ADMISSION}/{phase}admissionpolicybindings");
    create(cluster, &bindings, json!({"name": "b"}), binding).await;
    format!("{bindings}/b")
}

/// Names and operations of the field managers of an object.
fn managers(object: &Value) -> Vec<[&str; 2]> {
    let entries = object.meta_list("managedFields").iter();
    entries.map(|entry| ["manager", "operation"].map(|field| entry.text_at(&[field]))).collect()
}

async fn create(cluster: &mut Cluster, path: &str, metadata: Json, spec: Json) -> Value {
    let mut object = json!({"metadata": metadata});
    if !spec.is_null() {
        object["spec"] = spec;
    }
    cluster.ok("POST", path, &object).await
}

/// Reference that blocks the deletion of its owner.
fn reference(owner: &Value) -> Json {
    json!({
        "apiVersion": owner.api_version(), "kind": owner.kind(), "name": owner.name(), "uid": owner.uid(),
        "blockOwnerDeletion": true,
    })
}

/// Creates a ConfigMap whose owner does not exist, and returns its path.
async fn create_garbage(cluster: &mut Cluster, name: &str) -> String {
    let owners = json!([{"apiVersion": "v1", "kind": "Secret", "name": "absent", "uid": "absent"}]);
    create(cluster, CONFIG_MAPS, json!({"name": name, "ownerReferences": owners}), Json::Null).await;
    format!("{CONFIG_MAPS}/{name}")
}

/// Defines the namespaced resource `foos.example.com`, and creates an object of it.
async fn create_foo(cluster: &mut Cluster, namespace: &str) -> Value {
    cluster.ok("POST", CRDS, &crd_with_schema("foos", "Namespaced", "Foo", &json!({"type": "object"}))).await;
    let object = json!({"apiVersion": "example.com/v1", "kind": "Foo", "metadata": {"name": "foo"}});
    cluster.ok("POST", &format!("/apis/example.com/v1/namespaces/{namespace}/foos"), &object).await
}
