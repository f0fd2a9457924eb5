//! kube-apiserver on Pintle's storage, alone and beside Pintle's API server.

use super::checks::{self, Watch};
use super::{Api, DEPLOYMENT, DEPLOYMENTS, exists};
use pintle_meta::Object;
use pintle_tests::ControlPlane;
use pintle_tests::Implementation::{Pintle, Stock};

pub(super) const EVENTS: &str = "/api/v1/namespaces/default/events";
pub(super) const CRDS: &str = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
pub(super) const WIDGETS: &str = "/apis/example.com/v1/namespaces/default/widgets";

pub(super) const CRD: &str = r#"{"metadata": {"name": "widgets.example.com"}, "spec": {
    "group": "example.com", "scope": "Namespaced", "names": {"plural": "widgets", "kind": "Widget"},
    "versions": [{"name": "v1", "served": true, "storage": true, "schema": {"openAPIV3Schema": {
        "type": "object",
        "properties": {"size": {"type": "number"}, "color": {"type": "string", "default": "red"}}
    }}}]
}}"#;

/// Collections, each with an object. Built-in kinds are stored as protobuf, custom resources as JSON.
pub(super) const OBJECTS: [(&str, &str); 6] = [
    (DEPLOYMENTS, DEPLOYMENT),
    ("/api/v1/namespaces/default/secrets", r#"{"metadata": {"name": "key"}, "data": {"key": "AP8="}}"#),
    (
        "/api/v1/namespaces/default/services",
        r#"{"metadata": {"name": "web"}, "spec": {"type": "NodePort", "ports": [{"port": 80, "targetPort": "http"}]}}"#,
    ),
    (
        "/apis/rbac.authorization.k8s.io/v1/clusterroles",
        r#"{"metadata": {"name": "reader"}, "rules": [{"apiGroups": [""], "resources": ["pods"], "verbs": ["get"]}]}"#,
    ),
    // The key of a Node is below `minions`.
    ("/api/v1/nodes", r#"{"metadata": {"name": "node"}, "status": {"capacity": {"memory": "1536Mi"}}}"#),
    (
        WIDGETS,
        r#"{"apiVersion": "example.com/v1", "kind": "Widget", "metadata": {"name": "w"}, "size": 1.5}"#,
    ),
];

#[tokio::test]
async fn kube_apiserver_runs_on_storage() {
    if !ControlPlane::is_installed() {
        return;
    }

    let plane = ControlPlane::new().await;
    let storage = plane.start_storage(Pintle).await;
    let mut stock = plane.start_apiserver(Stock, &["--event-ttl=2s"]).await;

    checks::storage_requires_client_certificate(&plane).await;
    checks::writes_are_stored_and_watched(&mut stock).await;
    checks::pages_are_one_snapshot(&mut stock).await;
    event_expires_with_its_lease(&mut stock).await;
    let _storage = checks::server_outlives_storage(&plane, &mut stock, storage, Pintle).await;

    stock.ok("POST", CRDS, CRD).await;
    let mut pintle = plane.start_apiserver(Pintle, &["--emulated-version=1.36"]).await;
    stock.until(WIDGETS, exists).await;
    pintle.until(WIDGETS, exists).await;

    checks::lists_are_consistent(&mut pintle, &mut stock).await;
    objects_are_read_as_written(&mut stock, &mut pintle).await;
    objects_are_read_as_written(&mut pintle, &mut stock).await;
}

async fn event_expires_with_its_lease(api: &mut Api) {
    let event = r#"{"metadata": {"name": "started"}, "involvedObject": {"namespace": "default"}}"#;
    let created = api.ok("POST", EVENTS, event).await;

    let mut watch = Watch::open(api, EVENTS, created.resource_version()).await;
    assert_eq!(watch.next("DELETED").await.name(), "started");
    api.error(404, "GET", &format!("{EVENTS}/started"), "").await;
}

async fn objects_are_read_as_written(writer: &mut Api, reader: &mut Api) {
    for (collection, object) in OBJECTS {
        let created = writer.ok("POST", collection, object).await;
        let path = format!("{collection}/{}", created.name());
        assert_eq!(reader.ok("GET", &path, "").await, created, "{path}");

        reader.ok("DELETE", &path, "").await;
        writer.error(404, "GET", &path, "").await;
    }
}
