//! The proxy of a Service chooses among its Endpoints, or else its EndpointSlices.

use crate::fixtures::{PODS, plain_pod};
use pintle_tests::Cluster;
use serde_json::json;

const NAMESPACE: &str = "/api/v1/namespaces/default";

#[tokio::test]
async fn only_addresses_of_pods_in_the_endpoints_are_used() {
    let mut cluster = Cluster::in_memory(&["--disable-admission-plugins=ServiceAccount"]).await;
    let proxy = format!("{NAMESPACE}/services/web:http/proxy/");
    let endpoints = format!("{NAMESPACE}/endpoints");
    assert_eq!(cluster.error(404, "GET", &proxy, "").await, "services \"web\" not found");

    cluster.ok("POST", &endpoints, r#"{"metadata":{"name":"web"}}"#).await;
    assert_eq!(cluster.error(503, "GET", &proxy, "").await, "no endpoints available for service \"web\"");

    let subsets = r#"{"subsets":[{"ports":[{"name":"http","port":80}],
        "addresses":[{"ip":"192.0.2.7","targetRef":{"kind":"Pod","namespace":"default","name":"p"}}]}]}"#;
    cluster.ok("POST", PODS, &plain_pod("p")).await;
    cluster.ok("PATCH", &format!("{endpoints}/web"), subsets).await;
    let message = cluster.error(503, "GET", &proxy, "").await;
    assert_eq!(message, "no endpoints available for service \"web:http\"");

    // Without a slash at the end, the server redirects once it has chosen an address, and connects to none.
    cluster.ok("PATCH", &format!("{NAMESPACE}/pods/p/status"), r#"{"status":{"podIP":"192.0.2.7"}}"#).await;
    assert_eq!(cluster.status("GET", proxy.trim_end_matches('/'), "").await, 301);
}

#[tokio::test]
async fn ready_pods_in_endpoint_slices_are_used_without_endpoints() {
    let mut cluster = Cluster::in_memory(&["--disable-admission-plugins=ServiceAccount"]).await;
    cluster.ok("POST", PODS, &plain_pod("p")).await;
    cluster.ok("PATCH", &format!("{NAMESPACE}/pods/p/status"), r#"{"status":{"podIP":"192.0.2.7"}}"#).await;

    for (service, ip, is_ready) in
        [("unready", "192.0.2.7", false), ("forged", "192.0.2.8", true), ("web", "192.0.2.7", true)]
    {
        let pod = json!({"kind": "Pod", "namespace": "default", "name": "p"});
        let slice = json!({
            "metadata": {"name": service, "labels": {"kubernetes.io/service-name": service}},
            "addressType": "IPv4", "ports": [{"name": "http", "port": 80}],
            "endpoints": [{"addresses": [ip], "conditions": {"ready": is_ready}, "targetRef": pod}],
        });
        cluster.ok("POST", "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices", &slice).await;
    }

    // Without a slash at the end, the server redirects once it has chosen an address, and connects to none.
    cluster.server.until(&format!("{NAMESPACE}/services/web:http/proxy"), 301).await;
    for target in ["unready:http", "forged:http", "web:other"] {
        let proxy = format!("{NAMESPACE}/services/{target}/proxy");
        assert_eq!(cluster.status("GET", &proxy, "").await, 404, "{target}");
    }
}
