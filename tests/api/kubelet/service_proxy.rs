//! The proxy of a Service chooses among its Endpoints.

use pintle_tests::Cluster;

const NAMESPACE: &str = "/api/v1/namespaces/default";

#[tokio::test]
async fn only_addresses_of_pods_in_the_endpoints_are_used() {
    let flags = ["--embedded-storage=memory", "--disable-admission-plugins=ServiceAccount"];
    let mut cluster = Cluster::start_with(&flags).await;
    let proxy = format!("{NAMESPACE}/services/web:http/proxy/");
    let endpoints = format!("{NAMESPACE}/endpoints");
    assert_eq!(cluster.error(404, "GET", &proxy, "").await, "services \"web\" not found");

    cluster.ok("POST", &endpoints, r#"{"metadata":{"name":"web"}}"#).await;
    assert_eq!(cluster.error(503, "GET", &proxy, "").await, "no endpoints available for service \"web\"");

    let pod = r#"{"metadata":{"name":"p"},"spec":{"containers":[{"name":"c","image":"i"}]}}"#;
    let subsets = r#"{"subsets":[{"ports":[{"name":"http","port":80}],
        "addresses":[{"ip":"192.0.2.7","targetRef":{"kind":"Pod","namespace":"default","name":"p"}}]}]}"#;
    cluster.ok("POST", &format!("{NAMESPACE}/pods"), pod).await;
    cluster.ok("PATCH", &format!("{endpoints}/web"), subsets).await;
    assert_eq!(
        cluster.error(503, "GET", &proxy, "").await,
        "no endpoints available for service \"web:http\""
    );

    // Without a slash at the end, the server redirects once it has chosen an address, and connects to none.
    cluster.ok("PATCH", &format!("{NAMESPACE}/pods/p/status"), r#"{"status":{"podIP":"192.0.2.7"}}"#).await;
    assert_eq!(cluster.status("GET", proxy.trim_end_matches('/'), "").await, 301);
}
