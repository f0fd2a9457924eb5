//! `--emulated-version`: what a server reports, serves and checks. `feature_gates/as_1_34.txt` has its gates.

use crate::fixtures::CRDS;
use pintle_catalog::{document_type, storage_version_hash};
use pintle_meta::{GroupVersionKind, KubernetesVersion, Value};
use pintle_schema::protobuf::Envelope;
use pintle_testkit::eventually;
use pintle_tests::{Apiserver, Cluster, Directory, Protocol, TOKEN, request};
use serde_json::json;

const CLASSES: &str = "/apis/resource.k8s.io/v1/deviceclasses";

#[tokio::test]
async fn server_reports_the_chosen_version() {
    let flags = ["--emulated-version=kube=1.34", "--feature-gates=ComponentStatusz=true"];
    let server = Apiserver::in_memory(&flags).await;

    let version = server.get("/version").await.json();
    let fields = ["minor", "emulationMinor", "minCompatibilityMinor", "gitVersion"];
    assert_eq!(fields.map(|field| version.text_at(&[field])), ["34", "34", "33", "v1.34.3+pintle"]);

    let openapi = server.get("/openapi/v3/apis/batch/v1").await.json();
    assert_eq!(openapi.text_at(&["info", "version"]), "1.34");
    assert!(server.get("/statusz").await.text().contains("Emulation version: 1.34"));

    let metrics = server.get("/metrics").await;
    for part in [r#"minor="34""#, r#"kubernetes_feature_enabled{name="ImageVolume",stage="BETA"} 0"#] {
        assert!(metrics.text().contains(part), "{part}");
    }
    assert!(!metrics.text().contains("GenericWorkload"), "the gate came with 1.35");
    server.stop().await;
}

#[tokio::test]
async fn server_without_a_setting_has_the_recorded_version_and_the_gates_of_its_flags() {
    let data = Directory::new();
    let storage = format!("--embedded-storage={}", data.path().display());
    Apiserver::ready(&[&storage, "--emulated-version=1.34"]).await.stop().await;

    let server = Apiserver::start(&[&storage, "--feature-gates=ImageVolume=true"]);
    server.until_logged("serving address=", 1).await;
    assert_eq!(server.get("/version").await.json().text_at(&["minor"]), "34");

    let metrics = server.get("/metrics").await;
    assert!(metrics.text().contains(r#"kubernetes_feature_enabled{name="ImageVolume",stage="BETA"} 1"#));
    assert!(metrics.text().contains(r#"minor="34""#) && !metrics.text().contains(r#"minor="36""#));
    server.stop().await;
}

#[tokio::test]
async fn version_that_can_not_be_served_stops_the_start() {
    let ended = Apiserver::run(&["--embedded-storage=memory", "--emulated-version=1.31"]).await;
    ended.assert_failure("--emulated-version: \"1.31\" can't be emulated");
}

#[tokio::test]
async fn discovery_has_the_resources_and_storage_versions_of_the_version() {
    let flags = ["--emulated-version=1.34", "--feature-gates=AggregatedDiscoveryRemoveBetaType=false"];
    let mut cluster = Cluster::in_memory(&flags).await;

    let admission = cluster.ok("GET", "/apis/admissionregistration.k8s.io/v1", "").await;
    assert!(listed(&admission, "validatingadmissionpolicies").is_some());
    assert!(listed(&admission, "mutatingadmissionpolicies").is_none());

    let devices = cluster.ok("GET", "/apis/resource.k8s.io/v1", "").await;
    let hash = storage_version_hash(&GroupVersionKind::new("resource.k8s.io", "v1beta2", "DeviceClass"));
    assert_eq!(listed(&devices, "deviceclasses").unwrap().text_at(&["storageVersionHash"]), hash);

    let beta = "application/json;g=apidiscovery.k8s.io;v=v2beta1;as=APIGroupDiscoveryList";
    let reply = cluster.client.get("/apis", &[("authorization", TOKEN), ("accept", beta)]).await;
    assert_eq!(reply.json().text_at(&["apiVersion"]), "apidiscovery.k8s.io/v2beta1");
}

#[tokio::test]
async fn way_back_keeps_objects_and_their_expressions() {
    let data = Directory::new();
    let storage = format!("--embedded-storage={}", data.path().display());
    let class = |name: &str| {
        let selectors = json!([{"cel": {"expression": "[2, 1].sort()[0] == 1"}}]);
        json!({"metadata": {"name": name}, "spec": {"selectors": selectors}}).to_string()
    };

    let newer = Apiserver::ready(&[&storage, "--emulated-version=1.35"]).await;
    assert_eq!(send(&newer, "POST", CLASSES, class("a")).await, 201);
    newer.stop().await;

    let older = Apiserver::ready(&[&storage, "--emulated-version=1.34"]).await;
    assert_eq!(send(&older, "PUT", &format!("{CLASSES}/a"), class("a")).await, 200);
    assert_eq!(send(&older, "POST", CLASSES, class("b")).await, 422);
    older.stop().await;
}

#[tokio::test]
async fn newest_version_serves_its_apis_and_no_removed_ones() {
    // The new versions must be served without a setting; the removed ones not even with one.
    let flags = ["--emulated-version=1.37", "--runtime-config=api/alpha=true,api/beta=true"];
    let mut cluster = Cluster::in_memory(&flags).await;

    for (api_version, plural) in [
        ("certificates.k8s.io/v1", "clustertrustbundles"),
        ("certificates.k8s.io/v1", "podcertificaterequests"),
        ("resource.k8s.io/v1", "devicetaintrules"),
        ("storage.k8s.io/v1", "csinodes/status"),
        ("storagemigration.k8s.io/v1", "storageversionmigrations"),
    ] {
        let discovery = cluster.ok("GET", &format!("/apis/{api_version}"), "").await;
        assert!(listed(&discovery, plural).is_some(), "{plural}");
    }

    for removed in ["certificates.k8s.io/v1alpha1", "networking.k8s.io/v1beta1", "storage.k8s.io/v1beta1"] {
        assert_eq!(cluster.server.get(&format!("/apis/{removed}")).await.status, 404, "{removed}");
    }
    cluster.ok("GET", "/apis/apiregistration.k8s.io/v1/apiservices/v1.storagemigration.k8s.io", "").await;
}

#[tokio::test]
async fn older_version_hides_and_keeps_a_field_of_the_newer() {
    const NODE: &str = "/api/v1/nodes/a";
    let data = Directory::new();
    let storage = format!("--embedded-storage={}", data.path().display());
    let node = json!({"metadata": {"name": "a"}, "status": {"nodeInfo": {"runningInUserNamespace": true}}});
    let field = |node: Value| node["status"]["nodeInfo"]["runningInUserNamespace"].as_bool();

    let newer = Apiserver::ready(&[&storage, "--emulated-version=1.37"]).await;
    assert_eq!(send(&newer, "POST", "/api/v1/nodes", node.to_string()).await, 201);
    newer.stop().await;

    let older = Apiserver::ready(&[&storage, "--emulated-version=1.36"]).await;
    assert_eq!(field(older.get(NODE).await.json()), None);
    let strict = format!("{NODE}/status?fieldValidation=Strict");
    assert_eq!(send(&older, "PUT", &strict, node.to_string()).await, 400);
    let changed = json!({"metadata": {"name": "a"}, "status": {"nodeInfo": {"bootID": "b"}}});
    assert_eq!(send(&older, "PUT", &strict, changed.to_string()).await, 200);
    older.stop().await;

    let newer = Apiserver::ready(&[&storage, "--emulated-version=1.37"]).await;
    let headers = [("authorization", TOKEN), ("accept", "application/vnd.kubernetes.protobuf")];
    let reply = newer.connect(Protocol::H2).await.get(NODE, &headers).await;
    let schema = document_type("v1", "Node", KubernetesVersion::new(37)).unwrap();
    let read = Envelope::read(&reply.body).unwrap().document(&schema).unwrap();
    assert_eq!(read.text_at(&["status", "nodeInfo", "bootID"]), "b");
    assert_eq!(field(read), Some(true));
    newer.stop().await;
}

#[tokio::test]
async fn apply_through_the_older_version_leaves_a_newer_field_to_its_manager() {
    const TEMPLATE: &str = "/api/v1/namespaces/default/podtemplates/a";
    let data = Directory::new();
    let storage = format!("--embedded-storage={}", data.path().display());
    let newer = [storage.as_str(), "--emulated-version=1.37", "--feature-gates=EmptyDirVolumeMode=true"];

    // Returns the object as that server shows it.
    let apply_through = async |flags: &[&str], names: &[&str], empty_dir: serde_json::Value| {
        let volumes = Vec::from_iter(names.iter().map(|name| json!({"name": name, "emptyDir": empty_dir})));
        let spec = json!({"containers": [{"name": "c", "image": "i"}], "volumes": volumes});
        let template = json!({"apiVersion": "v1", "kind": "PodTemplate", "metadata": {"name": "a"}, "template": {"spec": spec}});

        let server = Apiserver::ready(flags).await;
        let headers = [("authorization", TOKEN), ("content-type", "application/apply-patch+yaml")];
        let apply = request("PATCH", &format!("{TEMPLATE}?fieldManager=m"), &headers, template.to_string());
        let applied = server.connect(Protocol::H2).await.send(apply).await.unwrap().text().to_owned();
        server.stop().await;
        assert!(applied.contains("managedFields"), "{applied}");
        applied
    };

    apply_through(&newer, &["kept", "removed"], json!({"medium": "Memory", "mode": 448})).await;
    let older =
        apply_through(&[&storage, "--emulated-version=1.36"], &["kept"], json!({"medium": "Memory"})).await;
    assert!(older.contains("f:mode") && !older.contains("removed"), "{older}");

    let last = apply_through(&newer, &["kept"], json!({"medium": "Memory"})).await;
    assert!(!last.contains("mode"), "{last}");
}

#[tokio::test]
async fn latest_pod_security_and_formats_are_those_of_the_version() {
    let labels = json!({"pod-security.kubernetes.io/enforce": "baseline"});
    let namespace = json!({"metadata": {"name": "baseline", "labels": labels}});
    // Since 1.35, `baseline` allows this in a user namespace.
    let container = json!({"name": "c", "image": "i", "securityContext": {"procMount": "Unmasked"}});
    let pod = json!({"metadata": {"name": "p"}, "spec": {"hostUsers": false, "containers": [container]}});
    // The format came with 1.34, so it is checked once the way back to 1.33 is closed.
    let schema =
        json!({"type": "object", "properties": {"id": {"type": "string", "format": "k8s-short-name"}}});
    let crd = json!({"metadata": {"name": "tabs.example.com"}, "spec": {
        "group": "example.com", "scope": "Cluster", "names": {"plural": "tabs", "kind": "Tab"},
        "versions": [{"name": "v1", "served": true, "storage": true, "schema": {"openAPIV3Schema": schema}}]
    }});
    let tab = json!({"apiVersion": "example.com/v1", "kind": "Tab", "metadata": {"name": "a"}, "id": "A.B"});

    for (version, of_pod, of_tab) in [("1.34", 403, 201), ("1.35", 201, 422)] {
        let flag = format!("--emulated-version={version}");
        let server = Apiserver::in_memory(&[&flag, "--disable-admission-plugins=ServiceAccount"]).await;

        assert_eq!(send(&server, "POST", "/api/v1/namespaces", namespace.to_string()).await, 201);
        assert_eq!(send(&server, "POST", "/api/v1/namespaces/baseline/pods", pod.to_string()).await, of_pod);

        assert_eq!(send(&server, "POST", CRDS, crd.to_string()).await, 201);
        eventually!(server.get("/apis/example.com/v1/tabs").await.status == 200).await;
        assert_eq!(send(&server, "POST", "/apis/example.com/v1/tabs", tab.to_string()).await, of_tab);
        server.stop().await;
    }
}

fn listed<'a>(discovery: &'a Value, plural: &str) -> Option<&'a Value> {
    discovery.items_at(&["resources"]).iter().find(|resource| resource.text_at(&["name"]) == plural)
}

/// Status code of a request of the administrator.
async fn send(server: &Apiserver, method: &str, path: &str, body: String) -> u16 {
    let headers = [("authorization", TOKEN), ("content-type", "application/json")];
    let mut connection = server.connect(Protocol::H2).await;
    connection.send(request(method, path, &headers, body)).await.unwrap().status
}
