//! Paths with and without a route, and responses of subresources.

use crate::fixtures::{PODS, SERVICE_ACCOUNTS, named, plain_pod};
use pintle_tests::{Cluster, Connection, Server, request};
use serde_json::json;

#[tokio::test]
async fn paths_without_a_route_or_namespace_return_the_status_of_upstream() {
    let (server, mut connection) = Server::in_memory().with_admin().await;
    for (method, path, status) in [
        ("GET", "/api/v1/proxy/namespaces/default/pods/p", 404),
        // Resources that can only be created have no route for a single object.
        ("GET", "/api/v1/namespaces/default/bindings/b", 404),
        ("GET", "/apis/authentication.k8s.io/v1/tokenreviews/t", 404),
        ("GET", "/api/v1/namespaces/default/bindings", 405),
        ("GET", "/api/v1/bindings", 404),
        ("POST", "/api/v1/pods", 405),
        // Empty namespace.
        ("GET", "/api/v1/namespaces//configmaps", 200),
        ("GET", "/api/v1/namespaces//configmaps/c", 400),
        ("DELETE", "/api/v1/namespaces//configmaps/c", 400),
    ] {
        let reply = connection.send(request(method, path, &[], "")).await.unwrap();
        assert_eq!(reply.status, status, "{method} {path}: {}", reply.text());
    }
    server.stop().await;
}

async fn server_with_pod() -> (Server, Connection) {
    let (server, mut connection) = Server::in_memory().with_admin().await;
    let account = r#"{"metadata":{"name":"default"}}"#;
    let created = connection.post(SERVICE_ACCOUNTS, account).await;
    assert!(matches!(created.status, 201 | 409), "{}", created.text());
    connection.create(PODS, &plain_pod("p")).await;
    (server, connection)
}

#[tokio::test]
async fn resize_and_ephemeralcontainers_have_no_table() {
    let (server, mut connection) = server_with_pod().await;
    let table = "application/json;as=Table;v=v1;g=meta.k8s.io";
    let either = format!("{table},application/json");
    let partial = "application/json;as=PartialObjectMetadata;v=v1;g=meta.k8s.io";

    for (subresource, accept, kind) in [
        ("", table, "Table"),
        ("/status", table, "Table"),
        ("/resize", table, "Status"),
        ("/resize", &either, "Pod"),
        ("/resize", partial, "PartialObjectMetadata"),
        ("/ephemeralcontainers", table, "Status"),
    ] {
        let path = format!("{PODS}/p{subresource}");
        let reply = connection.get(&path, &[("accept", accept)]).await;
        let document = reply.json();
        assert_eq!(document.text_at(&["kind"]), kind, "{path} as {accept}");
        assert_eq!(reply.status, if kind == "Status" { 406 } else { 200 }, "{path} as {accept}");
    }
    server.stop().await;
}

#[tokio::test]
async fn rejected_eviction_does_not_change_the_pod() {
    let (server, mut connection) = server_with_pod().await;
    let eviction = r#"{"metadata":{"name":"p"},"deleteOptions":{"propagationPolicy":"Nonsense"}}"#;
    let rejected = connection.post(&format!("{PODS}/p/eviction"), eviction).await;
    assert_eq!(rejected.status, 422, "{}", rejected.text());
    let pod = connection.get(&format!("{PODS}/p"), &[]).await.json();
    assert_eq!(pod.at(&["status", "conditions"]), None, "the pod has no DisruptionTarget condition");
    server.stop().await;
}

#[tokio::test]
async fn eviction_as_a_dry_run_leaves_the_budget_unchanged() {
    let (server, client) = server_with_pod().await;
    let mut cluster = Cluster { server, client };
    let ready = json!({"status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}});
    cluster.ok("PATCH", &format!("{PODS}/p/status"), &ready).await;

    let budgets = "/apis/policy/v1/namespaces/default/poddisruptionbudgets";
    cluster.ok("POST", budgets, &json!({"metadata": {"name": "b"}, "spec": {"selector": {}}})).await;
    let status = json!({"status": {"observedGeneration": 1, "disruptionsAllowed": 1}});
    cluster.ok("PATCH", &format!("{budgets}/b/status"), &status).await;

    for (query, allowed) in [("?dryRun=All", 1), ("", 0)] {
        cluster.ok("POST", &format!("{PODS}/p/eviction{query}"), &named("p")).await;
        let budget = cluster.ok("GET", &format!("{budgets}/b"), "").await;
        assert_eq!(budget["status"]["disruptionsAllowed"].as_int(), Some(allowed), "{query}");
    }
}
