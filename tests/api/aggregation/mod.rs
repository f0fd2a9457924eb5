//! API aggregation: requests to an extension server, its place in discovery and OpenAPI, and its failures.

mod extension;
mod openapi;
mod trust;

use crate::fixtures::{
    AGGREGATED, API_SERVICES, CONFIG_MAPS, CRDS, SERVICES, crd_with_schema, find_condition, json_text, named,
};
pub(crate) use extension::Extension;
use http_body_util::BodyExt;
use pintle_meta::{Object, Value};
use pintle_tests::{Cluster, Kubectl, Protocol, Server, TOKEN, request};
use serde_json::json;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

pub(crate) const EXAMPLE: &str = "/apis/example.com/v1";

/// A Service for the extension, and an APIService for one of its groups.
fn objects(port: u16, group: &str, version: &str) -> [String; 2] {
    let spec = json!({"type": "ExternalName", "externalName": "localhost"});
    let service = json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": version}, "spec": spec});

    let spec = json!({
        "group": group, "version": version, "groupPriorityMinimum": 17_900, "versionPriority": 1,
        "insecureSkipTLSVerify": true, "service": {"namespace": "default", "name": version, "port": port},
    });
    let metadata = json!({"name": format!("{version}.{group}")});
    let api_service = json!({
        "apiVersion": "apiregistration.k8s.io/v1", "kind": "APIService", "metadata": metadata, "spec": spec,
    });
    [service, api_service].map(|object| object.to_string())
}

async fn until_reason(cluster: &mut Cluster, name: &str, reason: &str) {
    let has_reason = |found: &Value| find_condition(found, "reason", reason).is_some();
    cluster.until(&format!("{API_SERVICES}/{name}"), has_reason).await;
}

pub(crate) async fn register(cluster: &mut Cluster, extension: &Extension, group: &str, version: &str) {
    let [service, api_service] = objects(extension.port, group, version);
    cluster.ok("POST", SERVICES, &service).await;
    cluster.ok("POST", API_SERVICES, &api_service).await;
    until_reason(cluster, &format!("{version}.{group}"), "Passed").await;
}

async fn start() -> (Cluster, Extension) {
    let mut cluster = Cluster::in_memory(&["--controllers"]).await;
    let extension = Extension::start().await;
    register(&mut cluster, &extension, "example.com", "v1").await;
    (cluster, extension)
}

#[tokio::test]
async fn kubectl_top_shows_the_numbers_of_a_metrics_server() {
    if !Kubectl::is_installed().await {
        return;
    }

    let server = Server::start();
    let extension = Extension::start().await;
    let kubectl = Kubectl::of(&server);
    for object in objects(extension.port, "metrics.k8s.io", "v1beta1") {
        kubectl.run_with("create --filename=-", &object).await.assert_success();
    }

    kubectl.run("wait --for=condition=Available apiservice/v1beta1.metrics.k8s.io").await.assert_success();
    kubectl.run("top pods").await.prints(&["web", "250m", "64Mi"]);
    kubectl.run("api-resources --api-group=metrics.k8s.io").await.prints(&["PodMetrics"]);
}

#[tokio::test]
async fn extension_gets_the_authenticated_user_and_no_credentials() {
    let (mut cluster, _extension) = start().await;
    let mut connection = cluster.server.connect(Protocol::H1).await;
    let headers = [
        ("authorization", TOKEN),
        ("x-remote-user", "root"),
        ("x-remote-extra-scope", "all"),
        ("connection", "x-remote-user, x-remote-group"),
    ];
    let reply = connection.send(request("POST", &format!("{EXAMPLE}/echo"), &headers, "text")).await.unwrap();

    let echo = reply.json();
    let identity: Vec<&str> = echo
        .texts_at(&["headers"])
        .filter(|line| line.starts_with("x-remote") || line.starts_with("authorization"))
        .collect();
    assert_eq!(
        identity,
        [
            "x-remote-user: admin",
            "x-remote-uid: 1",
            "x-remote-group: system:masters",
            "x-remote-group: system:authenticated"
        ]
    );
    assert_eq!(echo.text_at(&["body"]), "text");
    let audit_id = format!("audit-id: {}", reply.header("audit-id"));
    assert!(echo.texts_at(&["headers"]).any(|line| line == audit_id));

    let redirected = cluster.send("GET", &format!("{EXAMPLE}/redirect"), "").await;
    assert_eq!((redirected.status, redirected.header("location")), (502, ""));
}

#[tokio::test]
async fn watches_are_streamed_and_only_accepted_upgrades_become_tunnels() {
    let (mut cluster, _extension) = start().await;
    let watch = request("GET", &format!("{EXAMPLE}/stream?watch=true"), &[("authorization", TOKEN)], "");
    let mut events = cluster.client.open(watch).await.unwrap().into_body();
    assert_eq!(events.frame().await.unwrap().unwrap().into_data().unwrap(), "first event\n");

    let upgrade = |path: &str| {
        format!(
            "GET {EXAMPLE}/{path} HTTP/1.1\r\nHost: a\r\nAuthorization: {TOKEN}\r\nConnection: Upgrade\r\nUpgrade: echo\r\n\r\n"
        )
    };
    // After a rejection, the next request on the connection is authenticated as any other.
    let anonymous = format!("GET {EXAMPLE}/echo HTTP/1.1\r\nHost: a\r\nX-Remote-User: root\r\n\r\n");
    for (path, status, next, expected) in
        [("upgrade", "101", "hello", "hello"), ("refused", "404", &*anonymous, "403 Forbidden")]
    {
        let mut stream = cluster.server.tls("http/1.1").await;
        let mut read = String::new();
        for (sent, awaited) in [(&*upgrade(path), &*format!("HTTP/1.1 {status}")), (next, expected)] {
            stream.write_all(sent.as_bytes()).await.unwrap();
            while !read.contains(awaited) {
                read.push(char::from(stream.read_u8().await.unwrap()));
            }
        }
    }
}

#[tokio::test]
async fn documents_of_an_extension_stay_while_it_is_down() {
    let (mut cluster, extension) = start().await;
    let index =
        cluster.until("/openapi/v3", |index| index["paths"].get("apis/example.com/v1").is_some()).await;

    drop(extension);
    until_reason(&mut cluster, "v1.example.com", "FailedDiscoveryCheck").await;
    assert_eq!(cluster.send("GET", &format!("{EXAMPLE}/widgets"), "").await.text(), "service unavailable\n");

    let accept = [("authorization", TOKEN), ("accept", AGGREGATED)];
    let discovery = cluster.client.get("/apis", &accept).await.json();
    let [first, example, third, ..] = discovery.items_at(&["items"]) else { panic!("{discovery:?}") };
    assert_eq!([first, example, third].map(Object::name), ["apiregistration.k8s.io", "example.com", "apps"]);
    let version = &example.items_at(&["versions"])[0];
    assert_eq!(version.text_at(&["freshness"]), "Stale");
    assert_eq!(version.items_at(&["resources"])[0].text_at(&["resource"]), "widgets");

    cluster.ok("GET", index.text_at(&["paths", "apis/example.com/v1", "serverRelativeURL"]), "").await;
    let v2 = cluster.ok("GET", "/openapi/v2", "").await;
    assert!(v2["paths"].get("/apis/example.com/v1/widgets").is_some());
    assert!(v2["paths"].get("/api/v1/foreign").is_none());
    for name in ["com.example.Widget", "io.k8s.api.core.v1.Pod"] {
        assert_eq!(v2.text_at(&["definitions", name, "type"]), "object", "{name}");
    }

    let metrics = cluster.server.get("/metrics").await;
    assert!(metrics.text().contains(r#"aggregator_unavailable_apiservice{name="v1.example.com"} 1"#));
    let failed = r#"pintle_extension_request_duration_seconds_count{code="503",name="v1.example.com"} 1"#;
    assert!(metrics.text().contains(failed), "{}", metrics.text());

    cluster.ok("DELETE", &format!("{API_SERVICES}/v1.example.com"), "").await;
    cluster.until("/openapi/v3", |index| index["paths"].get("apis/example.com/v1").is_none()).await;
    assert_eq!(cluster.status("GET", EXAMPLE, "").await, 404);
}

/// The stage `aggregation` in the trace of a GET, as JSON.
async fn traced_stage(cluster: &mut Cluster, path: &str) -> String {
    let reply = cluster.client.get(path, &[("authorization", TOKEN), ("pintle-trace", "true")]).await;
    let trace = cluster.ok("GET", &format!("/debug/trace?auditID={}", reply.header("audit-id")), "").await;

    let stage = trace.items_at(&["stages"]).iter().find(|stage| stage.text_at(&["name"]) == "aggregation");
    json_text(stage.unwrap())
}

#[tokio::test]
async fn trace_has_the_outcome_of_the_forwarded_request() {
    let (mut cluster, extension) = start().await;
    let widgets = format!("{EXAMPLE}/widgets");

    let stage = traced_stage(&mut cluster, &widgets).await;
    assert!(stage.contains(r#""name":"APIService v1.example.com","verdict":"allowed""#), "{stage}");
    assert!(stage.contains(&format!("service: default/v1, port {}", extension.port)), "{stage}");

    let stage = traced_stage(&mut cluster, &format!("{EXAMPLE}/refused")).await;
    assert!(stage.contains("rejected") && stage.contains("extension server: 404 Not Found"), "{stage}");

    drop(extension);
    until_reason(&mut cluster, "v1.example.com", "FailedDiscoveryCheck").await;
    let stage = traced_stage(&mut cluster, &widgets).await;
    assert!(stage.contains("rejected") && stage.contains("unavailable: FailedDiscoveryCheck"), "{stage}");
}

#[tokio::test]
async fn condition_says_what_a_service_lacks() {
    let mut cluster = Cluster::start().await;
    cluster.ok("POST", API_SERVICES, &objects(443, "example.com", "v1")[1]).await;
    let service = json!({"metadata": {"name": "v1"}, "spec": {"ports": [{"port": 80}]}});
    let right_port = json!({"spec": {"ports": [{"port": 443}]}});
    let metadata = json!({"name": "a", "labels": {"kubernetes.io/service-name": "v1"}});
    let slice = json!({"metadata": metadata, "addressType": "IPv4", "ports": [{"port": 443}]});

    for (method, path, body, reason) in [
        ("POST", SERVICES, service, "ServicePortError"),
        ("PATCH", &*format!("{SERVICES}/v1"), right_port, "EndpointsNotFound"),
        ("POST", "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices", slice, "MissingEndpoints"),
    ] {
        cluster.ok(method, path, &body).await;
        until_reason(&mut cluster, "v1.example.com", reason).await;
    }
}

#[tokio::test]
async fn headless_and_external_services_work_with_any_routing() {
    let extension = Extension::start().await;
    let external_name = json!({"type": "ExternalName", "externalName": "localhost"});
    let headless = json!({"clusterIP": "None", "ports": [{"port": extension.port}]});
    // Only as a name may the address of an endpoint be a loopback one.
    let slice = json!({
        "metadata": {"name": "a", "labels": {"kubernetes.io/service-name": "v1"}},
        "addressType": "FQDN", "ports": [{"port": extension.port}], "endpoints": [{"addresses": ["127.0.0.1"]}],
    });

    for (routing, spec) in
        [("--enable-aggregator-routing=true", external_name), ("--enable-aggregator-routing=false", headless)]
    {
        let mut cluster = Cluster::in_memory(&[routing]).await;
        let slices = "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices";
        cluster.ok("POST", slices, &slice).await;
        cluster.ok("POST", SERVICES, &json!({"metadata": {"name": "v1"}, "spec": spec})).await;
        cluster.ok("POST", API_SERVICES, &objects(extension.port, "example.com", "v1")[1]).await;

        until_reason(&mut cluster, "v1.example.com", "Passed").await;
    }
}

#[tokio::test]
async fn only_aggregated_discovery_sorts_groups_of_one_priority_by_their_names() {
    let mut cluster = Cluster::start().await;
    for (group, version) in [("a.example.com", "v2"), ("b.example.com", "v1")] {
        cluster.ok("POST", API_SERVICES, &objects(443, group, version)[1]).await;
    }
    cluster.server.until("/apis/a.example.com", 200).await;
    cluster.server.until("/apis/b.example.com", 200).await;

    let legacy = cluster.ok("GET", "/apis", "").await;
    assert_eq!(legacy.items_at(&["groups"])[1].text_at(&["name"]), "b.example.com");

    let aggregated = cluster.client.get("/apis", &[("authorization", TOKEN), ("accept", AGGREGATED)]).await;
    assert_eq!(aggregated.json().items_at(&["items"])[1].name(), "a.example.com");
}

#[tokio::test]
async fn namespace_deletion_includes_extensions_and_only_waits_for_those_with_content() {
    let (mut cluster, extension) = start().await;
    let metrics = Extension::start().await;
    register(&mut cluster, &metrics, "metrics.k8s.io", "v1beta1").await;
    drop(metrics);
    until_reason(&mut cluster, "v1beta1.metrics.k8s.io", "FailedDiscoveryCheck").await;

    for name in ["a", "b"] {
        cluster.ok("POST", "/api/v1/namespaces", &named(name)).await;
    }

    cluster.ok("DELETE", "/api/v1/namespaces/a", "").await;
    cluster.server.until("/api/v1/namespaces/a", 404).await;
    assert!(!*extension.has_widget.lock());

    drop(extension);
    until_reason(&mut cluster, "v1.example.com", "FailedDiscoveryCheck").await;
    cluster.ok("DELETE", "/api/v1/namespaces/b", "").await;
    let is_blocked = |namespace: &Value| find_condition(namespace, "reason", "DiscoveryFailed").is_some();
    cluster.until("/api/v1/namespaces/b", is_blocked).await;
    cluster.ok("DELETE", &format!("{API_SERVICES}/v1.example.com"), "").await;
    cluster.server.until("/api/v1/namespaces/b", 404).await;
}

#[tokio::test]
async fn garbage_collector_asks_an_extension_for_an_owner() {
    let (mut cluster, _extension) = start().await;
    for (name, owner) in [("kept", "w"), ("collected", "other")] {
        let owners =
            json!([{"apiVersion": "example.com/v1", "kind": "Widget", "name": owner, "uid": "widget"}]);
        cluster
            .ok("POST", CONFIG_MAPS, &json!({"metadata": {"name": name, "ownerReferences": owners}}))
            .await;
    }
    cluster.server.until(&format!("{CONFIG_MAPS}/collected"), 404).await;
    cluster.ok("GET", &format!("{CONFIG_MAPS}/kept"), "").await;
}

#[tokio::test]
async fn reviews_of_an_extension_allow_the_controllers_without_rbac() {
    let mut cluster = Cluster::in_memory(&["--authorization-mode=Node"]).await;
    let extension = Extension::start().await;
    register(&mut cluster, &extension, "example.com", "v1").await;

    let of_controller = json!({"pintle-controller": ["namespace-controller"]});
    for (account, extra, verb, group, is_allowed) in [
        ("namespace-controller", &of_controller, "delete", "example.com", true),
        ("namespace-controller", &of_controller, "create", "example.com", false),
        ("namespace-controller", &of_controller, "delete", "", false),
        ("namespace-controller", &json!({}), "delete", "example.com", false),
        ("default", &of_controller, "delete", "example.com", false),
    ] {
        let user = format!("system:serviceaccount:kube-system:{account}");
        let attributes = json!({"verb": verb, "group": group, "version": "v1", "resource": "widgets"});
        let review = json!({"spec": {"user": user, "extra": extra, "resourceAttributes": attributes}});

        let reviews = "/apis/authorization.k8s.io/v1/subjectaccessreviews";
        let response = cluster.ok("POST", reviews, &review).await;
        assert_eq!(response["status"]["allowed"].as_bool(), Some(is_allowed), "{review}");
    }
}

#[tokio::test]
async fn api_service_of_a_crd_is_restored_after_an_edit_or_a_delete() {
    let mut cluster = Cluster::start().await;
    cluster.ok("POST", CRDS, &crd_with_schema("foos", "Cluster", "Foo", &json!({"type": "object"}))).await;

    let path = format!("{API_SERVICES}/v1.example.com");
    for (method, body) in [("GET", ""), ("PATCH", r#"{"spec":{"versionPriority":7}}"#), ("DELETE", "")] {
        cluster.send(method, &path, body).await;
        cluster.until(&path, |found| found["spec"]["versionPriority"].as_int() == Some(100)).await;
    }
}
