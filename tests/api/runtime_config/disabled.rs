//! Stable APIs that are turned off.

use super::{listed_resources, listed_versions, start};
use crate::fixtures::{API_SERVICES, CONFIG_MAPS, PODS, SERVICES, plain_pod};
use pintle_meta::Value;
use pintle_tests::Cluster;
use serde_json::json;

fn is_not_found(document: &Value) -> bool {
    document["code"].as_int() == Some(404)
}

#[tokio::test]
async fn disabled_apis_are_neither_served_nor_listed() {
    let keys = [
        "batch/v1=false",
        "autoscaling/v2=false",
        "apps/v1/daemonsets=false",
        "flowcontrol.apiserver.k8s.io/v1=false",
    ];
    let mut cluster = start(&keys, &[]).await;

    for path in ["/apis/batch", "/apis/batch/v1", "/apis/batch/v1/jobs"] {
        let reply = cluster.send("GET", path, "").await;
        assert_eq!((reply.status, reply.text()), (404, "404 page not found\n"), "{path}");
    }
    for path in
        ["/apis/autoscaling/v2", "/apis/autoscaling/v2/horizontalpodautoscalers", "/apis/apps/v1/daemonsets"]
    {
        let message = cluster.error(404, "GET", path, "").await;
        assert_eq!(message, "the server could not find the requested resource", "{path}");
    }
    assert_eq!(cluster.status("GET", "/openapi/v3/apis/batch/v1", "").await, 404);

    assert!(listed_versions(&mut cluster, "batch").await.is_empty());
    assert_eq!(listed_versions(&mut cluster, "autoscaling").await, ["v1"]);
    let apps = listed_resources(&mut cluster, "/apis/apps/v1").await;
    assert!(apps.iter().any(|name| name == "deployments"));
    assert!(!apps.iter().any(|name| name.starts_with("daemonsets")), "{apps:?}");

    assert_eq!(cluster.status("GET", &format!("{API_SERVICES}/v1.autoscaling"), "").await, 200);
    assert_eq!(cluster.status("GET", &format!("{API_SERVICES}/v2.autoscaling"), "").await, 404);
    let checks = cluster.send("GET", "/readyz?verbose", "").await;
    assert!(!checks.text().contains("priority-and-fairness-config-producer"), "{}", checks.text());

    // The storage version need not be served.
    let autoscalers = "/apis/autoscaling/v1/namespaces/default/horizontalpodautoscalers";
    let autoscaler = r#"{"metadata":{"name":"a"},"spec":{"maxReplicas":2,"targetCPUUtilizationPercentage":50,
        "scaleTargetRef":{"apiVersion":"apps/v1","kind":"Deployment","name":"a"}}}"#;
    let created = cluster.ok("POST", autoscalers, autoscaler).await;
    assert_eq!(created["spec"]["targetCPUUtilizationPercentage"].as_int(), Some(50));
}

#[tokio::test]
async fn server_works_without_the_apis_that_it_uses_itself() {
    let keys = ["api/all=false", "v1=true", "/v1/serviceaccounts=false"];
    let mut cluster = start(&keys, &["--controllers", "--disable-admission-plugins=ServiceAccount"]).await;

    check_eviction_fails(&mut cluster).await;

    // ServiceCIDRs and IPAddresses
    let service = r#"{"metadata":{"name":"a"},"spec":{"ports":[{"port":80}]}}"#;
    let service = cluster.ok("POST", SERVICES, service).await;
    assert!(!service.text_at(&["spec", "clusterIP"]).is_empty());

    // The Lease of the controllers
    cluster.ok("POST", "/api/v1/namespaces", r#"{"metadata":{"name":"a"}}"#).await;
    cluster.ok("DELETE", "/api/v1/namespaces/a", "").await;
    cluster.until("/api/v1/namespaces/a", is_not_found).await;

    // Another API server may serve the owner, so its dependents are no garbage.
    for (name, api_version, kind) in [("of-job", "batch/v1", "Job"), ("of-secret", "v1", "Secret")] {
        let owner = json!({"apiVersion": api_version, "kind": kind, "name": "a", "uid": name});
        let dependent = json!({"metadata": {"name": name, "ownerReferences": [owner]}});
        cluster.ok("POST", CONFIG_MAPS, &dependent).await;
    }
    cluster.until(&format!("{CONFIG_MAPS}/of-secret"), is_not_found).await;
    cluster.ok("GET", &format!("{CONFIG_MAPS}/of-job"), "").await;
}

/// Without PodDisruptionBudgets, nothing tells whether a running Pod may go.
async fn check_eviction_fails(cluster: &mut Cluster) {
    cluster.ok("POST", PODS, &plain_pod("a")).await;
    cluster.ok("PATCH", &format!("{PODS}/a/status"), r#"{"status":{"phase":"Running"}}"#).await;

    let eviction = r#"{"apiVersion":"policy/v1","kind":"Eviction","metadata":{"name":"a"}}"#;
    let message = cluster.error(404, "POST", &format!("{PODS}/a/eviction"), eviction).await;

    assert_eq!(message, "the server could not find the requested resource (get poddisruptionbudgets.policy)");
    cluster.ok("GET", &format!("{PODS}/a"), "").await;
}
