//! What a new namespace gets, and the deletion of a namespace.

use super::{NO_FINALIZERS, create, create_foo, deny, pod_spec, start};
use pintle_meta::{Object, Value};
use serde_json::{Value as Json, json};

const SHOP: &str = "/api/v1/namespaces/shop";

#[tokio::test]
async fn new_namespace_gets_a_service_account_and_the_root_certificate() {
    let mut cluster = start().await;
    create(&mut cluster, "/api/v1/namespaces", json!({"name": "shop"}), Json::Null).await;
    cluster.server.until(&format!("{SHOP}/serviceaccounts/default"), 200).await;
    let path = format!("{SHOP}/configmaps/kube-root-ca.crt");
    let certificate = std::fs::read_to_string(cluster.server.certificate()).unwrap();
    for (method, body) in [("GET", ""), ("PATCH", r#"{"data":{"ca.crt":"other"}}"#), ("DELETE", "")] {
        cluster.send(method, &path, body).await;
        cluster.until(&path, |found| found.text_at(&["data", "ca.crt"]) == certificate).await;
    }
}

#[tokio::test]
async fn pods_go_first_and_conditions_say_what_is_left() {
    let mut cluster = start().await;
    create(&mut cluster, "/api/v1/namespaces", json!({"name": "shop"}), Json::Null).await;
    create(
        &mut cluster,
        &format!("{SHOP}/pods"),
        json!({"name": "held", "finalizers": ["example.com/hold"]}),
        pod_spec(),
    )
    .await;
    create(&mut cluster, &format!("{SHOP}/services"), json!({"name": "s"}), json!({"ports": [{"port": 80}]}))
        .await;
    let event = json!({"metadata": {"name": "e"}, "involvedObject": {"kind": "Pod", "namespace": "shop", "name": "held"}});
    cluster.ok("POST", &format!("{SHOP}/events"), &event.to_string()).await;
    create_foo(&mut cluster, "shop").await;
    let held = json!({"name": "held", "finalizers": ["example.com/hold"]});
    create(&mut cluster, &format!("{SHOP}/secrets"), held, Json::Null).await;
    cluster.ok("DELETE", SHOP, "").await;

    cluster.until(SHOP, |namespace| namespace.items_at(&["status", "conditions"]).len() == 5).await;
    assert_eq!(cluster.ok("GET", &format!("{SHOP}/services/s"), "").await.deletion_timestamp(), None);

    cluster.ok("PATCH", &format!("{SHOP}/pods/held"), NO_FINALIZERS).await;
    let is_true = |condition: &&Value| condition.text_at(&["status"]) == "True";
    let namespace = cluster
        .until(SHOP, |found| found.items_at(&["status", "conditions"]).iter().any(|it| is_true(&it)))
        .await;
    let problems: Vec<&str> = namespace
        .items_at(&["status", "conditions"])
        .iter()
        .filter(is_true)
        .map(|it| it.text_at(&["message"]))
        .collect();
    let finalizers =
        "Some content in the namespace has finalizers remaining: example.com/hold in 1 resource instances";
    assert_eq!(problems, ["Some resources are remaining: secrets. has 1 resource instances", finalizers]);

    cluster.ok("PATCH", &format!("{SHOP}/secrets/held"), NO_FINALIZERS).await;
    cluster.server.until(SHOP, 404).await;
    for resource in ["pods", "services", "events", "configmaps", "serviceaccounts"] {
        assert_eq!(cluster.names(&format!("{SHOP}/{resource}")).await, [""; 0], "{resource}");
    }
    assert_eq!(cluster.names("/apis/example.com/v1/foos").await, [""; 0]);
}

#[tokio::test]
async fn policies_see_the_deletes_of_the_controller() {
    let mut cluster = start().await;
    let group = "/apis/admissionregistration.k8s.io/v1";
    let rules = json!([{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["DELETE"], "resources": ["secrets"]}]);
    let validation =
        json!({"expression": "false", "messageExpression": "'not by ' + request.userInfo.username"});
    let policy = json!({"matchConstraints": {"resourceRules": rules}, "validations": [validation]});
    create(&mut cluster, &format!("{group}/validatingadmissionpolicies"), json!({"name": "p"}), policy).await;
    let bindings = format!("{group}/validatingadmissionpolicybindings");
    create(
        &mut cluster,
        &bindings,
        json!({"name": "b"}),
        json!({"policyName": "p", "validationActions": ["Deny"]}),
    )
    .await;
    create(&mut cluster, "/api/v1/namespaces", json!({"name": "shop"}), Json::Null).await;
    create(&mut cluster, &format!("{SHOP}/secrets"), json!({"name": "s"}), Json::Null).await;
    cluster.ok("DELETE", SHOP, "").await;
    let rejection = "not by system:serviceaccount:kube-system:namespace-controller";
    cluster
        .until(SHOP, |found| {
            found
                .items_at(&["status", "conditions"])
                .iter()
                .any(|it| it.text_at(&["message"]).ends_with(rejection))
        })
        .await;
    cluster.ok("DELETE", &format!("{bindings}/b"), "").await;
    cluster.server.until(SHOP, 404).await;
}

#[tokio::test]
async fn content_stays_without_finalizers_and_goes_although_conditions_are_rejected() {
    let mut cluster = start().await;
    let other = "/api/v1/namespaces/other";
    for name in ["shop", "other"] {
        create(&mut cluster, "/api/v1/namespaces", json!({"name": name}), Json::Null).await;
    }
    create(&mut cluster, &format!("{SHOP}/secrets"), json!({"name": "kept"}), Json::Null).await;
    let rule = json!({"apiGroups": [""], "apiVersions": ["v1"], "operations": ["UPDATE"], "resources": ["namespaces/status"]});
    deny(&mut cluster, rule, "false").await;

    let finalized = json!({"metadata": {"name": "shop"}, "spec": {"finalizers": []}});
    cluster.ok("PUT", &format!("{SHOP}/finalize"), &finalized.to_string()).await;
    // The first delete only marks it.
    for path in [SHOP, SHOP, other] {
        cluster.ok("DELETE", path, "").await;
    }
    cluster.server.until(other, 404).await;
    assert_eq!(cluster.status("GET", SHOP, "").await, 404);
    assert_eq!(cluster.names(&format!("{SHOP}/secrets")).await, ["kept"]);
}

#[tokio::test]
async fn first_rejected_object_ends_the_deletion_of_its_resource() {
    let mut cluster = start().await;
    create(&mut cluster, "/api/v1/namespaces", json!({"name": "shop"}), Json::Null).await;
    for name in ["a", "b", "c"] {
        create(&mut cluster, &format!("{SHOP}/secrets"), json!({"name": name}), Json::Null).await;
    }
    let rule =
        json!({"apiGroups": [""], "apiVersions": ["v1"], "operations": ["DELETE"], "resources": ["secrets"]});
    deny(&mut cluster, rule, "oldObject.metadata.name != 'b'").await;

    cluster.ok("DELETE", SHOP, "").await;
    cluster.until(SHOP, |namespace| namespace.items_at(&["status", "conditions"]).len() == 5).await;
    assert_eq!(cluster.names(&format!("{SHOP}/secrets")).await, ["b", "c"]);
}
