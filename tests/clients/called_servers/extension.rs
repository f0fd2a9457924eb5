//! An extension API server that uses none of Kubernetes' libraries.

use super::{CREATE, MEMORY, Program, add_webhook, certificates, denial, has};
use pintle_meta::value::parse;
use pintle_meta::{Object, Value};
use pintle_tests::{Cluster, TOKEN};
use serde_json::json;

const API_SERVICES: &str = "/apis/apiregistration.k8s.io/v1/apiservices";
const PATH: &str = "/apis/example.com/v1/reviews";

/// Starts the extension and a server that finds its version `v1` available.
async fn start() -> (Cluster, Program) {
    let extension = Program::script("python3", "extension.py", &[], &certificates()).await;
    let mut cluster = Cluster::start_with(&[MEMORY, "--aggregator-reject-forwarding-redirect=false"]).await;

    let service = r#"{"metadata":{"name":"s"},"spec":{"type":"ExternalName","externalName":"localhost"}}"#;
    cluster.ok("POST", "/api/v1/namespaces/default/services", service).await;
    register(&mut cluster, &extension, "v1", "Passed").await;
    (cluster, extension)
}

/// Creates an APIService, and waits until its condition has this reason.
async fn register(cluster: &mut Cluster, extension: &Program, version: &str, reason: &str) {
    let name = format!("{version}.example.com");
    let api_service = json!({"metadata": {"name": name}, "spec": {
        "group": "example.com", "version": version,
        "groupPriorityMinimum": 1, "versionPriority": 1, "insecureSkipTLSVerify": true,
        "service": {"namespace": "default", "name": "s", "port": extension.port},
    }});
    cluster.ok("POST", API_SERVICES, &api_service.to_string()).await;

    let has_reason = |api_service: &Value| {
        let conditions = api_service.items_at(&["status", "conditions"]);
        conditions.iter().any(|condition| condition.text_at(&["reason"]) == reason)
    };
    cluster.until(&format!("{API_SERVICES}/{name}"), has_reason).await;
}

#[tokio::test]
async fn resources_come_from_its_aggregated_discovery() {
    if !has("python3") {
        return;
    }
    let (mut cluster, extension) = start().await;
    register(&mut cluster, &extension, "v2", "FailedDiscoveryCheck").await;

    let accept = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList";
    let discovery = cluster.client.get("/apis", &[("authorization", TOKEN), ("accept", accept)]).await;
    let groups = parse(&discovery.body).unwrap();

    let group = groups.items_at(&["items"]).iter().find(|group| group.name() == "example.com").unwrap();
    let resources =
        br#"[{"resource":"reviews","scope":"Cluster","responseKind":{"group":"","version":"","kind":""},
        "singularResource":"","verbs":["create"]}]"#;
    let [v2, v1] = group.items_at(&["versions"]) else { panic!("{group:?}") };
    for version in [v1, v2] {
        assert_eq!(version.text_at(&["freshness"]), "Current");
        assert_eq!(version["resources"], parse(resources).unwrap());
    }
}

#[tokio::test]
async fn its_openapi_v2_is_merged_and_converted() {
    if !has("python3") {
        return;
    }
    let (mut cluster, _extension) = start().await;

    let v3 =
        cluster.until("/openapi/v3/apis/example.com/v1", |document| document.get("paths").is_some()).await;
    let schema = &v3["paths"][PATH]["post"]["responses"]["200"]["content"]["*/*"]["schema"];
    assert_eq!(schema.text_at(&["$ref"]), "#/components/schemas/io.k8s.api.core.v1.Pod");

    let v2 = cluster.ok("GET", "/openapi/v2", "").await;
    let schema = &v2["paths"][PATH]["post"]["responses"]["200"]["schema"];
    assert_eq!(schema.text_at(&["$ref"]), "#/definitions/io.k8s.api.core.v1.Pod_v2");
    assert_eq!(v2.text_at(&["definitions", "io.k8s.api.core.v1.Pod", "type"]), "object");
}

#[tokio::test]
async fn its_webhook_is_called_through_the_api_server() {
    if !has("python3") {
        return;
    }
    let (mut cluster, _extension) = start().await;

    let client_config = json!({"service": {"namespace": "default", "name": "kubernetes", "path": PATH}});
    add_webhook(&mut cluster, client_config).await;
    assert_eq!(denial(&mut cluster, "plain").await, "system:apiserver");

    // The extension must not choose a request of system:masters.
    let message = cluster.error(500, "POST", CREATE, r#"{"metadata":{"name":"redirect"}}"#).await;
    assert!(message.contains("failed calling webhook"), "{message}");
}
