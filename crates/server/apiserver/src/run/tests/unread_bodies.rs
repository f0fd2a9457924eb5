//! Requests whose body arrives late: after they have failed, or after the end of their namespace.

use super::cluster::Cluster;
use super::server::{Reply, TOKEN, head};
use futures_util::FutureExt;
use serde_json::json;
use std::future::poll_fn;
use std::time::Duration;
use tokio::time::{sleep, timeout};

const NAMESPACES: &str = "/api/v1/namespaces";
const SHOP: &str = "/api/v1/namespaces/shop";

/// A client that receives a response during its upload may report a broken stream instead of the error.
#[tokio::test(flavor = "local", start_paused = true)]
async fn small_body_is_read_before_an_error_response() {
    let cluster = Cluster::new();
    let server = cluster.start(cluster.config(1)).await;

    for (token, path, content_type, status) in [
        ("forged", "/api/v1/namespaces", "application/json", 401),
        (TOKEN, "/no/such/path", "application/json", 404),
        (TOKEN, "/api/v1/namespaces/default", "application/json", 405),
        (TOKEN, "/api/v1/namespaces", "image/png", 415),
    ] {
        let mut connection = server.connect().await;
        let (mut response, mut upload) =
            connection.send_request(head("POST", path, token, content_type), false).unwrap();
        let early = timeout(Duration::from_millis(900), &mut response).await;
        assert!(early.is_err(), "{path} {content_type}: {early:?}");

        upload.send_data(vec![b' '; 10_000].into(), true).unwrap();
        assert_eq!(Reply::read(response).await.status, status, "{path} {content_type}");

        sleep(Duration::from_secs(1)).await;
        let reset = poll_fn(|context| upload.poll_reset(context)).now_or_never();
        assert!(reset.is_none(), "{path} {content_type}: {reset:?}");
    }
    server.until("/readyz", 200).await;
}

/// Such a request was authorized by the RoleBindings of the former namespace.
#[tokio::test(flavor = "local", start_paused = true)]
async fn late_body_creates_nothing_in_the_next_namespace() {
    let cluster = Cluster::new();
    let server = cluster.start(cluster.config_with_controllers(1)).await;
    let leases = "/apis/coordination.k8s.io/v1/namespaces/shop/leases";
    let widgets = "/apis/example.com/v1/namespaces/shop/widgets";

    let version = json!({"name": "v1", "served": true, "storage": true,
        "schema": {"openAPIV3Schema": {"type": "object"}}});
    let spec = json!({"group": "example.com", "scope": "Namespaced", "versions": [version],
        "names": {"plural": "widgets", "kind": "Widget"}});
    let crd = json!({"metadata": {"name": "widgets.example.com"}, "spec": spec});
    server.ok("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", crd).await;
    server.until(widgets, 200).await;

    let lease = json!({"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": {"name": "a"}});
    let widget = json!({"apiVersion": "example.com/v1", "kind": "Widget", "metadata": {"name": "a"}});
    let requests = [
        ("POST", leases.to_owned(), "application/json", &lease),
        ("PUT", format!("{leases}/a"), "application/json", &lease),
        ("POST", widgets.to_owned(), "application/json", &widget),
        ("PATCH", format!("{widgets}/a?fieldManager=test"), "application/apply-patch+yaml", &widget),
    ];

    let shop = json!({"metadata": {"name": "shop"}});
    server.ok("POST", NAMESPACES, &shop).await;
    let mut waiting = Vec::new();
    // The requests begin while the namespace is active, and again while it is terminating.
    for status in [404, 403] {
        for (method, path, content_type, body) in &requests {
            let head = head(method, path, TOKEN, content_type);
            let (response, upload) = server.connect().await.send_request(head, false).unwrap();
            waiting.push((response, upload, body.to_string(), status));
        }
        sleep(Duration::from_millis(100)).await;
        server.ok("DELETE", SHOP, "").await;
    }
    server.until(SHOP, 404).await;
    server.ok("POST", NAMESPACES, &shop).await;

    for (response, mut upload, body, status) in waiting {
        upload.send_data(body.into(), true).unwrap();
        let reply = Reply::read(response).await;
        assert_eq!(reply.status, status, "{}", reply.text);
    }
    for path in [leases, widgets] {
        assert_eq!(server.ok("GET", path, "").await.items_at(&["items"]), []);
    }
    server.ok("POST", widgets, &widget).await;
}

#[tokio::test(flavor = "local", start_paused = true)]
async fn late_body_needs_no_namespace_without_namespace_lifecycle() {
    let cluster = Cluster::new();
    let mut config = cluster.config_with_controllers(1);
    config.admission.disabled.push("NamespaceLifecycle".to_owned());
    let server = cluster.start(config).await;
    server.ok("POST", NAMESPACES, json!({"metadata": {"name": "shop"}})).await;

    let head = head("POST", &format!("{SHOP}/secrets"), TOKEN, "application/json");
    let (response, mut upload) = server.connect().await.send_request(head, false).unwrap();
    server.ok("DELETE", SHOP, "").await;
    server.until(SHOP, 404).await;

    upload.send_data(r#"{"metadata":{"name":"a"}}"#.into(), true).unwrap();
    assert_eq!(Reply::read(response).await.status, 201);
}
