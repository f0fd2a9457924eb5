//! What a new namespace gets, and the deletion of a namespace.

use super::{NO_FINALIZERS, bind_policy, create, create_foo, deny, start};
use crate::fixtures::{core_rule, find_condition, pod_spec};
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
    let finalized = json!({"name": "held", "finalizers": ["example.com/hold"]});
    create(&mut cluster, &format!("{SHOP}/pods"), finalized.clone(), pod_spec()).await;
    let ports = json!({"ports": [{"port": 80}]});
    create(&mut cluster, &format!("{SHOP}/services"), json!({"name": "s"}), ports).await;
    let involved = json!({"kind": "Pod", "namespace": "shop", "name": "held"});
    let event = json!({"metadata": {"name": "e"}, "involvedObject": involved});
    cluster.ok("POST", &format!("{SHOP}/events"), &event).await;
    create_foo(&mut cluster, "shop").await;
    create(&mut cluster, &format!("{SHOP}/secrets"), finalized, Json::Null).await;

    cluster.ok("DELETE", SHOP, "").await;
    cluster.until(SHOP, |namespace| namespace.items_at(&["status", "conditions"]).len() == 5).await;
    assert_eq!(cluster.ok("GET", &format!("{SHOP}/services/s"), "").await.deletion_timestamp(), None);

    cluster.ok("PATCH", &format!("{SHOP}/pods/held"), NO_FINALIZERS).await;
    let namespace = cluster.until(SHOP, |found| find_condition(found, "status", "True").is_some()).await;
    let conditions = namespace.items_at(&["status", "conditions"]).iter();
    let problems = conditions.filter(|condition| condition.text_at(&["status"]) == "True");
    let problems: Vec<&str> = problems.map(|condition| condition.text_at(&["message"])).collect();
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
    let rules = [core_rule("DELETE", "secrets")];
    let validation =
        json!({"expression": "false", "messageExpression": "'not by ' + request.userInfo.username"});
    let policy = json!({"matchConstraints": {"resourceRules": rules}, "validations": [validation]});
    let binding =
        bind_policy(&mut cluster, "validating", policy, json!({"validationActions": ["Deny"]})).await;
    create(&mut cluster, "/api/v1/namespaces", json!({"name": "shop"}), Json::Null).await;
    create(&mut cluster, &format!("{SHOP}/secrets"), json!({"name": "s"}), Json::Null).await;

    cluster.ok("DELETE", SHOP, "").await;
    let rejection = "not by system:serviceaccount:kube-system:namespace-controller";
    let has_rejection = |namespace: &Value| {
        let conditions = namespace.items_at(&["status", "conditions"]);
        conditions.iter().any(|condition| condition.text_at(&["message"]).ends_with(rejection))
    };
    cluster.until(SHOP, has_rejection).await;

    cluster.ok("DELETE", &binding, "").await;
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
    deny(&mut cluster, core_rule("UPDATE", "namespaces/status"), "false").await;

    let finalized = json!({"metadata": {"name": "shop"}, "spec": {"finalizers": []}});
    cluster.ok("PUT", &format!("{SHOP}/finalize"), &finalized).await;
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
    deny(&mut cluster, core_rule("DELETE", "secrets"), "oldObject.metadata.name != 'b'").await;

    cluster.ok("DELETE", SHOP, "").await;
    cluster.until(SHOP, |namespace| namespace.items_at(&["status", "conditions"]).len() == 5).await;
    assert_eq!(cluster.names(&format!("{SHOP}/secrets")).await, ["b", "c"]);
}
