//! Objects of an extension server: as dependents, owners, content, usage and parameters. The extension is a
//! second server with a CRD, which allows everything to anonymous clients.

use super::{NO_FINALIZERS, bind_policy, create, create_foo, reference, start};
use crate::fixtures::{
    API_SERVICES, CONFIG_MAPS, QUOTAS, SECRETS, SERVICES, core_rule, find_condition, grant, named,
};
use pintle_meta::{Object, Value};
use pintle_testkit::eventually;
use pintle_tests::Cluster;
use serde_json::{Value as Json, json};

const FOOS: &str = "/apis/example.com/v1/namespaces/default/foos";

/// Returns the server with the controllers, and its extension, which has the object `foo`.
async fn start_both() -> (Cluster, Cluster) {
    start_both_allowing(&["*"]).await
}

/// Like [`start_both`], with an extension that only allows these verbs.
async fn start_both_allowing(verbs: &[&str]) -> (Cluster, Cluster) {
    let (mut cluster, mut extension) = tokio::join!(start(), Cluster::start());
    create_foo(&mut extension, "default").await;
    let rules = json!([
        {"apiGroups": ["*"], "resources": ["*"], "verbs": verbs},
        {"nonResourceURLs": ["*"], "verbs": ["get"]},
    ]);
    grant(&mut extension, "anonymous", "system:anonymous", rules).await;

    let service = json!({"type": "ExternalName", "externalName": "localhost"});
    create(&mut cluster, SERVICES, json!({"name": "extension"}), service).await;
    let spec = json!({
        "group": "example.com", "version": "v1", "groupPriorityMinimum": 100, "versionPriority": 1,
        "insecureSkipTLSVerify": true,
        "service": {"namespace": "default", "name": "extension", "port": extension.server.address().port()},
    });
    create(&mut cluster, API_SERVICES, json!({"name": "v1.example.com"}), spec).await;
    cluster.server.until(FOOS, 200).await;
    (cluster, extension)
}

async fn foo(cluster: &mut Cluster, path: &str, metadata: Json) -> Value {
    let object = json!({"apiVersion": "example.com/v1", "kind": "Foo", "metadata": metadata});
    cluster.ok("POST", path, &object).await
}

#[tokio::test]
async fn dependents_and_owners_are_collected() {
    let (mut cluster, _extension) = start_both().await;
    let owner = create(&mut cluster, CONFIG_MAPS, json!({"name": "owner"}), Json::Null).await;
    let other = cluster.ok("GET", &format!("{FOOS}/foo"), "").await;
    let owners = [reference(&owner), reference(&other)];
    foo(&mut cluster, FOOS, json!({"name": "shared", "ownerReferences": owners})).await;
    let held =
        json!({"name": "held", "ownerReferences": [reference(&other)], "finalizers": ["example.com/hold"]});
    create(&mut cluster, CONFIG_MAPS, held, Json::Null).await;

    cluster.ok("DELETE", &format!("{CONFIG_MAPS}/owner"), "").await;
    cluster.until(&format!("{FOOS}/shared"), |shared| shared.owner_references().len() == 1).await;

    cluster.ok("DELETE", &format!("{FOOS}/foo?propagationPolicy=Foreground"), "").await;
    cluster.server.until(&format!("{FOOS}/shared"), 404).await;
    cluster.until(&format!("{CONFIG_MAPS}/held"), |held| held.deletion_timestamp().is_some()).await;
    cluster.ok("GET", &format!("{FOOS}/foo"), "").await;
    cluster.ok("PATCH", &format!("{CONFIG_MAPS}/held"), NO_FINALIZERS).await;
    cluster.server.until(&format!("{FOOS}/foo"), 404).await;
}

#[tokio::test]
async fn namespace_deletes_an_object_that_waits_for_the_collector() {
    let (mut cluster, mut extension) = start_both().await;
    for server in [&mut cluster, &mut extension] {
        create(server, "/api/v1/namespaces", json!({"name": "shop"}), Json::Null).await;
    }
    let foos = "/apis/example.com/v1/namespaces/shop/foos";
    let owner = foo(&mut cluster, foos, json!({"name": "owner"})).await;
    let blocking = json!({"name": "blocking", "ownerReferences": [reference(&owner)]});
    create(&mut cluster, "/apis/rbac.authorization.k8s.io/v1/clusterroles", blocking, Json::Null).await;
    cluster.ok("DELETE", &format!("{foos}/owner?propagationPolicy=Foreground"), "").await;

    cluster.ok("DELETE", "/api/v1/namespaces/shop", "").await;
    cluster.server.until("/api/v1/namespaces/shop", 404).await;
    assert_eq!(extension.names("/apis/example.com/v1/foos").await, ["foo"]);
}

#[tokio::test]
async fn dependent_that_no_watch_has_seen_is_orphaned() {
    let (mut cluster, _extension) = start_both_allowing(&["create", "delete", "get", "list", "patch"]).await;
    // The first round waits for the first list of the collector.
    for name in ["first", "second"] {
        let owner = create(&mut cluster, CONFIG_MAPS, json!({"name": name}), Json::Null).await;
        foo(&mut cluster, FOOS, json!({"name": name, "ownerReferences": [reference(&owner)]})).await;

        cluster.ok("DELETE", &format!("{CONFIG_MAPS}/{name}?propagationPolicy=Orphan"), "").await;
        cluster.server.until(&format!("{CONFIG_MAPS}/{name}"), 404).await;
        assert!(cluster.ok("GET", &format!("{FOOS}/{name}"), "").await.owner_references().is_empty());
    }
}

#[tokio::test]
async fn namespace_waits_for_an_extension_whose_service_it_has_deleted() {
    let (mut cluster, mut extension) = start_both().await;
    for server in [&mut cluster, &mut extension] {
        create(server, "/api/v1/namespaces", json!({"name": "shop"}), Json::Null).await;
    }
    let shop = "/api/v1/namespaces/shop";
    let foos = "/apis/example.com/v1/namespaces/shop/foos";
    foo(&mut extension, foos, json!({"name": "content"})).await;

    // The server notices the loss of the first Service while the others are deleted.
    let names = ["extension".to_owned()].into_iter().chain((0..200).map(|index| format!("other-{index}")));
    for name in names {
        let service = json!({"type": "ExternalName", "externalName": "localhost"});
        create(&mut cluster, &format!("{shop}/services"), json!({"name": name}), service).await;
    }
    let api_service = "/apis/apiregistration.k8s.io/v1/apiservices/v1.example.com";
    cluster.ok("PATCH", api_service, r#"{"spec":{"service":{"namespace":"shop"}}}"#).await;
    cluster.server.until(FOOS, 200).await;

    cluster.ok("DELETE", shop, "").await;
    let is_over =
        |found: &Value| found.kind() == "Status" || !found.items_at(&["status", "conditions"]).is_empty();
    let found = cluster.until(shop, is_over).await;
    let waits = find_condition(&found, "status", "True").is_some();
    assert!(waits || extension.names(foos).await.is_empty(), "{found:?}");
}

#[tokio::test]
async fn quota_counts_them() {
    let (mut cluster, _extension) = start_both().await;
    let name = "count/foos.example.com";
    create(&mut cluster, QUOTAS, json!({"name": "q"}), json!({"hard": {name: "5"}})).await;
    cluster.until(&format!("{QUOTAS}/q"), |quota| quota.text_at(&["status", "used", name]) == "1").await;

    cluster.ok("DELETE", &format!("{FOOS}/foo"), "").await;
    cluster.until(&format!("{QUOTAS}/q"), |quota| quota.text_at(&["status", "used", name]) == "0").await;
}

#[tokio::test]
async fn policy_has_them_as_parameters_even_while_the_extension_is_down() {
    let (mut cluster, extension) = start_both().await;
    let policy = json!({
        "paramKind": {"apiVersion": "example.com/v1", "kind": "Foo"},
        "matchConstraints": {"resourceRules": [core_rule("CREATE", "secrets")]},
        "validations": [{"expression": "object.metadata.name != params.metadata.name"}],
    });
    let param_ref =
        json!({"selector": {"matchLabels": {"banned": "true"}}, "parameterNotFoundAction": "Allow"});
    let binding = json!({"validationActions": ["Deny"], "paramRef": param_ref});
    bind_policy(&mut cluster, "validating", policy, binding).await;

    let attempt = async |cluster: &mut Cluster, name: &str| {
        cluster.status("POST", &format!("{SECRETS}?dryRun=All"), &named(name)).await
    };
    let until = async |cluster: &mut Cluster, name: &str, status: u16| {
        eventually!(attempt(cluster, name).await == status).await;
    };
    until(&mut cluster, "foo", 201).await;
    foo(&mut cluster, FOOS, json!({"name": "bar", "labels": {"banned": "true"}})).await;
    until(&mut cluster, "bar", 422).await;
    // A policy without its first list also rejects, but it rejects everything.
    until(&mut cluster, "foo", 201).await;
    until(&mut cluster, "bar", 422).await;

    extension.server.kill();
    assert_eq!([attempt(&mut cluster, "foo").await, attempt(&mut cluster, "bar").await], [201, 422]);
}
